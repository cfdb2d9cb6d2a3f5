package engine

import "time"

// Config configures an engine. Fields that are 0 get their defaults. "Simulated from" gives the range of
// values that the simulator tests.
type Config struct {
	// Servers is the number of servers, which are numbered from 0. Default 1.
	Servers int
	// Names are the servers' addresses, for Dial.Address and for errors.
	Names []string
	// ListedOnly ignores the addresses that the cluster advertises.
	ListedOnly bool
	// EarlierCredentials is the number of access tokens that a previous process has handed over. The
	// engine knows each by a version number. They are numbered from 0, starting with the one that a
	// session most likely remembers, and the client's own first access token has the next number.
	EarlierCredentials int
	// AttemptTimeout is how long a dial, a request or a read may stay unanswered before another
	// attempt is made. A connection is reported as silent after 1.5 times as long, but not before
	// 300 ms, because servers delay keep-alives to batch them. Servers that have been slow get more
	// time. Default 2 s; simulated from 50 ms to 5 s.
	AttemptTimeout time.Duration
	// BackoffMin and BackoffMax bound the pause before a retry. It is drawn uniformly from 0 to a
	// bound that doubles from BackoffMin up to BackoffMax. Defaults 20 ms and 2 s; simulated from
	// 1 ms to 5 s.
	BackoffMin, BackoffMax time.Duration
	// QueuedRetry is the interval at which an acquire or a watch that waits on the server is resent,
	// in case its answer was lost. Default 5 s; simulated from 200 ms to 10 s.
	QueuedRetry time.Duration
	// WaitGrace is how long after the end of its wait timeout a Lock or an upgrade may stay unanswered,
	// before it fails with ErrWaitUnanswered. By default there is no limit.
	WaitGrace time.Duration
	// FrameBytes is the approximate size limit of a frame. A single request may exceed it. Default
	// 1 MiB.
	FrameBytes int
	// LargeBytes is the size from which a request counts as large, and LargeOutBytes limits the
	// bytes of large requests in flight. They are also sent after the other requests, so that they
	// delay those little. Defaults 64 KiB and 4 MiB.
	LargeBytes, LargeOutBytes int
	// UnderWay is the initial limit on acquires, reads and other ordinary requests in flight. Under
	// overload the limit falls as far as UnderWay/256, or 1. It is restored when no request is
	// throttled any more. Default 1024; simulated from 1 to 4.
	UnderWay int
	// MaxCalls limits the pending calls. Further calls fail with ErrLimit. Default 1 << 20, at most
	// 1 << 23.
	MaxCalls int
}

func (c Config) withDefaults() Config {
	c.Servers = orDefault(c.Servers, 1)
	c.AttemptTimeout = orDefault(c.AttemptTimeout, 2*time.Second)
	c.BackoffMin = orDefault(c.BackoffMin, 20*time.Millisecond)
	c.BackoffMax = max(orDefault(c.BackoffMax, 2*time.Second), c.BackoffMin)
	c.QueuedRetry = orDefault(c.QueuedRetry, 5*time.Second)
	c.FrameBytes = orDefault(c.FrameBytes, 1<<20)
	c.LargeBytes = orDefault(c.LargeBytes, 64<<10)
	c.LargeOutBytes = orDefault(c.LargeOutBytes, 4<<20)
	c.UnderWay = orDefault(c.UnderWay, 1024)
	c.MaxCalls = min(orDefault(c.MaxCalls, 1<<20), 1<<(placeBits-1))
	return c
}

func orDefault[T int | time.Duration](v, def T) T {
	if v <= 0 {
		return def
	}
	return v
}
