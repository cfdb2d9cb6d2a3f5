package web

import (
	"context"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	dlmv1 "dlm/api/dlm/v1"
	_ "dlm/test/kit/seeded"
)

// numberedTable is a lock table that knows only the highest sequence number of one session.
type numberedTable struct {
	deaf
	window, highest uint64
}

func (n *numberedTable) Call(_ context.Context, r *dlmv1.Request) (*dlmv1.Answer, error) {
	n.calls++
	n.highest = max(n.highest, r.GetSequence())
	return &dlmv1.Answer{NextSequence: n.highest + 1, Limit: n.window}, nil
}

func (n *numberedTable) handler() *Handler {
	return New(Options{Calls: n, Clock: func() time.Duration { return 0 }})
}

// A leader may answer only repeats, which log no number, before the next one takes over.
func TestNoNumberIsOfferedTwice(t *testing.T) {
	ctx, s := t.Context(), session{id: 1}
	rapid.Check(t, func(t *rapid.T) {
		table := &numberedTable{window: rapid.SampledFrom([]uint64{32, 64, 1024}).Draw(t, "window")}
		h, offered := table.handler(), map[uint64]bool{}
		t.Repeat(map[string]func(*rapid.T){
			"change the leader": func(*rapid.T) { h.Forget() },
			"renew":             func(*rapid.T) { _, _, _ = h.renew(ctx, s) },
			"offer": func(t *rapid.T) {
				n, err := h.numbers.offer(ctx, h, s)
				if err != nil || offered[n] {
					t.Fatalf("%d is offered again, or not at all: %v", n, err)
				}
				offered[n] = true
			},
		})
	})
}

func TestOfferAfterALoggedRequestCostsNoCall(t *testing.T) {
	table, s := &numberedTable{window: 1024}, session{id: 1}
	h := table.handler()
	const requests = 100
	for range requests {
		n, err := h.numbers.offer(t.Context(), h, s)
		if err == nil {
			_, err = h.sendOnce(t.Context(), s, releaseOf("l", 1, 0), number(n))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if want := requests + 2; table.calls != want { // the first offer takes an attach and a keep-alive
		t.Errorf("%d calls, want %d", table.calls, want)
	}
}

// A keep-alive would discard the result that the response reports.
func TestOfferInASmallWindow(t *testing.T) {
	table, s := &numberedTable{window: 4}, session{id: 1}
	h := table.handler()
	earlier, _ := h.numbers.offer(t.Context(), h, s)
	h.Forget()
	_, _ = h.numbers.ask(t.Context(), h, s)
	_, _ = h.sendOnce(t.Context(), s, releaseOf("l", 1, 0), number(earlier))
	n, err := h.numbers.offer(t.Context(), h, s)
	if err != nil || n <= earlier || table.highest != earlier {
		t.Errorf("after %d, it offers %d (%v), and has logged %d", earlier, n, err, table.highest)
	}
}

// refusingTable fails every keep-alive with one status, and optionally every attach too.
type refusingTable struct {
	numberedTable
	status   int
	attaches bool
}

func (n *refusingTable) Call(ctx context.Context, r *dlmv1.Request) (*dlmv1.Answer, error) {
	if r.GetKeepAlive() != nil || n.attaches {
		return nil, &failure{status: n.status}
	}
	return n.numberedTable.Call(ctx, r)
}

// After any error but 503, a caller would send the request again under a new number.
func TestRequestWithEffectFailsOnlyWith503(t *testing.T) {
	for _, status := range []int{http.StatusGone, http.StatusInsufficientStorage, http.StatusServiceUnavailable} {
		for _, attaches := range []bool{false, true} {
			table := &refusingTable{numberedTable{window: 1024}, status, attaches}
			h := New(Options{Calls: table, Clock: func() time.Duration { return 0 }})
			n, err := h.following(t.Context(), session{id: 1}, 2)
			if status == http.StatusServiceUnavailable {
				if err == nil || failureOf(err).status != status {
					t.Errorf("%+v gives %v, want that status", table, err)
				}
			} else if err != nil || (n == 0) != attaches { // only an attach can tell the next number
				t.Errorf("%+v gives the number %d and the error %v", table, n, err)
			}
		}
	}
}

// slowTable holds every keep-alive until commit is closed.
type slowTable struct {
	numberedTable
	mu         sync.Mutex
	keepAlives int
	commit     chan struct{}
}

func (n *slowTable) Call(ctx context.Context, r *dlmv1.Request) (*dlmv1.Answer, error) {
	if r.GetKeepAlive() != nil {
		<-n.commit
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if r.GetKeepAlive() != nil {
		n.keepAlives++
	}
	return n.numberedTable.Call(ctx, r)
}

// The second keep-alive covers all offers that were drawn while the first one was in flight.
func TestConcurrentOffersShareKeepAlives(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := &slowTable{numberedTable: numberedTable{window: 1024}, commit: make(chan struct{})}
		h, s := New(Options{Calls: table, Clock: func() time.Duration { return 0 }}), session{id: 1}
		var offers sync.WaitGroup
		for range 100 {
			offers.Go(func() {
				n, err := h.numbers.offer(t.Context(), h, s)
				table.mu.Lock()
				defer table.mu.Unlock()
				if err != nil || n > table.highest+maxSkipped {
					t.Errorf("it offers %d (%v), but has logged only %d", n, err, table.highest)
				}
			})
			synctest.Wait()
		}
		gone, cancel := context.WithCancel(t.Context())
		cancel()
		offers.Go(func() {
			_, err := h.numbers.offer(gone, h, s)
			if err == nil || failureOf(err).status != http.StatusServiceUnavailable {
				t.Errorf("an offer that stops waiting gives %v, want 503", err)
			}
		})
		synctest.Wait()
		close(table.commit)
		offers.Wait()
		if table.keepAlives != 2 {
			t.Errorf("%d keep-alives, want 2", table.keepAlives)
		}
	})
}
