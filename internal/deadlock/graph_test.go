package deadlock

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// Each case lists locks: their permits, holders and waiters. A party is a session with these marks: s
// is shared, ! has a limit or a timeout, * is revoked, + is a part of one acquire, ^ was granted after
// all waits began, and a number after : is a weight. A wanted cycle starts with ? if it is in doubt.
// Each ~ puts a deadline one minute further away, and k marks a kept hold.
func TestWaitGraph(t *testing.T) {
	labels := map[uint64]string{
		11: "p.py a pid 1", 12: "p.py a pid 1", 13: "p.py a pid 1",
		21: "q.py b pid 1", 22: "q.py b pid 1", 23: "q.py b pid 1",
		19: "other.py a pid 1", // in another container
		29: "q.py b pid 1",     // of another principal
		31: "sh a/31", 32: "job (under session 31) a/32", 33: "job (under session 31) a/33",
		41: "sh b/41", 42: "job (under session 41) b/42", 43: "job (under session 41, 42) b/43",
	}
	principals := map[uint64]string{29: "other"}
	for _, c := range []struct {
		what, locks, want string
	}{
		{"nobody waits", "0 1 -; 0 2 -", ""},
		{"a queue", "0 1 2,3", ""},
		{"a circle", "0 1 2; 0 2 1", "1 2"},
		{"a circle of three", "0 1 3; 0 2 1; 0 3 2", "1 2 3"},
		{"one who waits for a circle", "0 1 2,4; 0 2 1", "1 2"},
		{"a wait that times out", "0 1 2!; 0 2 1", ""},
		{"a hold with a limit", "0 1! 2; 0 2 1", ""},
		{"a revoked hold", "0 1* 2; 0 2 1", ""},
		{"shared holders, one of whom waits", "0 1s,3s 2; 0 2 1", "1 2"},
		{"a place in a queue", "0 1 2,3; 0 3 1", "1 3"},
		{"behind one who waits for ever", "0 9s 5,1; 0 1 9; 0 2 5", "1 9"},
		{"permits that others will give back", "2 1s:1,31s:1 2s:1; 0 2 1", ""},
		{"permits that nobody gives back", "2 1s:1,3s:1 2s:1; 0 2 1,3", "1 2"},
		{"several at once, behind one who waits for them", "0 1 2+; 0 - 2+,1", "1 2"},
		{"several at once, of which one comes free", "0 31 2+; 0 - 2+,3", ""},
		{"another goroutine of the session goes on", "0 1 2; 0 2 1; 0 8 1", "? 1 2"},
		{"goroutines that take turns", "0 1 1,2,1", ""},
		{"a writer behind a reader of its session", "0 1s 1", ""},
		{"several at once, behind the session's own hold", "0 1 1+; 0 - 1+", ""},
		{"a circle, and a goroutine that waits for its turn", "0 1 2,1; 0 2 1", "1 2"},

		{"processes that hold in one session and wait in another", "0 11 22; 0 21 12", "12 22"},
		{"two sessions of one process, and a third that waits for them", "0 11 12,13; 0 12 11", "11 12"},
		{"the same label with another principal", "0 11 29; 0 21 12", ""},
		{"containers with one host name and process ID", "0 11 21; 0 22 19", ""},
		{"processes in a queue", "0 11 21,31; 0 41 22", ""},
		{"a leader, and a candidate whose worker has a lock", "0 11 21; 0 22^ 12", ""},
		{"threads that take turns", "0 11 12,21,13", "? 13"},
		{"threads that take turns with permits", "2 11s:1,21s:1 11s:1,21s:1", "? 11"},
		{"two busy servers", "0 11 21,12; 0 21 11,22", "? 11 21"},
		{"nested commands", "0 31 42; 0 41 32", "32 42"},
		{"commands nested twice", "0 31 43; 0 41 32", "32 43"},
		{"a nested command and a library", "0 31 21; 0 21 32", "21 32"},
		{"nested commands that take turns", "0 31 41; 0 32 33", ""},
		{"custom labels", "0 1 4; 0 3 2", "? 2 4"},
		{"libraries that may run under commands", "0 31 21; 0 41 11", "? 11 21"},

		{"a timeout in a minute", "0 31 42~; 0 41 32", ""},
		{"a distant timeout", "0 31 42~~; 0 41 32", "? 32 42 2m0s"},
		{"a distant limit before a timeout", "0 31 42~~~; 0 41~~ 32", "? 32 42 2m0s"},
		{"a near limit and a distant timeout", "0 31~ 42~~; 0 41 32", ""},
		{"a bystander's deadline", "0 31 21~~,42~~~; 0 41 32", "? 32 42 3m0s"},
		{"a deadlock with a bystander's deadline", "0 31 21~~,42; 0 41 32", "32 42"},
		{"a kept hold", "0 31k~~ 42; 0 41 32", ""},
		{"the limit of another permit", "2 1s:1,3s~~:1 2s:1; 0 2 1,3", "? 1 2 2m0s"},
		{"the timeout of another permit's holder", "2 1s:1,3s:1 2s:1; 0 2 1,3~~", "? 1 2"},
		{"libraries under commands with limits", "0 31~~ 21; 0 41 11", "? 11 21 2m0s"},
		{"busy servers beside nested commands", "0 11 21,12; 0 21 11,22; 0 31 42; 0 41 32", "32 42"},
		{"the same with a limit", "0 11 21,12; 0 21 11,22; 0 31~~ 42; 0 41 32", "? 32 42 2m0s"},
		{"libraries and commands, both with limits", "0 11~~ 22; 0 21 12; 0 31~~~ 42; 0 41 32", "? 32 42 3m0s"},
		{"a deadlock beside a cycle that ends", "0 31~~ 42; 0 41 32; 0 11 22; 0 21 12", "12 22"},
	} {
		var locks []*dlmv1.LockInfo
		for i, line := range strings.Split(c.locks, "; ") {
			f := strings.Fields(line)
			l := &dlmv1.LockInfo{Lock: fmt.Sprint("lock", i)}
			fmt.Sscan(f[0], &l.Permits)
			for _, p := range strings.Split(f[1], ",") {
				h := &dlmv1.Holder{Revoked: strings.Contains(p, "*"), Granted: uint64(strings.Count(p, "^"))}
				h.Session, h.Mode, h.Weight, h.HoldDeadline = parseParty(p)
				h.Kept = strings.Contains(p, "k")
				h.Label, h.Who = labels[h.Session], principals[h.Session]
				if h.Session != 0 {
					l.Holders = append(l.Holders, h)
				}
			}
			for j, p := range strings.Split(f[2], ",") {
				w := &dlmv1.Waiter{Sequence: uint64(10*i + j + 1)}
				if strings.Contains(p, "+") {
					w.Sequence, w.Together = 99, 2
				}
				w.Session, w.Mode, w.Weight, w.WaitDeadline = parseParty(p)
				w.Label, w.Who = labels[w.Session], principals[w.Session]
				if w.Session != 0 {
					l.Waiters = append(l.Waiters, w)
				}
			}
			locks = append(locks, l)
		}
		g := graphOf(locks)
		g.IncludeDistantDeadlines(0)
		report := g.Report()
		var got []string
		for _, s := range report.Cycle {
			got = append(got, fmt.Sprint(s.Session))
		}
		slices.Sort(got)
		if report.Doubt != "" {
			got = slices.Insert(got, 0, "?")
		}
		if report.EndsIn != 0 {
			got = append(got, report.EndsIn.String())
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %q, want %q", c.what, got, c.want)
		}
	}
}

func parseParty(text string) (session uint64, mode dlmv1.Mode, weight, deadline uint64) {
	who, w, _ := strings.Cut(text, ":")
	fmt.Sscan(w, &weight)
	fmt.Sscan(strings.TrimRight(who, "s!*+^~k"), &session)
	if strings.Contains(who, "s") {
		mode = dlmv1.Mode_MODE_SHARED
	}
	deadline = uint64(strings.Count(who, "~")) * uint64(time.Minute)
	if strings.Contains(who, "!") {
		deadline = 1
	}
	return session, mode, weight, deadline
}

func graphOf(listed []*dlmv1.LockInfo) *Graph {
	var locks []*Lock
	for _, l := range listed {
		locks = append(locks, LockOf(l))
	}
	return NewGraph(locks)
}

func TestCycleIsAsOldAsItsYoungestWait(t *testing.T) {
	const closed = 500
	for age, want := range map[uint64]int{0: 0, uint64(MinAge) - 1: 0, uint64(MinAge): 2} {
		g := graphOf([]*dlmv1.LockInfo{
			{Lock: "a", Holders: []*dlmv1.Holder{{Session: 1}}, Waiters: []*dlmv1.Waiter{{Session: 2}}},
			{Lock: "b", Holders: []*dlmv1.Holder{{Session: 2}}, Waiters: []*dlmv1.Waiter{{Session: 1, Since: closed}}},
		})
		g.IgnoreYoungWaits(closed + age)
		if got := g.Report().Cycle; len(got) != want {
			t.Errorf("after %d ns: got %v, want %d waits", age, got, want)
		}
	}
}
