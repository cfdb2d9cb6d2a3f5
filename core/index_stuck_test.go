package core

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

func (w *browseWorld) ranking(who string, op *dlmv1.Browse_Ranking) *dlmv1.BrowseAnswer {
	return w.c.DeniedRead(who, browseRead(&dlmv1.Browse{View: &dlmv1.Browse_Overview{Overview: op}})).Browse
}

func TestBrowseRanksQueues(t *testing.T) {
	for seed := range uint64(30) {
		w := newBrowseWorld(t, seed)
		for _, who := range []string{"team", "root"} {
			want := only(w.model(who).locks, func(l *dlmv1.LockInfo) bool { return len(l.Waiters) > 0 })
			slices.SortFunc(want, func(a, b *dlmv1.LockInfo) int {
				return cmp.Or(len(b.Waiters)-len(a.Waiters), cmp.Compare(b.Waiters[0].Since, a.Waiters[0].Since))
			})
			n := w.Uint64N(maxQueues + 1)
			want, _ = firstPage(want, n)
			got := w.ranking(who, &dlmv1.Browse_Ranking{Queues: n}).LongestQueues
			if !slices.EqualFunc(got, want, func(a, b *dlmv1.LockInfo) bool { return a.Lock == b.Lock }) {
				t.Fatalf("seed %d, %s:\ngot  %v\nwant %v", seed, who, got, want)
			}
		}
	}
}

// The overview has the readable holds for which the metric raises the alert, also after a snapshot.
func TestStuckHoldsAgreeWithTheMetric(t *testing.T) {
	seen := 0
	for seed := range uint64(10) {
		w := newBrowseWorld(t, 10*seed+1)
		for range 200 {
			w.laterStep()
			if w.IntN(20) == 0 {
				restored, err := Restore(w.c.Snapshot())
				if err := cmp.Or(err, w.c.Check()); err != nil {
					t.Fatal(err)
				}
				w.c = restored
			}
			seen += w.compareStuck("team")
			w.compareStuck("root")
		}
	}
	if seen == 0 {
		t.Error("no hold was stuck")
	}
}

// laterStep tries or frees a lock up to half an hour later.
func (w *browseWorld) laterStep() {
	stamp := w.c.Now() + w.Uint64N(uint64(30*time.Minute))
	apply := func(r *dlmv1.Request) []*dlmv1.Answer {
		stamp++
		batch := &dlmv1.Batch{Version: NewestVersion, Stamp: stamp, Requests: []*dlmv1.Request{r}, Callers: []string{"root"}}
		return w.c.Replay(w.c.Index()+1, batch).Answers
	}
	open := &dlmv1.Open{Key: fmt.Appendf(nil, "%016d", w.c.Index()), TtlNanos: uint64(24 * time.Hour)}
	answers := apply(&dlmv1.Request{Op: &dlmv1.Request_Open{Open: open}})
	try := &dlmv1.Acquire{Lock: w.name(1), WaitNanos: new(uint64(0))}
	if w.IntN(2) == 0 {
		try.Mode, try.Permits = dlmv1.Mode_MODE_SHARED, 2
	}
	r := &dlmv1.Request{Session: answers[len(answers)-1].Session, Instance: 1, Sequence: 1}
	r.Op = &dlmv1.Request_Acquire{Acquire: try}
	if w.IntN(5) == 0 {
		r.Op = &dlmv1.Request_Revoke{Revoke: &dlmv1.Revoke{Lock: try.Lock, Now: w.IntN(2) == 0}}
	}
	apply(r)
}

func (w *browseWorld) compareStuck(who string) (stuck int) {
	var got, want []string
	w.c.ScanAges("", func(a Ages) {
		if a.Blocking > uint64(time.Hour) && w.may(who, "read", a.Lock) {
			want = append(want, a.Lock)
		}
	})
	b := w.ranking(who, &dlmv1.Browse_Ranking{})
	for _, x := range b.Stuck {
		got = append(got, x.Lock.Lock)
		if x.Holder.FailedTry <= x.Holder.Granted+stuckAge {
			w.Fatalf("a stuck hold lacks its failed try: %v", x)
		}
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) || b.StuckHolds != uint64(len(want)) {
		w.Fatalf("%s sees %d stuck holds: %q, want %q", who, b.StuckHolds, got, want)
	}
	return len(got)
}

func TestFailedTryIsShownOnOlderHolders(t *testing.T) {
	w := emptyWaitWorld(t, 0)
	w.run(w.open(), setSize("pool", 4))
	for lock, want := range map[string][]bool{"plain": {true, true, true, false}, "pool": {true, false, true, false}} {
		share := &dlmv1.Acquire{Lock: lock, Mode: dlmv1.Mode_MODE_SHARED, Pool: lock == "pool"}
		for range 3 {
			w.run(w.open(), share)
		}
		w.run(w.open(), disable(lock, 1, ""))
		later := w.c.Now() + minBlockingAge
		w.c.Replay(later, &dlmv1.Batch{Version: NewestVersion, Stamp: later})
		try := &dlmv1.Acquire{Lock: lock, WaitNanos: new(uint64(0))}
		if share.Pool {
			try.Mode, try.Pool, try.Weight = share.Mode, true, 2
		}
		w.run(w.open(), try)
		tried := w.c.Now()
		w.run(w.open(), share)

		brief := &dlmv1.Browse{View: &dlmv1.Browse_Locks{Locks: &dlmv1.ListLocks{Prefix: lock}}, Parties: 1, Explain: true}
		shows := func(h *dlmv1.Holder, marked bool) bool { return (h.FailedTry == tried) == marked }
		if got := w.get(lock).Holders; !slices.EqualFunc(got, want, shows) {
			t.Errorf("%s: got %v, want the try on %v", lock, got, want)
		}
		if got := w.c.DeniedRead("root", browseRead(brief)).Locks[0].Holders; !slices.EqualFunc(got, want[:1], shows) {
			t.Errorf("%s: a brief listing lacks the try: %v", lock, got)
		}
	}
}

func TestStuckAgeIsTheAlertsThreshold(t *testing.T) {
	rules, err := os.ReadFile("../deploy/alerts.yml")
	want := fmt.Sprintf("(dlm_blocking_hold_seconds) > %d\n", stuckAge/second)
	if !strings.Contains(string(rules), want) {
		t.Errorf("the rules lack %q (%v)", want, err)
	}
}
