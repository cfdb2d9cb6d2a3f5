package client

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// lender is a transport whose streams can be lent. It counts the frames that callers read.
type lender struct {
	*fakeCluster
	own    atomic.Int64
	dials  atomic.Int64
	large  atomic.Bool // no frame can be awaited
	spoilt atomic.Bool // the next frame that a caller reads is no frame
}

type lentStream struct {
	*fakeStream
	l           *lender
	next        *dlmv1.ServerFrame // was awaited
	interrupted chan struct{}
}

func (l *lender) dial(ctx context.Context, server int, address string) (stream, error) {
	st, err := l.fakeCluster.dial(ctx, server, address)
	if err != nil {
		return nil, err
	}
	l.dials.Add(1)
	return &lentStream{fakeStream: st.(*fakeStream), l: l, interrupted: make(chan struct{})}, nil
}

func (st *lentStream) Await() bool {
	if st.l.large.Load() {
		return false
	}
	select {
	case st.next = <-st.in:
	case <-st.interrupted:
	case <-st.ctx.Done():
	}
	return st.next != nil
}

func (st *lentStream) Interrupt() func() {
	close(st.interrupted)
	return func() { st.interrupted = make(chan struct{}) }
}

func (st *lentStream) Recv() (*dlmv1.ServerFrame, error) {
	f := st.next
	if f == nil {
		return st.fakeStream.Recv()
	}
	st.next = nil
	st.l.own.Add(1)
	if st.l.spoilt.Swap(false) {
		return nil, errors.New("fake: no frame")
	}
	return f, nil
}

// duringALoan runs a test in a bubble, with a session whose client has lent its connection.
func duringALoan(t *testing.T, test func(t *testing.T, l *lender, s *Session)) {
	synctest.Test(t, func(t *testing.T) {
		l := &lender{fakeCluster: newFakeCluster(t)}
		c := l.client(func(o *options) { o.transport = l })
		defer c.Close()
		s := open(t, c)
		callsApart(t, s, lendAfter+2, 0)
		if c.loan.Load() == nil {
			t.Fatal("quick lone calls have begun no loan")
		}
		l.own.Store(0)
		test(t, l, s)
	})
}

// callsApart makes an even number of calls, each after a pause and when all goroutines rest.
func callsApart(t *testing.T, s *Session, calls int, pause time.Duration) {
	rest := func() { time.Sleep(pause); synctest.Wait() }
	for range calls / 2 {
		rest()
		lk := lock(t, s, "apart")
		rest()
		if err := lk.Unlock(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	synctest.Wait()
}

func takesAtMost(t *testing.T, most time.Duration, what string, f func()) {
	t.Helper()
	began := time.Now()
	f()
	if took := time.Since(began); took > most {
		t.Errorf("%s took %v, want %v at most", what, took, most)
	}
}

func TestQuickLoneCallersReadTheirAnswers(t *testing.T) {
	duringALoan(t, func(t *testing.T, l *lender, s *Session) {
		callsApart(t, s, 20, quickCall/3) // longer than two ticks
		if own := l.own.Swap(0); own != 20 {
			t.Errorf("quick callers read %d of 20 answers", own)
		}
		callsApart(t, s, 20, 3*loanTick)
		if own, ln := l.own.Load(), s.c.loan.Load(); own != 0 || ln != nil {
			t.Errorf("callers who pause read %d answers, and have the loan %v", own, ln)
		}
	})
}

func TestRevokeIsHeardBetweenCalls(t *testing.T) {
	duringALoan(t, func(t *testing.T, l *lender, s *Session) {
		lk := lock(t, s, "taken")
		operator := l.client()
		defer operator.Close()
		takesAtMost(t, 2*loanTick, "hearing of a revoke", func() {
			if _, err := operator.Revoke(t.Context(), "taken"); err != nil {
				t.Fatal(err)
			}
			<-lk.Context().Done()
		})
	})
}

func TestCallerWhoReadsCanBeEnded(t *testing.T) {
	const after = loanTick / 4
	for name, row := range map[string]struct {
		end  func(c *Client, cancel func())
		most time.Duration
		want error
	}{
		"cancelled": {func(_ *Client, cancel func()) { cancel() }, 2 * loanTick, context.Canceled},
		"closed":    {func(c *Client, _ func()) { c.Leave() }, after, ErrClosed},
	} {
		t.Run(name, func(t *testing.T) {
			duringALoan(t, func(t *testing.T, l *lender, s *Session) {
				l.setMute(true)
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				time.AfterFunc(after, func() { row.end(s.c, cancel) })
				takesAtMost(t, row.most, "the call", func() {
					_, err := s.Lock(ctx, "unanswered")
					wantIs(t, err, row.want)
				})
			})
		})
	}
}

func TestCallerWhoReadsKeepsItsDeadline(t *testing.T) {
	duringALoan(t, func(t *testing.T, l *lender, s *Session) {
		l.setMute(true)
		ctx, cancel := context.WithTimeout(t.Context(), loanTick/4)
		defer cancel()
		takesAtMost(t, loanTick/4, "the call", func() {
			_, err := s.Lock(ctx, "unanswered")
			wantIs(t, err, context.DeadlineExceeded)
		})
	})
}

func TestReaderTakesOverWhatACallerCannotRead(t *testing.T) {
	duringALoan(t, func(t *testing.T, l *lender, s *Session) {
		l.large.Store(true)
		takesAtMost(t, 0, "a pair with large answers", func() { pairUnder(t, s, "large") })
	})
	duringALoan(t, func(t *testing.T, l *lender, s *Session) {
		l.spoilt.Store(true)
		pairUnder(t, s, "spoilt")
		if dials := l.dials.Load(); dials != 2 {
			t.Errorf("%d connections were made, want a second after a frame that is none", dials)
		}
	})
}

// Bursts of calls begin loans. Other callers and broken connections end them.
func TestLoansRace(t *testing.T) {
	duringALoan(t, func(t *testing.T, l *lender, s *Session) {
		l.setSlow(quickCall / 10)
		var all sync.WaitGroup
		for worker := range 3 {
			all.Go(func() {
				for n := range 300 {
					pairUnder(t, s, string(rune('a'+worker%2)))
					if n%20 == 0 {
						time.Sleep(time.Duration(5+(worker*7+n)%17) * time.Millisecond)
					}
				}
			})
		}
		for range 5 {
			time.Sleep(37 * time.Millisecond)
			l.cut(true)
		}
		all.Wait()
		if lk := l.lock("a"); len(lk.GetHolders()) != 0 || len(lk.GetWaiters()) != 0 || l.own.Load() == 0 {
			t.Errorf("callers read %d frames, and left behind: %v", l.own.Load(), lk)
		}
	})
}
