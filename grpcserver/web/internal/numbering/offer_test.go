package numbering

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	dlmv1 "dlm/api/dlm/v1"
	_ "dlm/test/kit/seeded"
)

// The manual promises unique offers from safeWindow on. A server accepts windows up to largestWindow.
const (
	safeWindow    = 32
	largestWindow = 1 << 16
)

// A leader may answer only repeats, which log no number, before the next one takes over.
//
// One leader never offers a number twice. A later one may, in the two situations that the manual
// states: the window is small, or the disk was full during the earlier offer.
func TestNoNumberIsOfferedTwice(t *testing.T) {
	ctx := t.Context()
	windows := rapid.OneOf(rapid.Uint64Range(1, 2*safeWindow), rapid.Just[uint64](1024), rapid.Uint64Range(1, largestWindow))
	refusals := rapid.SampledFrom([][]dlmv1.Reason{
		{accepted}, {accepted, accepted, overloaded}, {accepted, accepted, diskFull}, {accepted, overloaded, diskFull},
	})
	type offered struct {
		leader   int
		diskFull bool
	}
	rapid.Check(t, func(t *rapid.T) {
		window, verdicts := windows.Draw(t, "window"), refusals.Draw(t, "refusals")
		x := newTable(t, window)
		var (
			leader   int
			wasFull  bool
			unsent   uint64 // the latest offer, until the caller uses it
			last     *dlmv1.Request
			offers   = map[uint64]offered{}
			answered = map[uint64]bool{} // the numbers of the server's own requests
		)
		x.admit = func(*dlmv1.Request) dlmv1.Reason {
			why := rapid.SampledFrom(verdicts).Draw(t, "verdict")
			wasFull = wasFull || why == diskFull
			return why
		}
		offer := func(t *rapid.T) {
			wasFull = false
			n, err := x.numbers.Offer(ctx, x.session)
			if err != nil {
				if len(verdicts) == 1 {
					t.Fatalf("no offer, although nothing is refused: %v", err)
				}
				return
			}
			if n == 0 || IsInternal(n) {
				t.Fatalf("%d is not a caller's number", n)
			}
			earlier, again := offers[n]
			excused := earlier.leader != leader && (window < safeWindow || earlier.diskFull)
			if again && !excused {
				t.Fatalf("%d is offered again", n)
			}
			offers[n], unsent = offered{leader, wasFull}, n
		}
		sendOwn := func(t *rapid.T, r *dlmv1.Request) {
			a, _, err := x.numbers.Send(ctx, x.session, r)
			if err != nil {
				if len(verdicts) == 1 {
					t.Fatalf("%v fails, although nothing is refused: %v", r, err)
				}
				return
			}
			if n := a.GetSequence(); answered[n] || !IsInternal(n) {
				t.Fatalf("a new request got the answer of %d", n)
			}
			answered[a.GetSequence()] = true
		}
		sendLast := func(t *rapid.T) error {
			_, err := x.numbers.SendOnce(ctx, x.session, last, last.GetSequence())
			if err == nil {
				offer(t)
			}
			return err
		}
		t.Repeat(map[string]func(*rapid.T){
			"change the leader": func(*rapid.T) {
				leader++
				x.numbers.Forget()
			},
			"offer":   offer,
			"renew":   func(t *rapid.T) { sendOwn(t, keepAliveRequest()) },
			"acquire": func(t *rapid.T) { sendOwn(t, x.acquire()) },
			"use the offer": func(t *rapid.T) {
				if unsent == 0 {
					t.Skip()
				}
				last = x.acquire()
				last.Sequence, unsent = unsent, 0
				// A number may be too old by now, but only a refusal lets anything else take it.
				err := sendLast(t)
				if err != nil && answerOf(err).GetReason() != tooOld && len(verdicts) == 1 && window >= safeWindow {
					t.Fatalf("the offered number %d fails: %v", last.GetSequence(), err)
				}
			},
			"repeat": func(t *rapid.T) {
				if last == nil {
					t.Skip()
				}
				_ = sendLast(t)
			},
		})
	})
}

func TestOfferAfterALoggedRequestCostsNoCall(t *testing.T) {
	x := newTable(t, 1024)
	x.numbers.Forget()
	const requests = 100
	for range requests {
		x.send(x.acquire(), x.offer())
	}
	if want := requests + 2; x.calls != want { // the first offer attaches, and logs its number
		t.Errorf("%d calls, want %d", x.calls, want)
	}
}

// Logging the offer would discard the result that the response reports.
func TestOfferInASmallWindow(t *testing.T) {
	x := newTable(t, 4)
	earlier := x.offer()
	x.numbers.Forget()
	if _, err := x.numbers.ask(t.Context(), x.session); err != nil {
		t.Fatal(err)
	}
	x.send(x.acquire(), earlier)
	if n := x.offer(); n <= earlier || x.highest != earlier {
		t.Errorf("after %d, it offers %d, and has logged %d", earlier, n, x.highest)
	}
}

// The second request covers all offers that were drawn while the first one was in flight.
func TestConcurrentOffersShareRequests(t *testing.T) {
	for _, count := range []int{100, 400} { // 400 offers take more than half of the window
		synctest.Test(t, func(t *testing.T) {
			x, commit := newTable(t, 1024), make(chan struct{})
			x.send(x.acquire(), 0)
			x.calls, x.arrive = 0, func(*dlmv1.Request) { <-commit }
			var offers sync.WaitGroup
			for range count {
				offers.Go(func() {
					n := x.offer()
					x.mu.Lock()
					defer x.mu.Unlock()
					if n > x.highest+maxSkipped {
						t.Errorf("it offers %d, but has logged only %d", n, x.highest)
					}
				})
				synctest.Wait()
			}
			gone, cancel := context.WithCancel(t.Context())
			cancel()
			if _, err := x.numbers.Offer(gone, x.session); !undecided(err) {
				t.Errorf("an offer that stops waiting gives %v", err)
			}
			close(commit)
			offers.Wait()
			if x.calls != 2 {
				t.Errorf("%d offers take %d calls, want 2", count, x.calls)
			}
		})
	}
}

// A leader delays keep-alives, and commits other requests at once.
func TestConcurrentRequestsWaitForNoKeepAlive(t *testing.T) {
	const commitTime, keepAliveDelay = time.Millisecond, 100 * time.Millisecond
	for _, newLeader := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			x := newTable(t, 1024)
			x.arrive = func(r *dlmv1.Request) {
				if r.GetKeepAlive() != nil {
					time.Sleep(keepAliveDelay)
				}
				time.Sleep(commitTime)
			}
			offers := make([]uint64, 100)
			round := func() {
				began := time.Now()
				var tasks sync.WaitGroup
				for i := range offers {
					tasks.Go(func() {
						x.send(x.acquire(), offers[i])
						offers[i] = x.offer()
					})
				}
				tasks.Wait()
				if took := time.Since(began); took >= keepAliveDelay {
					t.Errorf("the requests take %v (new leader: %t)", took, newLeader)
				}
			}
			round() // without numbers
			if newLeader {
				x.numbers.Forget()
			}
			round()
		})
	}
}

// The highest logged number belongs to an acquire that waits.
func TestLoggingAnOfferCancelsNoWaiter(t *testing.T) {
	for _, settled := range []bool{false, true} {
		x := newTable(t, 1024)
		first, second := x.offer(), x.offer()
		holder, _ := x.open(2)
		op := x.acquire().Op
		x.apply(&dlmv1.Request{Session: holder.ID, Instance: holder.Instance, Sequence: 1, Op: op})
		waiter := &dlmv1.Request{Session: x.session.ID, Instance: x.session.Instance, Sequence: second, Op: op}
		x.core.Apply(x.core.Index()+1, x.core.Now()+1, []*dlmv1.Request{waiter})
		x.numbers.Forget()
		if settled {
			x.send(x.acquire(), first)
		}
		n := x.offer()
		if a, queued := x.core.Lookup(waiter); queued == nil || x.highest < n {
			t.Errorf("it offers %d and has logged %d; the waiter has the answer %v", n, x.highest, a)
		}
	}
}

// A leader refuses a request whose number a pending request has, and that one may never reach the log.
func TestOfferIsLoggedAlthoughItsRequestsNumberIsTaken(t *testing.T) {
	x := newTable(t, 1024)
	x.numbers.Forget()
	taken := false
	x.admit = func(r *dlmv1.Request) dlmv1.Reason {
		if taken || r.GetAttach() != nil {
			return accepted
		}
		taken = true
		return dlmv1.Reason_REASON_SEQUENCE_REUSED
	}
	first := x.offer()
	if !taken {
		t.Fatal("the offer needed no request")
	}
	x.numbers.Forget()
	if second := x.offer(); second <= first {
		t.Errorf("one leader offers %d, and the next one %d", first, second)
	}
}
