package deadlock

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	_ "dlm/test/kit/seeded"
)

// naiveSearch applies the definitions in graph.go to everything, until nothing changes.
type naiveSearch struct {
	locks   []*Lock
	rule    int // index into pinRules
	stuck   map[waitID]bool
	horizon horizon
}

// during returns the waits that began during a hold and match.
func (n naiveSearch) during(h *Holder, match func(*Waiter) bool) (waits []*wait) {
	behindOwn := waitsBehindOwnHold(n.locks)
	for _, l := range n.locks {
		for _, w := range l.Waiters {
			if w.Since >= h.Granted && !behindOwn[idOf(w)] && match(w) {
				waits = append(waits, &wait{Waiter: w, lock: l.Name})
			}
		}
	}
	return waits
}

func (n naiveSearch) pinned(lock string, h *Holder) bool {
	holder, named := processOf(h)
	stuck := func(w *wait) bool { return n.stuck[idOf(w.Waiter)] }
	stuckElsewhere := func(w *wait) bool { return stuck(w) && !w.competesFor(lock) }
	ofProcess := n.during(h, func(w *Waiter) bool { p, _ := processOf(w); return p == holder })
	nested := n.during(h, func(w *Waiter) bool { _, l := processOf(w); return slices.Contains(l.Under, h.Session) })
	if n.rule == 0 && !named.Command {
		return false
	}
	if n.rule <= 1 {
		own := n.during(h, func(w *Waiter) bool { return w.Session == h.Session })
		if own == nil {
			own = ofProcess
		}
		all := own != nil && !slices.ContainsFunc(own, func(w *wait) bool { return !stuckElsewhere(w) })
		return all || slices.ContainsFunc(nested, stuckElsewhere)
	}
	strangers := n.during(h, func(w *Waiter) bool {
		_, l := processOf(w)
		if named.PID == "" {
			return l.PID == ""
		}
		return named.Command && l.PID != "" && !l.Command && l.Host == named.Host
	})
	return slices.ContainsFunc(slices.Concat(ofProcess, nested), stuck) || n.rule == 3 && slices.ContainsFunc(strangers, stuckElsewhere)
}

func (n naiveSearch) blocked(l *Lock, i int) bool {
	if l.Pool != nil {
		return n.blockedByClaims(l, i)
	}
	w, taken := l.Waiters[i], uint64(0)
	for j, other := range l.Waiters {
		ahead := j != i && w.Replaces == 0 && (j < i || other.Replaces != 0)
		if ahead && n.stuck[idOf(other)] {
			return true
		}
	}
	for _, h := range l.Holders {
		if h.Token == w.Replaces || n.horizon.includes(h.HoldDeadline) || !n.pinned(l.Name, h) {
			continue
		}
		taken += h.Weight
		exclusive := h.Mode == Exclusive || w.Mode == Exclusive
		if exclusive || w.Weight > 0 && taken+w.Weight > l.Permits {
			return true
		}
	}
	return false
}

func (n naiveSearch) run() map[waitID]bool {
	for {
		still := map[waitID]bool{}
		for _, l := range n.locks {
			for i, w := range l.Waiters {
				if n.stuck[idOf(w)] && !n.horizon.includes(w.WaitDeadline) && n.blocked(l, i) {
					still[idOf(w)] = true
				}
			}
		}
		if len(still) == len(n.stuck) {
			return still
		}
		n.stuck = still
	}
}

func drawLocks(t *rapid.T) (locks []*Lock) {
	labels := []string{1: "p a pid 1", "p a pid 1", "q a pid 1", "sh a/4", "job (under session 4) a/5", "job (under session 4) a/6", "x", "y"}
	session, time := rapid.Uint64Range(1, uint64(len(labels)-1)), rapid.Uint64Range(0, 3)
	rarely := func(what string) bool { return rapid.IntRange(0, 7).Draw(t, what) == 7 }
	deadline := rapid.SampledFrom([]uint64{1, 2 * uint64(nearDeadline)})
	number := uint64(0)
	for i := range rapid.IntRange(1, 5).Draw(t, "locks") {
		l := &Lock{Name: fmt.Sprint(i), Permits: rapid.SampledFrom([]uint64{0, 0, 3}).Draw(t, "permits")}
		mode, holders := Exclusive, 1
		if l.Permits > 0 || rarely("shared") {
			mode, holders = Shared, rapid.IntRange(0, 3).Draw(t, "holders")
		}
		for range holders {
			number++
			h := &Holder{Session: session.Draw(t, "holder"), Token: number, Mode: mode, Weight: min(l.Permits, 1)}
			h.Label, h.Granted = labels[h.Session], time.Draw(t, "granted")/2
			if rarely("limit") {
				h.HoldDeadline = deadline.Draw(t, "deadline")
			}
			l.Holders = append(l.Holders, h)
		}
		for range rapid.IntRange(1, 3).Draw(t, "waiters") {
			number++
			w := &Waiter{Session: session.Draw(t, "waiter"), Sequence: number, Since: time.Draw(t, "since")}
			if !rarely("exclusive") {
				w.Mode, w.Weight = mode, min(l.Permits, 2)
			}
			if rarely("timeout") {
				w.WaitDeadline = deadline.Draw(t, "deadline")
			}
			w.Label = labels[w.Session]
			l.Waiters = append(l.Waiters, w)
		}
		if mode == Shared && holders > 0 && rarely("upgrade") {
			h := l.Holders[0]
			number++
			l.Waiters = append(l.Waiters, &Waiter{Session: h.Session, Label: h.Label, Sequence: number, Since: 2, Replaces: h.Token})
		}
		if i > 0 && rarely("several locks") {
			w := locks[i-1].Waiters[0]
			l.Waiters = append(l.Waiters, w)
		}
		if l.Permits > 0 && rapid.Bool().Draw(t, "named") {
			nameSlots(t, l)
		}
		locks = append(locks, l)
	}
	return locks
}

func TestSearchFindsTheStuckWaits(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		for range 3 {
			g := NewGraph(drawLocks(t))
			if rapid.Bool().Draw(t, "distant deadlines") {
				g.IncludeDistantDeadlines(0)
			}
			for i, rule := range pinRules {
				s, got := g.search(rule.pin, g.horizon), map[waitID]bool{}
				for _, a := range s.acquires {
					if a.stuck {
						got[idOf(a.waits[0].Waiter)] = true
					}
				}
				if want := (naiveSearch{g.locks, i, g.lasting, g.horizon}).run(); !maps.Equal(got, want) {
					t.Fatalf("rule %d: %v are stuck, want %v", i, got, want)
				}
				for _, b := range s.cycle() {
					if !b.wait.acquire.stuck || !b.until.stuck {
						t.Fatalf("rule %d: the cycle has a wait that is not stuck: %v", i, b.describe())
					}
				}
			}
		}
	})
}

// Distant deadlines add only doubtful cycles, and the first pass of Report hides none.
func TestDistantDeadlinesChangeNoVerdict(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		for range 5 {
			g := NewGraph(drawLocks(t))
			endless := g.bestCycle(never)
			g.IncludeDistantDeadlines(0)
			got := g.Report()
			if got.certain() != endless.certain() {
				t.Fatalf("got %+v, but without deadlines %+v", got, endless)
			}
			exists := endless.Cycle != nil || g.bestCycle(g.horizon).Cycle != nil
			if exists != (got.Cycle != nil) {
				t.Fatalf("got %+v, but a cycle exists: %v", got, exists)
			}
		}
	})
}

// Each worker holds one lock and waits for the next one's. A search that passes over all locks for
// each freed wait allocates four times as much for twice the workers.
func TestSearchOfAChainIsLinear(t *testing.T) {
	for _, label := range []string{"worker host-N pid 7", "worker host pid 7", "custom-N"} {
		allocations := func(workers int) float64 {
			var locks []*Lock
			for i := range uint64(workers) {
				name := func(session uint64) string { return strings.Replace(label, "N", fmt.Sprint(session), 1) }
				locks = append(locks, &Lock{
					Name:    fmt.Sprint(i),
					Holders: []*Holder{{Session: i + 1, Label: name(i + 1), Granted: i}},
					Waiters: []*Waiter{{Session: i + 2, Label: name(i + 2), Since: i + 1}},
				})
			}
			return testing.AllocsPerRun(1, func() { NewGraph(locks).Report() })
		}
		if few, many := allocations(500), allocations(1000); many > 2.5*few {
			t.Errorf("%q: %v allocations for 500 workers, and %v for 1,000", label, few, many)
		}
	}
}
