package oidc

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"dlm/core"
	"dlm/internal/acl"
)

const (
	// clockLeeway is how far an issuer's clock may be ahead of this server's.
	clockLeeway = time.Minute
	// admitFor is how long a token is let in without asking the lock table again. That grants
	// nothing, because the node also checks each request.
	admitFor = 5 * time.Second
	// maxCached bounds the tokens whose signatures need not be verified again.
	maxCached = 16 << 10
)

// ErrKeyMissing refuses a token that may be accepted once its issuer has answered.
var ErrKeyMissing = errors.New("the token cannot be verified yet")

// undecidedError is ErrKeyMissing as the status Unavailable. Its text names the step that the server has
// yet to complete.
type undecidedError string

func (e undecidedError) Error() string { return e.GRPCStatus().String() }
func (e undecidedError) Unwrap() error { return ErrKeyMissing }

func (e undecidedError) GRPCStatus() *status.Status {
	return status.Newf(codes.Unavailable, "the token cannot be verified until the server has %s; try again", string(e))
}

// ErrUnused is part of the refusal of an expired token that no session in this member's lock table
// remembers. A token also counts as expired if its audience or its issuer's URL was accepted earlier,
// but no longer is.
//
// The Python, TypeScript and Java libraries of 0.12 look for this text, so it must not change.
var ErrUnused = errors.New("no open session uses it")

// A Verifier authenticates JWTs. It is safe for concurrent use.
type Verifier struct {
	config     Config
	sources    []*keySource
	generation atomic.Uint64 // starts at 1, and grows after each new keySet

	mu     sync.Mutex
	cached map[[sha256.Size]byte]*Token // only admitted ones, so unauthenticated clients cannot fill it
}

// New returns a Verifier without keys, or nil if there is no issuer.
func New(config Config) *Verifier {
	if len(config.Issuers) == 0 {
		return nil
	}
	v := &Verifier{config: config, cached: map[[sha256.Size]byte]*Token{}}
	v.generation.Store(1)
	for _, i := range config.Issuers {
		v.sources = append(v.sources, newKeySource(i, config))
	}
	return v
}

// Run keeps the keys current until ctx ends.
func (v *Verifier) Run(ctx context.Context) {
	if v == nil {
		return
	}
	var running sync.WaitGroup
	for _, s := range v.sources {
		running.Go(func() { s.run(ctx, v) })
	}
	running.Wait()
}

// Authenticate accepts a JWT in two cases: a session remembers it as its last verified token, and the
// issuer is still configured; or it is valid, and its subject has a permission or a session. An error
// that is a gRPC status is temporary. Any other error says why the token is refused.
func (v *Verifier) Authenticate(ctx context.Context, raw string) (*Token, error) {
	hash := sha256.Sum256([]byte(raw))
	t := v.find(hash)
	if t != nil {
		return t, v.admit(ctx, t)
	}
	signed, claims, err := v.parse(raw)
	if err != nil {
		return nil, err
	}
	t = &Token{
		verifier: v, signed: signed, issuer: claims.Issuer, subject: claims.Subject,
		audiences: claims.Audience, keyID: signed.Signatures[0].Protected.KeyID,
		validFrom: validFrom(claims), expires: int64(*claims.Expiry),
	}
	t.id = core.JWTID(hash, t.expires)
	if err := v.admit(ctx, t); err != nil {
		return nil, err
	}
	v.cache(hash, t)
	return t, nil
}

// IsForeign reports whether a token may be meant for another service. If it is also well-formed, a
// session may remember it from before a change of its audience or issuer.
func (v *Verifier) IsForeign(raw string) (foreign, wellFormed bool) {
	if t := v.find(sha256.Sum256([]byte(raw))); t != nil {
		return v.checkOrigin(t.issuer, t.audiences) != nil, true
	}
	_, claims, err := v.parse(raw)
	if err != nil {
		return errors.As(err, new(foreignError)), false
	}
	return v.checkOrigin(claims.Issuer, claims.Audience) != nil, true
}

func (v *Verifier) find(hash [sha256.Size]byte) *Token {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.cached[hash]
}

func (v *Verifier) cache(hash [sha256.Size]byte, t *Token) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for other := range v.cached {
		if len(v.cached) < maxCached {
			break
		}
		delete(v.cached, other)
	}
	v.cached[hash] = t
}

func (v *Verifier) admit(ctx context.Context, t *Token) error {
	now := v.config.Date()
	t.mu.Lock()
	t.refresh()
	current := standing{key: t.state, undecided: t.undecided, expired: now.Unix() >= t.expires}
	recent := t.admitted == current && now.Sub(t.admittedAt).Abs() < admitFor
	source := t.source
	t.mu.Unlock()
	if recent {
		return nil
	}

	var name, remembered string
	var known bool
	if source != nil {
		name = acl.WorkloadName(source.Name, t.subject)
	}
	caller := core.WorkloadCaller(name, t.id)
	err := v.config.WithTable(ctx, func(table *core.Core) {
		remembered, known = table.Remembered(t.id), table.Knows(caller)
	})
	if err != nil {
		return err
	}
	if issuer := acl.IssuerOf(remembered); remembered != "" && !v.config.hasIssuer(issuer) {
		return fmt.Errorf("the token's session is of the issuer %q, which is no longer one of the server's (--oidc-issuer)", issuer)
	}
	if remembered == "" {
		if err := t.checkValid(current, now); err != nil {
			return err
		}
		if !known {
			return fmt.Errorf("%q has no permissions; an operator can add a rule: %s",
				name, acl.AddCommand(name, "acquire,append", acl.AnyName))
		}
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	t.caller = cmp.Or(t.caller, remembered, caller)
	t.admitted, t.admittedAt = current, now
	return nil
}

func (t *Token) checkValid(current standing, now time.Time) error {
	clock := now.UTC().Format(time.RFC3339)
	switch {
	case current.expired:
		return fmt.Errorf("the token expired at %s, and %w; the server's clock shows %s",
			acl.FormatDate(uint64(t.expires)), ErrUnused, clock)
	case current.key == core.KeyForeign:
		return t.refuseForeign(current.undecided)
	case current.undecided:
		return undecidedError(fmt.Sprintf("fetched its key from the issuer (kid %.100q)", t.keyID))
	case current.key != core.KeyVerified:
		return fmt.Errorf("the token's signature matches none of its issuer's current keys; it names the key %.100q", t.keyID)
	case t.validFrom > now.Add(clockLeeway).Unix():
		return fmt.Errorf("the token is valid only from %s, but the server's clock shows %s; check that clock and the issuer's",
			acl.FormatDate(uint64(t.validFrom)), clock)
	}
	return nil
}

// refuseForeign refuses an unexpired token of another audience or issuer, which no session remembers.
// The error wraps ErrUnused only if this member has accepted the token before, which proves that it is
// outdated. Any other token may match a newer configuration than this member's, so the next leader may
// still accept it for a session.
func (t *Token) refuseForeign(undecided bool) error {
	err := t.verifier.checkOrigin(t.issuer, t.audiences)
	switch {
	case undecided || err == nil: // nil if a fetch has just ended
		return undecidedError(fmt.Sprintf("asked Kubernetes whether its issuer is now %.100q", t.issuer))
	case t.Caller() != "":
		return fmt.Errorf("%w, and %w", err, ErrUnused)
	}
	return err
}
