package core

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	dlmv1 "dlm/api/dlm/v1"
)

// plainFits is fits as its comment says it, by counting all that would be there.
func plainFits(w *window, sequence, watermark uint64, awaited []uint64) bool {
	if sequence <= w.highest {
		return true
	}
	there := uint64(0)
	for _, s := range w.slots() {
		if s.sequence >= watermark || s.kind == slotWaiting || slices.Contains(awaited, s.sequence) {
			there++
		}
	}
	for s := w.highest + 1; s <= sequence; s++ {
		if s >= watermark || slices.Contains(awaited, s) {
			there++
		}
	}
	return sequence-w.highest <= w.size && there <= w.size
}

// TestWindowAgainstModel holds a small window against a plain reading of it: what fits, and what is there afterwards.
func TestWindowAgainstModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := &window{size: rapid.Uint64Range(1, 8).Draw(t, "size")}
		for range rapid.IntRange(1, 40).Draw(t, "requests") {
			sequence := rapid.Uint64Range(1, w.highest+10).Draw(t, "sequence")
			watermark := rapid.Uint64Range(0, sequence).Draw(t, "watermark")
			var awaited []uint64
			for s := uint64(1); s < watermark; s++ {
				if rapid.IntRange(0, 3).Draw(t, "awaited") == 0 {
					awaited = append(awaited, s)
				}
			}
			known, waits := false, 0
			var want []uint64
			for _, s := range w.slots() {
				if s.kind == slotWaiting {
					waits++
				}
				known = known || s.sequence == sequence && s.kind == slotGap
				if s.sequence >= watermark || s.kind == slotWaiting || slices.Contains(awaited, s.sequence) || s.sequence == sequence {
					want = append(want, s.sequence)
				}
			}
			for s := w.highest + 1; s <= sequence; s++ {
				if s >= watermark || slices.Contains(awaited, s) {
					want = append(want, s)
				}
			}
			fits := plainFits(w, sequence, watermark, awaited)
			if got := w.fits(sequence, watermark, awaited, waits); got != fits {
				t.Fatalf("%d after %d, watermark %d, awaited %v, in a window of %d with %v: fits %v, want %v",
					sequence, w.highest, watermark, awaited, w.size, w.slots(), got, fits)
			}
			if sequence <= w.highest && !known {
				continue // core does not admit what was seen
			}
			at, ok := w.admit(sequence, watermark, awaited, waits)
			if ok != fits {
				t.Fatalf("admitted: %v", ok)
			}
			if !ok {
				continue
			}
			if at == nil || at.sequence != sequence || at.kind != slotGap {
				t.Fatalf("the slot of %d is %v", sequence, at)
			}
			at.kind = rapid.SampledFrom([]slotKind{slotWaiting, slotAnswered}).Draw(t, "kind")
			var got []uint64
			for i := range w.slots() {
				s := &w.slots()[i]
				got = append(got, s.sequence)
				if w.find(s.sequence) != s {
					t.Fatalf("%d is not found", s.sequence)
				}
			}
			if !slices.Equal(got, want) {
				t.Fatalf("%d, watermark %d, awaited %v: there are %v, want %v", sequence, watermark, awaited, got, want)
			}
			for s := range w.highest + 2 {
				if !slices.Contains(want, s) && w.find(s) != nil {
					t.Fatalf("%d is found", s)
				}
			}
		}
	})
}

// TestWindowWithoutWatermark: a client that says nothing of what it awaits never fills its window. What waits keeps its place, and what is
// held its token.
func TestWindowWithoutWatermark(t *testing.T) {
	x := newTable(t)
	x.want(x.do(x.open(2), &dlmv1.SetLimits{Limits: &dlmv1.Limits{Window: 8}}), ok)
	s, other := x.open(1), x.open(3)
	x.want(x.do(other, exclusive("taken")), ok)
	plain := func(op any) *dlmv1.Request {
		r := x.req(s, op)
		r.Watermark = 0
		return r
	}
	held, waits := plain(exclusive("l")), plain(exclusive("taken"))
	first := x.one(held)
	x.want(first, ok)
	if a := x.one(waits); a != nil {
		t.Fatalf("got %v, want it to wait", a)
	}
	for range 100 {
		r := plain(&dlmv1.KeepAlive{})
		if a := x.c.Validate(r); a != nil {
			t.Fatalf("refused before the log: %v", a)
		}
		x.want(x.one(r), ok)
	}
	if a := x.one(held); a.GetToken() != first.Token {
		t.Errorf("got %v, want the token %d", a, first.Token)
	}
	if _, queued := x.c.Lookup(waits); queued == nil {
		t.Error("the acquire that waits was forgotten")
	}
}

// TestAbandon: what nobody awaits any more leaves its queue, or its lock; whoever asks again is told so.
func TestAbandon(t *testing.T) {
	x := newTable(t)
	a, b := x.open(1), x.open(2)
	gone := func(s uint64, r *dlmv1.Request) {
		t.Helper()
		if out := x.entry(1, &dlmv1.Request{Session: s, Instance: x.inst[s], Op: &dlmv1.Request_Abandon{
			Abandon: &dlmv1.Abandon{Lock: r.GetAcquire().GetLock(), Sequence: r.Sequence},
		}}); len(out.Answers) > 1 {
			t.Fatalf("answered %v", out.Answers)
		}
	}
	held, waits := x.req(a, exclusive("l")), x.req(b, exclusive("l"))
	x.want(x.one(held), ok)
	x.one(waits)
	gone(b, waits)
	x.want(x.one(waits), dlmv1.Reason_REASON_CANCELLED)
	before := x.c.sessions.byID[a].deadline()
	gone(a, held)
	x.want(x.one(held), dlmv1.Reason_REASON_CANCELLED)
	if x.c.sessions.byID[a].deadline() != before {
		t.Error("it has renewed the session")
	}
	x.want(x.do(b, exclusive("l")), ok) // it is free
	// One that is over, and one that never came, change nothing.
	gone(a, held)
	gone(a, &dlmv1.Request{Sequence: 77, Op: held.Op})
	x.want(x.do(a, &dlmv1.Acquire{Lock: "l", WaitNanos: new(uint64)}), dlmv1.Reason_REASON_NOT_ACQUIRED)
}

// Whatever the limit is, a session gets a window that its client can live with: also one that an older release has opened.
func TestLeastWindow(t *testing.T) {
	x := newTable(t)
	x.want(x.do(x.open(1), &dlmv1.SetLimits{Limits: &dlmv1.Limits{Window: 1}}), ok)
	answer := func(version uint64, r *dlmv1.Request) *dlmv1.Answer {
		x.index++
		a := x.c.Replay(x.index, &dlmv1.Batch{Version: version, Stamp: x.c.Now(), Requests: []*dlmv1.Request{r}}).Answers[0]
		x.want(a, ok)
		return a
	}
	key := make([]byte, 16)
	old := answer(Version1, &dlmv1.Request{Op: &dlmv1.Request_Open{Open: &dlmv1.Open{Key: key}}})
	if old.Limit != 1 {
		t.Fatalf("release 0.1 gave a window of 1, got %d", old.Limit)
	}
	attach := &dlmv1.Request{Session: old.Session, Op: &dlmv1.Request_Attach{Attach: &dlmv1.Attach{Key: key}}}
	if a := answer(Version1, attach); a.Limit != 1 {
		t.Fatalf("release 0.1 left the window at 1, got %d", a.Limit)
	}
	if a := answer(Version2, attach); a.Limit != minWindow {
		t.Fatalf("after the upgrade the window is %d", a.Limit)
	}
	key[0] = 9
	if a := answer(Version2, &dlmv1.Request{Op: &dlmv1.Request_Open{Open: &dlmv1.Open{Key: key}}}); a.Limit != minWindow {
		t.Fatalf("a new session has the window %d", a.Limit)
	}
}
