package grpcserver

import (
	"context"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// These tests show that the budgets do no harm while the memory is there.

const (
	smallestShare = 8 << 20
	minimumRate   = 32 << 10
	never         = 1 << 40
)

// uploadChunked sends no Content-Length.
func uploadChunked(w *budgetWorld, r *running) error {
	body := fmt.Sprintf(`{"session":%q,"token":%d,"lock":"http","text":%q}`, w.held.Session, w.held.Token, strings.Repeat("x", uploadBytes))
	response, err := r.httpUser().c.Post("http://localhost/v1/files/g/append", "application/json", io.MultiReader(strings.NewReader(body)))
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if text, _ := io.ReadAll(response.Body); response.StatusCode != http.StatusOK {
		return fmt.Errorf("got %d %s", response.StatusCode, text)
	}
	return nil
}

func (w *budgetWorld) wantPrompt(t *testing.T, what string, do func() error) {
	t.Helper()
	began := time.Now()
	if err := do(); err != nil || time.Since(began) > 1500*time.Millisecond { // a stream's uploader sleeps for 1 s
		t.Errorf("%s has ended after %v, with the error %v", what, time.Since(began), err)
	}
}

// The drawn uploads announce four budgets' worth, and have sent less than half of one.
func TestUnfinishedUploadsHoldUpNobody(t *testing.T) {
	all := maps.Clone(uploaders)
	all["chunked HTTP"] = uploadChunked
	names := slices.Sorted(maps.Keys(all))
	for seed, usual := range names {
		inBudgetWorld(t, smallestShare, func(t *testing.T, w *budgetWorld) {
			r := rand.New(rand.NewPCG(uint64(seed), 0))
			for range 30 {
				stallAfter := 20<<10 + r.IntN(100<<10)
				w.clients.Go(func() { _ = all[usual](w, w.through(0, stallAfter)) })
			}
			var slow sync.WaitGroup
			for range 3 {
				name, rate := names[r.IntN(len(names))], minimumRate+r.IntN(minimumRate)
				slow.Go(func() {
					if err := all[name](w, w.through(rate, never)); err != nil {
						t.Errorf("%s at %d bytes per second: %v", name, rate, err)
					}
				})
			}
			time.Sleep(2 * time.Second)
			for _, name := range names {
				w.wantPrompt(t, name+" beside "+usual, func() error { return all[name](w, w.running) })
			}
			slow.Wait()
		})
	}
}

func TestBodyThatCannotGrowIsRefused(t *testing.T) {
	inBudgetWorld(t, uploadBytes, func(t *testing.T, w *budgetWorld) {
		full := w.budgets.ForCall(uploadBytes).TryReserve(nil, uploadBytes)
		if err := uploadChunked(w, w.running); err == nil || !strings.Contains(err.Error(), `503 {"reason":"overloaded"`) {
			t.Errorf("got the error %v", err)
		}
		full.Release()
		if err := uploadChunked(w, w.running); err != nil {
			t.Error(err)
		}
	})
}

func TestWaitingCallsAreBounded(t *testing.T) {
	inBudgetWorld(t, uploadBytes, func(t *testing.T, w *budgetWorld) {
		full := w.budgets.ForCall(uploadBytes).TryReserve(nil, uploadBytes)
		results := make(chan error)
		for range 10 {
			w.clients.Go(func() { results <- uploaders["gRPC call"](w, w.running) })
		}
		for range 6 {
			if err := <-results; err == nil || !strings.Contains(err.Error(), "too many large requests") {
				t.Errorf("got the error %v", err)
			}
		}
		full.Release()
		for range 4 {
			if err := <-results; err != nil {
				t.Error(err)
			}
		}
	})
}

// Each call gets a third of the minimum rate, but their connection is fast enough.
func TestUploadsThatShareASlowConnection(t *testing.T) {
	inBudgetWorld(t, smallestShare, func(t *testing.T, w *budgetWorld) {
		c, cc := w.through(8*minimumRate, never).connect()
		defer cc.Close()
		var calls sync.WaitGroup
		for range 24 {
			calls.Go(func() {
				if _, err := c.Call(w.ctx, w.upload()); err != nil {
					t.Error(err)
				}
			})
		}
		for range 4 {
			time.Sleep(20 * time.Second)
			w.wantPrompt(t, "another upload", func() error { return uploaders["HTTP"](w, w.running) })
		}
		calls.Wait()
	})
}

// slowReader receives a number of bytes per second.
type slowReader struct {
	net.Conn
	rate int
}

func (r slowReader) Read(b []byte) (int, error) {
	n, err := r.Conn.Read(b[:min(len(b), r.rate/4)])
	time.Sleep(time.Duration(n) * time.Second / time.Duration(r.rate))
	return n, err
}

// readingAt returns the server as a slowReader reaches it.
func (w *budgetWorld) readingAt(rate int) *running {
	r := *w.running
	r.dial = func(ctx context.Context, address string) (net.Conn, error) {
		c, err := w.dial(ctx, address)
		return slowReader{c, rate}, err
	}
	return &r
}

var readPage = &dlmv1.Read{Op: &dlmv1.Read_ReadFile{ReadFile: &dlmv1.ReadFile{File: "f", Bytes: 256 << 10}}}

func TestGreedyReaderHoldsUpNobody(t *testing.T) {
	for _, rate := range []int{1 << 10, 2 * minimumRate} {
		inBudgetWorld(t, smallestShare, func(t *testing.T, w *budgetWorld) {
			other, cc := w.connect()
			defer cc.Close()
			must(t, other, w.upload())
			greedy, cc := w.readingAt(rate).connect()
			defer cc.Close()
			var calls sync.WaitGroup
			for range 48 {
				calls.Go(func() {
					if _, err := greedy.Query(w.ctx, readPage); (err == nil) != (rate > minimumRate) {
						t.Errorf("at %d bytes per second, the error is %v", rate, err)
					}
				})
			}
			for range 10 {
				time.Sleep(2 * time.Second)
				w.wantPrompt(t, "another read", func() error {
					_, err := other.Query(w.ctx, readPage)
					return err
				})
			}
			calls.Wait()
		})
	}
}

func TestReservationsEndWithTheirConnection(t *testing.T) {
	inBudgetWorld(t, smallestShare, func(t *testing.T, w *budgetWorld) {
		reader := w.readingAt(minimumRate)
		conn := reader.dialRaw()
		reader.dial = func(context.Context, string) (net.Conn, error) { return conn, nil }
		c, cc := reader.connect()
		defer cc.Close()
		must(t, c, w.upload())
		_ = openStream(t, c).Send(&dlmv1.ClientFrame{Reads: []*dlmv1.Read{readPage}})
		w.clients.Go(func() { _, _ = c.Query(w.ctx, readPage) })
		for _, wantFree := range []bool{false, true} {
			time.Sleep(time.Second)
			calls := w.budgets.CallResponses.TryReserve(nil, smallestShare) != nil
			streams := w.budgets.StreamResponses.TryReserve(nil, smallestShare) != nil
			if calls != wantFree || streams != wantFree {
				t.Errorf("free for calls: %v, for streams: %v; want %v", calls, streams, wantFree)
			}
			_ = conn.Close()
		}
	})
}

func TestLargeJSONReachesASlowReader(t *testing.T) {
	inBudgetWorld(t, smallestShare, func(t *testing.T, w *budgetWorld) {
		u := w.httpUser()
		for range 60 {
			u.must("/v1/locks/large/acquire", fields{"ttl": "1h", "mode": "shared", "value": strings.Repeat("<", 4096)})
		}
		got, err := w.readingAt(minimumRate).httpUser().ask(w.ctx, http.MethodGet, "/v1/locks/large", nil)
		if err != nil || len(got.body) < 40*minimumRate {
			t.Errorf("got %d bytes and the error %v", len(got.body), err)
		}
	})
}
