package stdio

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"dlm/cmd/dlm/internal/cli/giveup"
	"dlm/cmd/internal/redact"
)

// A standard stream may block for ever (a pager, a stalled log collector) or end the process with
// SIGPIPE. Neither may happen to code that holds a lock, waits for one or supervises a job.

// Stderr takes all of dlm's messages. Writing to it never blocks and never fails. It redacts
// secrets, so a message must not be split between writes.
var Stderr = &messageQueue{open: openStderr}

// How long dlm waits for queued messages.
const (
	// FlushBriefly keeps a message ahead of what another stream or process prints next.
	FlushBriefly = 200 * time.Millisecond
	// FlushOnSuccess is short because a script may be waiting to use a lock whose lease is running.
	FlushOnSuccess = time.Second
	FlushOnFailure = 5 * time.Second
)

// maxQueued is the number of queued bytes above which messages are dropped.
const maxQueued = 1 << 20

// messageQueue writes messages in order from a goroutine of its own.
type messageQueue struct {
	open func() io.Writer // called by that goroutine

	mu      sync.Mutex
	queued  []byte
	wake    chan struct{} // nil until the first message
	drained chan struct{} // closed once all is written; nil while nothing is pending
}

func (q *messageQueue) Write(p []byte) (int, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.wake == nil {
		q.wake = make(chan struct{}, 1)
		go q.drain()
	}
	if len(q.queued) < maxQueued {
		q.queued = append(q.queued, redact.Text(string(p))...)
	}
	if q.drained == nil {
		q.drained = make(chan struct{})
		q.wake <- struct{}{}
	}
	return len(p), nil
}

func (q *messageQueue) drain() {
	w := q.open()
	for range q.wake {
		for p := q.take(); len(p) > 0; p = q.take() {
			_, _ = w.Write(p) // there is nowhere to report this
		}
	}
}

// take removes and returns the queued bytes. If there are none, it tells Flush that all messages have
// been written.
func (q *messageQueue) take() (p []byte) {
	q.mu.Lock()
	defer q.mu.Unlock()
	p, q.queued = q.queued, nil
	if len(p) == 0 {
		close(q.drained)
		q.drained = nil
	}
	return p
}

// Flush waits until all messages have been written, but no longer than limit.
func (q *messageQueue) Flush(limit time.Duration) {
	q.mu.Lock()
	drained := q.drained
	q.mu.Unlock()
	if drained != nil {
		select {
		case <-drained:
		case <-time.After(giveup.OnOutput(limit)):
		}
	}
}

// printTimeout is how long standard output may block before a result counts as undeliverable.
const printTimeout = 5 * time.Second

var errOutputBlocked = fmt.Errorf("standard output was blocked for %v", printTimeout)

// PrintResult runs write, which prints to standard output. It returns an error where write alone
// would block or die of SIGPIPE, so that the caller can clean up.
func PrintResult(ctx context.Context, write func() error) error {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	ctx, cancel := context.WithTimeoutCause(ctx, giveup.OnOutput(printTimeout), errOutputBlocked)
	defer cancel()
	_, err := interruptibly(ctx, func() (struct{}, error) { return struct{}{}, write() })
	return err
}

// interruptibly returns when f does or ctx ends. In the second case f keeps running.
func interruptibly[T any](ctx context.Context, f func() (T, error)) (T, error) {
	var (
		result, zero T
		err          error
	)
	done := make(chan struct{})
	go func() {
		defer close(done)
		result, err = f()
	}()
	select {
	case <-done:
		return result, err
	case <-ctx.Done():
		return zero, context.Cause(ctx)
	}
}
