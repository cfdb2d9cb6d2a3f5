package core

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
)

// browseWorld is a drawn lock table with drawn permissions for a team and a workload. Its model
// uses only the unfiltered reads, and asks GetRights about each name.
type browseWorld struct {
	*testing.T
	*rand.Rand
	c         *Core
	sessions  []uint64
	sequences map[uint64]uint64
}

func (w *browseWorld) apply(session uint64, r *dlmv1.Request) []*dlmv1.Answer {
	if session != 0 {
		w.sequences[session]++
		r.Session, r.Instance, r.Sequence = session, 1, w.sequences[session]
	}
	index := w.c.Index() + 1
	batch := &dlmv1.Batch{Version: NewestVersion, Stamp: index, Requests: []*dlmv1.Request{r}, Callers: []string{"root"}}
	return w.c.Replay(index, batch).Answers
}

func (w *browseWorld) open() uint64 {
	op := &dlmv1.Open{Key: fmt.Appendf(nil, "%016d", w.c.Index()), Label: fmt.Sprint("job ", w.c.Index())}
	return w.apply(0, &dlmv1.Request{Op: &dlmv1.Request_Open{Open: op}})[0].Session
}

func (w *browseWorld) acquire(session uint64, op *dlmv1.Acquire) []*dlmv1.Answer {
	return w.apply(session, &dlmv1.Request{Op: &dlmv1.Request_Acquire{Acquire: op}})
}

// name draws from few letters, so that names are often prefixes of each other.
func (w *browseWorld) name(least int) (name string) {
	for range least + w.IntN(3) {
		name += []string{"a", "b", "\U0010ffff"}[w.IntN(3)]
	}
	return name
}

func newBrowseWorld(t *testing.T, seed uint64) *browseWorld {
	c, err := New(Config{})
	if err != nil {
		t.Fatal(err)
	}
	w := &browseWorld{T: t, Rand: rand.New(rand.NewPCG(seed, 0)), c: c, sequences: map[uint64]uint64{}}
	for range 8 {
		w.sessions = append(w.sessions, w.open())
	}
	for step := range 120 {
		w.step()
		if step == 30 && seed%10 == 0 {
			w.crowd("c", maxRecent) // the earlier locks move into the sorted index
		}
	}
	text := "root operate\nroot acquire *\n@role = team\nteam read unused\n@oidc:k8s:ci:job read unused\n"
	for range w.IntN(12) {
		who := []string{"team", "@role", "*", "other", "@oidc:k8s:ci:*", "@oidc:k8s:ci:job"}[w.IntN(6)]
		verb := []string{"read", "acquire", "share", "append", "revoke", "pools"}[w.IntN(6)]
		text += fmt.Sprintf("%s %s %s %s*\n", who, verb, w.name(1), w.name(1))
	}
	set := &dlmv1.Request_SetRights{SetRights: &dlmv1.SetRights{Rights: &dlmv1.Rights{Text: text}}}
	if a := w.apply(w.open(), &dlmv1.Request{Op: set})[0]; a.Reason != dlmv1.Reason_REASON_OK {
		t.Fatal(a)
	}
	if seed%3 == 0 {
		w.c, err = Restore(c.Snapshot())
	}
	if err := cmp.Or(err, c.Check()); err != nil {
		t.Fatal(err)
	}
	return w
}

func (w *browseWorld) step() {
	s, name := w.sessions[w.IntN(len(w.sessions))], w.name(1)
	switch w.IntN(10) {
	case 0:
		w.apply(s, &dlmv1.Request{Op: &dlmv1.Request_ChangePool{ChangePool: setSize(name, w.Uint64N(3))}})
	case 1:
		w.apply(s, &dlmv1.Request{Op: &dlmv1.Request_Revoke{Revoke: &dlmv1.Revoke{Lock: name, Now: w.IntN(2) == 0}}})
	case 2:
		for _, a := range w.acquire(s, &dlmv1.Acquire{Lock: name}) {
			keep := &dlmv1.Release{Lock: name, Token: a.Token, Ending: &dlmv1.Ending{KeepNanos: uint64(time.Minute)}}
			w.apply(s, &dlmv1.Request{Op: &dlmv1.Request_Release{Release: keep}})
		}
	case 3, 4:
		w.acquire(s, &dlmv1.Acquire{Lock: name, Mode: dlmv1.Mode_MODE_SHARED, Permits: 2, Weight: 1})
	case 5:
		for _, a := range w.acquire(s, &dlmv1.Acquire{Lock: name, Mode: dlmv1.Mode_MODE_SHARED}) {
			w.acquire(w.open(), &dlmv1.Acquire{Lock: name, Mode: dlmv1.Mode_MODE_SHARED})
			w.acquire(w.open(), &dlmv1.Acquire{Lock: name})
			w.acquire(s, &dlmv1.Acquire{Lock: name, Replaces: a.Token})
		}
	default:
		w.acquire(s, &dlmv1.Acquire{Lock: name})
	}
}

// crowd adds n contended locks with the prefix.
func (w *browseWorld) crowd(prefix string, n int) {
	var holder, waiter uint64
	for i := range n {
		if i%32 == 0 {
			holder, waiter = w.open(), w.open()
		}
		w.acquire(holder, &dlmv1.Acquire{Lock: fmt.Sprint(prefix, i)})
		w.acquire(waiter, &dlmv1.Acquire{Lock: fmt.Sprint(prefix, i)})
	}
}

func (w *browseWorld) may(who, verb, name string) bool {
	return w.c.DeniedRead(who, &dlmv1.Read{Op: &dlmv1.Read_GetRights{GetRights: &dlmv1.GetRights{Verb: verb, Name: name}}}).Allowed
}

func browseRead(op *dlmv1.Browse) *dlmv1.Read { return &dlmv1.Read{Op: &dlmv1.Read_Browse{Browse: op}} }

// drawViews returns a request for each view.
func (w *browseWorld) drawViews() []*dlmv1.Browse {
	prefix, after, limit := "", "", 1+w.Uint64N(6)
	if w.IntN(2) == 0 {
		prefix, after = w.name(0), w.name(0)
	}
	session := w.sessions[w.IntN(len(w.sessions))]
	return []*dlmv1.Browse{
		{View: &dlmv1.Browse_Locks{Locks: &dlmv1.ListLocks{Prefix: prefix, After: after, Limit: limit}}, Parties: w.Uint64N(3)},
		{View: &dlmv1.Browse_Sessions{Sessions: &dlmv1.ListSessions{After: session - 1, Limit: limit}}},
		{View: &dlmv1.Browse_History{History: &dlmv1.ListHistory{Prefix: prefix, After: w.Uint64N(20), Limit: limit}}},
		{View: &dlmv1.Browse_Session{Session: session}},
		{View: &dlmv1.Browse_Overview{Overview: &dlmv1.Browse_Ranking{Prefix: prefix, Limit: limit}}},
	}
}

// browseModel is everything that one principal may read.
type browseModel struct {
	locks    []*dlmv1.LockInfo
	pools    []*dlmv1.PoolInfo
	history  []*dlmv1.EndedHold
	sessions []*dlmv1.SessionInfo
}

func only[T any](all []T, keep func(T) bool) []T {
	return slices.DeleteFunc(slices.Clone(all), func(x T) bool { return !keep(x) })
}

func firstPage[T any](all []T, n uint64) (page []T, more bool) {
	return all[:min(len(all), int(n))], len(all) > int(n)
}

func (w *browseWorld) model(who string) (m browseModel) {
	for after, more := "", true; more; {
		a := w.c.Read(&dlmv1.Read{Op: &dlmv1.Read_ListLocks{ListLocks: &dlmv1.ListLocks{After: after, Limit: 1000}}})
		m.locks = append(m.locks, only(a.Locks, func(l *dlmv1.LockInfo) bool { return w.may(who, "read", l.Lock) })...)
		after, more = a.Locks[len(a.Locks)-1].Lock, a.More
	}
	m.pools = only(w.c.Pools(), func(p *dlmv1.PoolInfo) bool { return w.may(who, "read", p.Pool) })
	history := w.c.Read(&dlmv1.Read{Op: &dlmv1.Read_ListHistory{ListHistory: &dlmv1.ListHistory{Limit: 1000}}}).History
	m.history = only(history, func(e *dlmv1.EndedHold) bool { return w.may(who, "read", e.Lock) })
	m.sessions = w.c.Read(&dlmv1.Read{Op: &dlmv1.Read_ListSessions{ListSessions: &dlmv1.ListSessions{Limit: 1000}}}).Sessions
	if who == "root" {
		return m
	}
	for i, s := range m.sessions {
		m.sessions[i] = &dlmv1.SessionInfo{Session: s.Session, Label: s.Label, Who: s.Who}
		for _, u := range m.uses(s.Session) {
			if u.Waiter != nil {
				m.sessions[i].Waits++
			} else if !u.Holder.Kept {
				m.sessions[i].Holds++
			}
		}
	}
	m.sessions = only(m.sessions, func(s *dlmv1.SessionInfo) bool { return s.Holds+s.Waits > 0 })
	return m
}

func upgradeFirst(l *dlmv1.LockInfo) []*dlmv1.Waiter {
	return slices.SortedStableFunc(slices.Values(l.Waiters), func(a, b *dlmv1.Waiter) int { return cmp.Compare(b.Replaces, a.Replaces) })
}

func (m browseModel) uses(session uint64) (uses []*dlmv1.SessionLock) {
	for _, l := range m.locks {
		for _, h := range l.Holders {
			if h.Session == session {
				uses = append(uses, &dlmv1.SessionLock{Lock: l, Holder: h})
			}
		}
		for i, x := range upgradeFirst(l) {
			if x.Session == session {
				uses = append(uses, &dlmv1.SessionLock{Lock: l, Waiter: x, Position: uint64(i + 1)})
			}
		}
	}
	return uses
}

func (m browseModel) under(prefix string) browseModel {
	m.locks = only(m.locks, func(l *dlmv1.LockInfo) bool { return strings.HasPrefix(l.Lock, prefix) })
	m.pools = only(m.pools, func(p *dlmv1.PoolInfo) bool { return strings.HasPrefix(p.Pool, prefix) })
	m.history = only(m.history, func(e *dlmv1.EndedHold) bool { return strings.HasPrefix(e.Lock, prefix) })
	return m
}

func (m browseModel) answer(op *dlmv1.Browse) *dlmv1.ReadAnswer {
	a := &dlmv1.ReadAnswer{Browse: &dlmv1.BrowseAnswer{}}
	switch v := op.View.(type) {
	case *dlmv1.Browse_Locks:
		later := only(m.under(v.Locks.Prefix).locks, func(l *dlmv1.LockInfo) bool { return l.Lock > v.Locks.After })
		a.Locks, a.More = firstPage(later, v.Locks.Limit)
	case *dlmv1.Browse_Sessions:
		later := only(m.sessions, func(s *dlmv1.SessionInfo) bool { return s.Session > v.Sessions.After })
		a.Sessions, a.More = firstPage(later, v.Sessions.Limit)
	case *dlmv1.Browse_History:
		older := func(e *dlmv1.EndedHold) bool { return v.History.After == 0 || e.Number < v.History.After }
		a.History, a.More = firstPage(only(m.under(v.History.Prefix).history, older), v.History.Limit)
	case *dlmv1.Browse_Session:
		a.Sessions = only(m.sessions, func(s *dlmv1.SessionInfo) bool { return s.Session == v.Session })
		a.Browse.SessionLocks = m.uses(v.Session)
	case *dlmv1.Browse_Overview:
		m.under(v.Overview.Prefix).overview(a, v.Overview.Limit)
	}
	for i, l := range a.Locks {
		if op.Parties > 0 {
			brief := proto.CloneOf(l)
			brief.Holders, _ = firstPage(l.Holders, op.Parties)
			brief.Waiters, _ = firstPage(upgradeFirst(l), op.Parties)
			brief.UnlistedHolders = uint64(len(l.Holders) - len(brief.Holders))
			brief.UnlistedWaiters = uint64(len(l.Waiters) - len(brief.Waiters))
			a.Locks[i] = brief
		}
	}
	return a
}

func (m browseModel) overview(a *dlmv1.ReadAnswer, n uint64) {
	contended := only(m.locks, func(l *dlmv1.LockInfo) bool { return len(l.Waiters) > 0 })
	slices.SortFunc(contended, func(a, b *dlmv1.LockInfo) int { return cmp.Compare(a.Waiters[0].Since, b.Waiters[0].Since) })
	full := only(m.pools, func(p *dlmv1.PoolInfo) bool {
		held := only(dlmv1.SlotNumbers(p.Held), func(slot uint64) bool { return slot < p.Size })
		return p.Exclusive || len(held) == int(p.Size)
	})
	a.Locks, _ = firstPage(contended, n)
	a.Pools, _ = firstPage(full, n)
	a.History, _ = firstPage(only(m.history, func(e *dlmv1.EndedHold) bool { return e.End == dlmv1.EndedHold_END_REVOKED }), n)
	a.Browse.Locks, a.Browse.ContendedLocks = uint64(len(m.locks)), uint64(len(contended))
	a.Browse.Pools, a.Browse.FullPools = uint64(len(m.pools)), uint64(len(full))
	for _, l := range contended {
		a.Browse.Waiters += uint64(len(l.Waiters))
	}
}

// checkPermitted compares an overview's patterns with GetRights, and then removes them.
func (w *browseWorld) checkPermitted(who string, b *dlmv1.BrowseAnswer) {
	name := w.name(1)
	matches := func(p string) bool {
		return p == name || strings.HasSuffix(p, "*") && strings.HasPrefix(name, p[:len(p)-1])
	}
	for verb, patterns := range map[string][]string{"read": b.MayRead, "revoke": b.MayRevoke, "pools": b.MayChangePools} {
		if want := w.may(who, verb, name); slices.ContainsFunc(patterns, matches) != want {
			w.Fatalf("%s may %s %q: %t, but the patterns are %q", who, verb, name, want, patterns)
		}
	}
	b.MayRead, b.MayRevoke, b.MayChangePools = nil, nil, nil
}

func (w *browseWorld) expect(op *dlmv1.Browse, got, want *dlmv1.ReadAnswer) {
	w.Helper()
	for _, a := range []*dlmv1.ReadAnswer{got, want} {
		a.Index, a.Stamp = 0, 0
		slices.SortFunc(a.GetBrowse().GetSessionLocks(), func(a, b *dlmv1.SessionLock) int {
			return cmp.Or(cmp.Compare(a.Holder.GetToken(), b.Holder.GetToken()), cmp.Compare(a.Waiter.GetPlace(), b.Waiter.GetPlace()))
		})
	}
	if !proto.Equal(got, want) {
		w.Fatalf("%v with the permissions\n%s\ngot  %v\nwant %v", op, w.c.Rights().Text, got, want)
	}
}

func TestBrowseAgainstModel(t *testing.T) {
	for seed := range uint64(100) {
		w := newBrowseWorld(t, seed)
		for _, who := range []string{"team", "root", anyTokenOf("@oidc:k8s:ci:job")} {
			m := w.model(who)
			for range 10 {
				for _, op := range w.drawViews() {
					got := w.c.DeniedRead(who, browseRead(op))
					if op.GetOverview() != nil {
						w.checkPermitted(who, got.Browse)
					}
					w.expect(op, got, m.answer(op))
				}
			}
		}
		if a := w.c.DeniedRead("", browseRead(w.drawViews()[0])); a.Reason != dlmv1.Reason_REASON_DENIED {
			t.Fatalf("an unauthenticated caller gets %v", a)
		}
	}
}

// Unreadable locks change no answer, even one that its budget cuts short, and add only bounded work.
func TestBrowseIgnoresUnreadable(t *testing.T) {
	const budget = 5
	partial := 0
	for seed := range uint64(20) {
		w := newBrowseWorld(t, seed)
		views := slices.Concat(w.drawViews(), w.drawViews())
		var before []*dlmv1.ReadAnswer
		for _, op := range views {
			before = append(before, w.c.browseWithin(budget, "team", browseRead(op)))
		}
		w.crowd("0", 2*maxRecent)
		for _, s := range w.sessions {
			w.acquire(s, &dlmv1.Acquire{Lock: "00"})
			w.acquire(s, &dlmv1.Acquire{Lock: fmt.Sprint("1", s)})
		}
		for i, op := range views {
			scanned := w.c.Scanned()
			got := w.c.browseWithin(budget, "team", browseRead(op))
			if n := w.c.Scanned() - scanned; n > maxRecent+200 {
				t.Fatalf("seed %d: %v visits %d records", seed, op, n)
			}
			if got.Browse.Partial {
				partial++
			}
			w.expect(op, withoutLeases(got), withoutLeases(before[i]))
		}
	}
	if partial == 0 {
		t.Error("no answer was cut short by its budget")
	}
}

// withoutLeases removes the sessions' deadlines, which every request extends.
func withoutLeases(a *dlmv1.ReadAnswer) *dlmv1.ReadAnswer {
	var holders []*dlmv1.Holder
	for _, l := range a.Locks {
		holders = append(holders, l.Holders...)
	}
	for _, u := range a.Browse.SessionLocks {
		holders = append(append(holders, u.Holder), u.Lock.Holders...)
	}
	for _, h := range holders {
		if h != nil {
			h.SessionDeadline = 0
		}
	}
	return a
}
