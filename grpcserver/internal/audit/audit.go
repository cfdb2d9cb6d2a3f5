// Package audit logs what the lock table's events do not show: refusals, and the administrative actions
// that bypass the replicated log. Every line has an attribute named "audit".
//
// Refusals cost a client nothing, so their rate is limited. Each principal and each kind of failed
// authentication has a limit of its own: one client's flood does not hide another's refusal.
package audit

import (
	"log/slog"
	"regexp"
	"sync"
	"time"

	"dlm/core"
	"dlm/grpcserver/internal/ratelog"
	"dlm/internal/acl"
)

// Log is safe for concurrent use.
type Log struct {
	log *slog.Logger

	mu         sync.Mutex
	principals map[string]*ratelog.Limiter
	subjects   map[string]*ratelog.Limiter // of refused JWTs
	failures   map[string]*ratelog.Limiter
}

const (
	// An authenticated client gets this many lines, and then one every principalEvery.
	principalBurst = 1000
	principalEvery = 100 * time.Millisecond
	// mostPrincipals and mostFailures bound the rate limiters in a map. Once it is full, all further
	// keys share one limiter.
	mostPrincipals = 4096
	mostFailures   = 32
	// mostText bounds text that a client has chosen, in bytes.
	mostText = 512
)

// New returns a Log that writes to log.
func New(log *slog.Logger) *Log {
	return &Log{
		log:        log,
		principals: map[string]*ratelog.Limiter{},
		subjects:   map[string]*ratelog.Limiter{},
		failures:   map[string]*ratelog.Limiter{},
	}
}

// principal returns the attributes that name a caller.
func principal(caller string) []any {
	name, hash := core.SplitCaller(caller)
	if hash == "" {
		return []any{"who", name}
	}
	return []any{"who", name, "token_hash", hash}
}

// Action logs what an operator has done.
func (a *Log) Action(kind, text, caller string, args ...any) {
	a.log.Warn(text, append(append([]any{"audit", kind}, principal(caller)...), args...)...)
}

// Refused logs a refused request of a client that has passed authentication.
func (a *Log) Refused(kind, text, caller string, args ...any) {
	burst, every := principalBurst, principalEvery
	if caller == "" {
		burst, every = 0, 0 // the default limit, as for any unauthenticated client
	}
	key := caller
	if name, _ := core.SplitCaller(caller); acl.IsWorkload(name) {
		key = name // a workload (a client with a JWT) can get any number of JWTs
	}
	limit := a.limit(a.principals, mostPrincipals, key, burst, every)
	limit.Warn(a.log, text, append(append([]any{"audit", kind}, principal(caller)...), args...)...)
}

// Denied logs a request or read for which the caller has no permission.
func (a *Log) Denied(caller, why string) {
	a.Refused("denied", "permission denied", caller, "why", Clip(why))
}

// TokenRefused logs that a JWT may not start new work, such as an acquire, although it may still renew
// and release. The client keeps retrying, so each subject gets one such line a minute. That limit is
// separate from the limit on the subject's other refusals.
func (a *Log) TokenRefused(caller, why string) {
	subject, _ := core.SplitCaller(caller)
	args := append([]any{"audit", "unverified"}, principal(caller)...)
	limit := a.limit(a.subjects, mostPrincipals, subject, 1, time.Minute)
	limit.Warn(a.log, "token refused for new work", append(args, "why", Clip(why))...)
}

// Rejected logs a request that was turned away before its permissions were looked at.
func (a *Log) Rejected(from, why string) {
	why = Clip(why)
	a.limit(a.failures, mostFailures, causeOf(why), 0, 0).Warn(a.log, "client rejected", "audit", "rejected", "from", from, "why", why)
}

// details matches the parts that vary among JWT refusals with the same cause: dates, client names and
// claims. causeOf removes them, so that such refusals share a rate limiter.
var details = regexp.MustCompile(`(the token[^"\d]*|"@oidc:).*`)

func causeOf(why string) string { return details.ReplaceAllString(why, "$1") }

func (a *Log) limit(all map[string]*ratelog.Limiter, most int, key string, burst int, every time.Duration) *ratelog.Limiter {
	a.mu.Lock()
	defer a.mu.Unlock()
	if all[key] == nil && len(all) >= most {
		key = "\x00others"
	}
	if all[key] == nil {
		all[key] = &ratelog.Limiter{Burst: burst, Every: every}
	}
	return all[key]
}

// Clip shortens a text that a client has chosen.
func Clip(text string) string {
	if len(text) > mostText {
		return text[:mostText] + "..."
	}
	return text
}
