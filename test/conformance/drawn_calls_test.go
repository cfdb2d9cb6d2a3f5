package conformance

import (
	"math/rand/v2"
	"slices"
	"time"

	"dlm/test/conformance/protocol"
	"dlm/test/conformance/proxy"
)

var groupLocks = []string{"group/a", "group/b", "group/c", "group/d"}

// drawnCalls plays a client that competes for groups of locks, and meanwhile works on files under a
// lock of its own. It shares no draw, proxy or lock with the seed's other clients. So they get the
// same faults with a library that lacks these calls.
func (p *process) drawnCalls(seed uint64) {
	r, name := p.run, p.library.name+"/calls"
	a := p.actor("calls", r.lease(shortLease))
	own := a.acquire(request{Lock: name})
	faults := append(p.library.faults(), proxy.Refuse)
	a.inject(proxy.Drawn(seed, name, faults, 6, shortLease/2))
	together(r, []func(){
		func() { a.drawnGroup(proxy.Source(seed, name, 0)) },
		func() { a.drawnGroup(proxy.Source(seed, name, 1)) },
		func() { own.drawnFiles(proxy.Source(seed, name, "files")) },
		func() { own.drawnQuestions() },
	}, func(script func()) { script() })
	a.proxy.SetRule(nil)
	for _, lock := range groupLocks {
		r.until(noOrphans, func() string {
			holders, waiters := r.labels(lock)
			return unless(!slices.Contains(slices.Concat(holders, waiters), a.name), "%s has left %q behind", a.name, lock)
		})
	}
	own.send("release").expect("", protocol.Lost)
}

// releasesAfterWrites reports whether a library orders a release after its hold's pending appends.
func (s *suite) releasesAfterWrites(l *library) bool {
	return l.has(ordersWrites) && s.hasCalls(l)
}

// drawnLastWrites plays a job that does not wait for its appends. Like drawnCalls, it shares nothing.
func (p *process) drawnLastWrites(seed uint64) {
	r, name := p.run, p.library.name+"/last-writes"
	a, source := p.actor("last-writes", r.lease(shortLease)), proxy.Source(seed, name, "job")
	h := a.acquire(request{Lock: name, Background: source.IntN(2) == 0 && r.releasesInBackground(p.library)})
	a.inject(proxy.Drawn(seed, name, p.library.faults(), 3, shortLease/2))
	h.releaseBehindAppends(1 + source.IntN(8))
	a.proxy.SetRule(nil)
	r.until(noOrphans, func() string {
		holders, _ := r.labels(name)
		return unless(len(holders) == 0, "%s has left %q behind", a.name, name)
	})
}

func (a *actor) drawnGroup(source *rand.Rand) {
	locks := slices.Clone(groupLocks)
	source.Shuffle(len(locks), func(i, j int) { locks[i], locks[j] = locks[j], locks[i] })
	asked := group(locks[:2+source.IntN(2)]...)
	asked.Shared = source.IntN(2) == 0
	asked.Wait = []*float64{nil, nil, new(1.0), try}[source.IntN(4)]
	pause := time.Duration(source.Int64N(int64(100 * time.Millisecond)))
	h := a.ask(asked).outcome("", protocol.Busy, protocol.Lost, protocol.Unavailable)
	if h == nil {
		return
	}
	a.run.sleep(pause)
	h.held()
	h.send("release").expect("", protocol.Lost)
}

// drawnFiles stops at a loss, after which an append may still take effect.
func (h *hold) drawnFiles(source *rand.Rand) {
	h.beginAppends(2+source.IntN(12), 0)("", protocol.Lost)
	if !h.appended {
		return
	}
	h.requireLog()
	scratch := h.lock + "/scratch"
	if h.onFile("append", scratch, "x").expect("", protocol.Lost).Error != "" {
		return
	}
	if h.onFile("delete", scratch, "").expect("", protocol.Lost).Error == "" { // a repeat must not miss the file
		h.actor.requireFiles(h.lock, h.lock+".log")
	}
}

// drawnQuestions asks the cluster about a hold. It must confirm one that its holder still has afterwards.
func (h *hold) drawnQuestions() {
	a := h.actor
	h.extend(forever).expect("", protocol.Lost)
	current := a.check(h.lock, h.grant.token).ok().Held
	listed := slices.Equal(a.lookUp(h.lock).ok().Holders, []string{a.name})
	a.run.require(current && listed || !h.held(), result, "%s holds %q, but current is %v and listed %v", a.name, h.lock, current, listed)
}
