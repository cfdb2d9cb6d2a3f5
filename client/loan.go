package client

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// Visits leave a lone caller one hand-over: the connection's reader wakes it, and Go wakes a second thread for that. So while lone calls follow
// each other quickly, the reader lends the connection to their callers, and each reads its own answer.
//
// During a loan nobody reads between two calls, and a caller that reads does not see its context end. The reader bounds both: it takes the
// connection back when a whole loanTick has passed without an answered call. To the engine that is a network which is late by two ticks at most.
// Every turn of the loop's goroutine ends the loan at once.

const (
	// lendAfter is how many lone calls must be answered in a row, each within quickCall of the last. Slower ones would gain nothing.
	lendAfter = 8
	quickCall = time.Millisecond
	loanTick  = 2 * time.Millisecond
)

// lendable is a stream on which a wait can be broken off without harm. See wire.Conn.
type lendable interface {
	Await() bool
	Interrupt() (resume func())
}

// loan is a time in which callers read a connection instead of its reader.
type loan struct {
	cn       *conn
	stream   lendable
	used     atomic.Bool // a call was answered since the last tick
	recalled chan struct{}

	reading sync.Mutex // belongs to the caller that reads; in the end the reader takes it for good
	err     error      // what ended the connection, if a caller has read that
}

// streak counts lone calls that were answered in quick succession.
type streak struct {
	calls int
	last  time.Duration
}

// answeredAlone notes that a frame has ended the only call, and may begin a loan. It runs in the visit of who has read the frame, so the
// next call finds the loan.
func (l *loop) answeredAlone(cn *conn) {
	if l.turnAt-l.streak.last > quickCall {
		l.streak.calls = 0
	}
	l.streak = streak{calls: min(l.streak.calls+1, lendAfter), last: l.turnAt}
	if cn.loan != nil {
		cn.loan.used.Store(true)
	} else if st, ok := cn.stream.(lendable); ok && l.streak.calls == lendAfter {
		l.c.recall() // that of another connection
		cn.loan = &loan{cn: cn, stream: st, recalled: make(chan struct{})}
		l.c.loan.Store(cn.loan)
	}
}

// recall ends the loan, if there is one.
func (c *Client) recall() {
	if ln := c.loan.Load(); ln != nil {
		ln.recall()
	}
}

func (ln *loan) recall() {
	if ln.cn.c.loan.CompareAndSwap(ln, nil) {
		close(ln.recalled)
	}
}

// wait is what the connection's reader does during the loan. When it returns no caller reads any more.
func (ln *loan) wait() error {
	tick := time.NewTicker(loanTick)
	defer tick.Stop()
	for lent := true; lent; {
		select {
		case <-tick.C:
			lent = ln.used.Swap(false)
		case <-ln.recalled:
			lent = false
		}
	}
	ln.recall()
	if !ln.reading.TryLock() {
		resume := ln.stream.Interrupt()
		ln.reading.Lock()
		resume()
	}
	return ln.err
}

// readOwn reads until the call is answered, if a connection is lent. A caller that cannot do so calls the reader back.
func (c *Client) readOwn(ctx context.Context, k *call) {
	if ln := c.loan.Load(); ln != nil && !ln.read(ctx, k) {
		ln.recall()
	}
}

// read says whether the call is answered.
func (ln *loan) read(ctx context.Context, k *call) bool {
	if pending(k.op) == 0 || !ln.reading.TryLock() {
		return false
	}
	defer ln.reading.Unlock()
	for len(k.done) == 0 {
		if ln.err != nil || ctx.Err() != nil || !ln.stream.Await() {
			return false
		}
		f, err := ln.cn.stream.Recv()
		if err != nil {
			ln.err = err
			return false
		}
		ln.cn.received(f, false)
	}
	return true
}
