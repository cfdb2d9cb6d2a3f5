package grpcserver

import (
	"log/slog"
	"sync/atomic"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"dlm/core"
)

const lockoutText = "this server has no TLS, so the cluster's permissions deny every client: no valid access token has a rule. " +
	"Start it with TLS again. To run without TLS, first create a token there with 'dlm rights token NAME', " +
	"and add its rule with 'dlm rights add NAME operate'"

var errLockout = status.Error(codes.Unavailable, lockoutText)

// lockout tracks whether the cluster's permissions deny every client of a server without TLS. Such a
// server is not ready. It goes on serving, because the holder of an expired access token may still renew
// and release.
type lockout struct {
	plaintext  bool
	wallMillis func() int64

	active atomic.Bool

	// The inputs from which active was last computed. Access tokens expire at whole seconds.
	tokens *core.AccessTokens
	second int64
}

// update runs in every iteration of the event loop, and reports whether the lockout is active.
func (l *lockout) update(table *core.Core, log *slog.Logger) bool {
	if !l.plaintext || !table.Restricted() {
		return false
	}
	tokens, millis := table.AccessTokens(), l.wallMillis()
	if tokens == l.tokens && millis/1000 == l.second {
		return l.active.Load()
	}
	l.tokens, l.second = tokens, millis/1000
	active := table.NeedsCertificate(core.PlausibleMillis(millis))
	if was := l.active.Swap(active); active && !was {
		log.Error(lockoutText)
	}
	return active
}
