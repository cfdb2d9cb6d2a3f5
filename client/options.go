package client

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"time"

	"google.golang.org/grpc"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client/engine"
)

// Option configures a Client.
type Option func(*options)

type options struct {
	addrs     []string
	log       *slog.Logger
	now       func() time.Duration
	told      func(time.Duration) time.Duration
	engine    engine.Config
	rng       engine.Rand
	grpc      []grpc.DialOption
	network   Network
	transport transport
	err       error

	encryption encryption
}

// checkDuration refuses what cannot be meant. A plain number is a time.Duration in Go, of nanoseconds: HoldLimit(30) would be granted
// and lost at once.
func checkDuration(what string, d time.Duration) error {
	switch {
	case d < 0:
		return fmt.Errorf("client: %s %v: %w: a duration must not be negative", what, d, ErrInvalid)
	case d > 0 && d < time.Millisecond:
		return fmt.Errorf("client: %s %v: %w: the shortest is 1ms. A plain number counts nanoseconds: write %d*time.Second, or the unit that you mean",
			what, d, ErrInvalid, int64(d))
	}
	return nil
}

// WithServers adds servers beside the one that Dial names. All must belong to one cluster: when two do not, every call ends with
// ErrCluster.
func WithServers(addrs ...string) Option {
	return func(o *options) { o.addrs = append(o.addrs, addrs...) }
}

// WithLogger has connections, losses and dropped events logged. Default: nothing is.
func WithLogger(log *slog.Logger) Option { return func(o *options) { o.log = log } }

// WithAttemptTimeout sets how long an attempt at a connection or a request may take before another is made beside it. Default 2 s.
func WithAttemptTimeout(d time.Duration) Option {
	return func(o *options) {
		o.err = cmp.Or(o.err, checkDuration("attempt timeout", d))
		o.engine.AttemptTimeout = d
	}
}

// WithBackoff bounds the pause between attempts, which doubles from least to most and is drawn at random below that.
// Default 20 ms and 2 s.
func WithBackoff(least, most time.Duration) Option {
	return func(o *options) {
		o.err = cmp.Or(o.err, checkDuration("shortest backoff", least), checkDuration("longest backoff", most))
		o.engine.BackoffMin, o.engine.BackoffMax = least, most
	}
}

// WithClock replaces the clock that leases are judged by: time since any origin. It must not stop while the machine
// sleeps, and its rate must stay within the cluster's drift bound, which CLOCK_MONOTONIC and CLOCK_BOOTTIME do not while a time daemon
// corrects them. What LeaseEnd returns are readings of it. Default: on Linux CLOCK_MONOTONIC_RAW, and what the machine sleeps.
func WithClock(now func() time.Duration) Option {
	return func(o *options) {
		o.now, o.told = now, func(at time.Duration) time.Duration { return at }
	}
}

// WithDialOptions adds gRPC options, and has everything go over gRPC. For encryption alone WithTLS is faster. Default: the
// client's stream over a bare connection (see package wire) to the same port, unless the address is one of gRPC's, with a scheme.
func WithDialOptions(opts ...grpc.DialOption) Option {
	return func(o *options) { o.grpc = append(o.grpc, opts...) }
}

// Network resolves names and makes connections, as net.Resolver and net.Dialer do.
type Network interface {
	LookupHost(ctx context.Context, host string) ([]string, error)
	DialContext(ctx context.Context, network, address string) (net.Conn, error)
}

// WithNetwork makes all connections through n, such as a tunnel or a test network, and ignores
// proxies in the environment. Default: the operating system's network.
func WithNetwork(n Network) Option { return func(o *options) { o.network = n } }

// SessionOption configures a session.
type SessionOption func(*sessionOptions)

type sessionOptions struct {
	engine.SessionOptions
	events int
}

// DefaultEvents is how many events of a session are kept until they are read.
const DefaultEvents = 64

// WithTTL sets how long the session outlives its last renewal. Default: the cluster's (30 s unless changed).
func WithTTL(ttl time.Duration) SessionOption { return func(o *sessionOptions) { o.TTL = ttl } }

// WithLabel tells operators who this is, such as host and process id.
func WithLabel(label string) SessionOption { return func(o *sessionOptions) { o.Label = label } }

// WithConfirmByHand leaves it to the application to confirm that a lock was revoked, with Lock.Unlock or Session.Close,
// when it has stopped what it did under the lock. Until then, at most until its lease as of the revoke ends, nobody else
// is granted the lock. Default: the library confirms as soon as it hears of the revoke.
func WithConfirmByHand() SessionOption {
	return func(o *sessionOptions) { o.ConfirmByHand = true }
}

// WithEventBuffer sets how many unread events are kept, at least 1. Default DefaultEvents.
func WithEventBuffer(n int) SessionOption { return func(o *sessionOptions) { o.events = max(n, 1) } }

func newSessionOptions(opts []SessionOption) (sessionOptions, error) {
	o := sessionOptions{events: DefaultEvents}
	for _, opt := range opts {
		opt(&o)
	}
	return o, checkDuration("TTL", o.TTL)
}

// LockOption configures one Lock call.
type LockOption func(*lockOptions)

type lockOptions struct {
	acquire *dlmv1.Acquire
	again   bool
	err     error
}

func (o *lockOptions) nanos(what string, d time.Duration) uint64 {
	if err := checkDuration(what, d); err != nil {
		o.err = err
		return 0
	}
	return uint64(d)
}

// Shared asks for a shared hold: any number of them go together, none goes with an exclusive one.
func Shared() LockOption {
	return func(o *lockOptions) { o.acquire.Mode = dlmv1.Mode_MODE_SHARED }
}

// Permits asks for a shared hold of a lock that has n permits: its holders together have at most so many. Each hold takes one, or its
// Weight. All who share the lock at one time have to name the same n; else it fails with ErrPermits, which names both numbers.
func Permits(n uint64) LockOption {
	return func(o *lockOptions) {
		if n == 0 {
			o.err = fmt.Errorf("client: 0 permits: %w: a lock has at least one; without the option any number may share it", ErrInvalid)
		}
		o.acquire.Mode, o.acquire.Permits = dlmv1.Mode_MODE_SHARED, n
	}
}

// Weight is how many of the Permits the hold takes. Default 1.
func Weight(n uint64) LockOption {
	return func(o *lockOptions) {
		if n == 0 {
			o.err = fmt.Errorf("client: weight 0: %w: a hold takes at least one permit", ErrInvalid)
		}
		o.acquire.Weight = n
	}
}

// Wait bounds how long the acquire may queue; then it fails with ErrWaitTimeout, at once if d is what is left until a time that has passed.
// 0 tries once, see TryLock. It is counted by the cluster; a ctx with a deadline bounds the call here. Default: no limit.
func Wait(d time.Duration) LockOption {
	return func(o *lockOptions) {
		nanos := uint64(max(d, 1))
		if d > -time.Microsecond && d < time.Microsecond { // what is left until a deadline may be any short time; a plain number is mostly less than this
			nanos = o.nanos("wait", d)
		}
		o.acquire.WaitNanos = &nanos
	}
}

// Reentrant is content with the hold that the session has of the lock already, if it has one. Each caller has a Lock of his own for it, and it is
// released when all of them are unlocked. Any goroutine of the session gets it so, also one that waits while another acquires the lock. A shared hold does not count
// for an exclusive one: that fails with ErrAlreadyHeld. Other options have no effect on a hold that is there.
//
// Nobody takes the hold from the others: until all but one have unlocked it, Lock.HandOver and Lock.Downgrade fail with ErrAlreadyHeld.
func Reentrant() LockOption { return func(o *lockOptions) { o.again = true } }

// HoldLimit ends the hold this long after the grant (or its last Renew), however alive the session is. Default: never.
func HoldLimit(d time.Duration) LockOption {
	return func(o *lockOptions) { o.acquire.HoldLimitNanos = o.nanos("hold limit", d) }
}

// LockDelay keeps the lock from everybody for this long after the hold was lost (but not after Unlock). Default 0.
func LockDelay(d time.Duration) LockOption {
	return func(o *lockOptions) { o.acquire.LockDelayNanos = o.nanos("lock-delay", d) }
}

// Value is shown to whoever asks who holds the lock.
func Value(b []byte) LockOption {
	return func(o *lockOptions) { o.acquire.Value = append([]byte(nil), b...) }
}

// newAcquire is what is asked for. again: a hold that is there does as well.
func newAcquire(name string, opts []LockOption) (a *dlmv1.Acquire, again bool, err error) {
	a = &dlmv1.Acquire{Lock: name}
	if len(opts) == 0 {
		return a, false, nil
	}
	o := lockOptions{acquire: a}
	for _, opt := range opts {
		opt(&o)
	}
	return o.acquire, o.again, o.err
}
