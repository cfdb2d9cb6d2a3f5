package sim

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client/engine"
	"dlm/core"
	"dlm/netsim"
	"dlm/sim/internal/check"
	"dlm/sim/plan"
)

// Failure is a broken promise.
type Failure struct {
	// Number of the promise: G1 ... G10, L1 ... L5; "sim" if the simulator itself is at fault.
	Number string
	Text   string
	At     time.Duration
	// Invariant: the lock table's own check of itself found it. It is nearer to the cause than what comes of it later.
	Invariant bool `json:",omitempty"`
}

func (f *Failure) Error() string { return fmt.Sprintf("%s broken at %v: %s", f.Number, f.At, f.Text) }

// World is one run.
type World struct {
	plan    plan.Plan
	sim     *netsim.Sim
	net     *netsim.Network
	passed  map[passed]string // for whom servers have connected to others
	servers []*server
	clients []*client
	naives  []*naive
	raft    *netsim.RNG
	gives   givesBack
	only    []string // see Only
	ignored *Failure

	logCheck  *check.LogChecker
	twins     *check.TwinChecker
	replies   *check.ReplyChecker
	stale     check.StaleRefusals
	version   uint64        // of the newest batch
	written   time.Duration // when a batch took effect last
	upgrade   time.Duration // when a server was started last with another program than before
	leases    *leaseWatch
	terms     check.TermChecker
	group     *check.GroupChecker
	members   *membersChecker
	enrolled  []enrolment   // by server
	removing  []*plan.Fault // why an operator has a server removed
	leading   leaderWatch
	elapsed   timeChecker
	elections electionWatch
	data      uint64 // how often bytes to append were made
	probes    *prober
	acked     check.AckedAppends
	users     *userChecker
	order     *orderChecker
	losses    *lossChecker
	outcomes  *outcomeChecker
	past      *past
	guarded   sessionGuard
	made      map[uint64]making // when each log position was

	geography plan.Geography // in force now

	placement   placementChecker
	progress    progressChecker
	impairments []impairment

	failover bool // a leader is being killed that others replace
	healed   bool
	healedAt uint64 // the first log position after it, 0 as long as servers that join or leave keep clients from what they are promised
	// healedFrom is when it was, or when the server came up last if that is later; outage is when it went down last.
	healedFrom, outage time.Duration
	faultsEnded        time.Duration
	spread             bool // more than one server has the same damage in its lock table
	failure            *Failure
	hash               check.Digest
	scribe             *scribe
	counts             map[string]int
	checks             map[string]int
	sessions           []uint64 // that an actor has opened
	tokens             []uint64 // that an actor was told
	holders            []uint64 // the session of each
}

// New makes the world of a plan. rec may be nil; otherwise it gets what happens.
func New(p plan.Plan, rec *Recorder) *World {
	w := &World{
		plan: p, sim: netsim.NewSim(), raft: netsim.NewRNG(p.Seed, plan.StreamRaft), hash: check.NewDigest(),
		counts: map[string]int{}, checks: map[string]int{}, gives: givesBack{}, made: map[uint64]making{},
	}
	w.passed, w.stale = map[passed]string{}, check.StaleRefusals{}
	w.net = netsim.NewNetwork(w.sim, netsim.Hash(p.Seed, plan.StreamNet), p.Config.Net, w)
	w.net.SetPeerFaults(p.Config.Peers)
	if w.scribe = newScribe(w, rec); w.scribe != nil {
		w.net.Observe = w.scribe.passage
	}
	w.terms.Report = reporter{w}
	w.group = check.NewGroupChecker(reporter{w}, p.Config.Members())
	w.leading = leaderWatch{w: w, servers: p.Config.Members()}
	w.members = newMembersChecker(w)
	w.placement.w, w.progress.w = w, w
	if p.Config.Grows {
		w.group.Majority = w.members.majority
		w.leading.quorum = func(set int) bool { return w.members.quorum(set, w.knownMembers) }
	}
	w.enrolled, w.removing = make([]enrolment, p.Config.Members()), make([]*plan.Fault, p.Config.Members())
	w.probes = newProber(w)
	for i := range p.Config.Members() {
		w.servers = append(w.servers, newServer(w, i))
	}
	w.replies = check.NewReplyChecker(reporter{w})
	w.logCheck = check.NewLogChecker(reporter{w}, w.replies, check.Merged(core.DefaultLimits(), w.founding().Limits), p.Config.RateBound())
	w.logCheck.LastSession = firstToken - 1 // an older cluster may have given those
	w.replies.Log = w.logCheck
	w.leases = newLeaseWatch(w)
	w.guarded.world = w
	w.elapsed.w = w
	w.users = newUserChecker(w)
	w.order = &orderChecker{w: w}
	w.outcomes = &outcomeChecker{w: w, withMinimum: map[uint64]bool{}}
	w.losses = &lossChecker{w: w, delays: map[uint64]bool{}}
	w.past = newPast(w)
	for i := range p.Config.Clients {
		w.clients = append(w.clients, newClient(w, i))
	}
	for i := range p.Config.Naive {
		w.naives = append(w.naives, newNaive(w, p.Config.Clients+i))
	}
	w.elections.w = w
	w.layPaths(p.Config.Geography)
	for i := range p.Actors {
		a := &p.Actors[i]
		if a.Client < len(w.clients) {
			c := w.clients[a.Client]
			c.actors = append(c.actors, &actor{c: c, plan: a})
		}
	}
	return w
}

// Entropy is what crypto/rand.Reader has to be while the world runs.
func (w *World) Entropy() io.Reader { return w.raft }

// Hash covers every event of the run so far.
func (w *World) Hash() uint64 { return uint64(w.hash) }

// Counts are how often what happened, Checks how often which promise was checked.
func (w *World) Counts() map[string]int {
	w.probes.counts(w.counts)
	return w.counts
}

// Checks are how often which promise was checked.
func (w *World) Checks() map[string]int { return w.checks }

// Steps is the number of events; Now how much virtual time has passed.
func (w *World) Steps() uint64 { return w.sim.Steps() }

// Now is the virtual time.
func (w *World) Now() time.Duration { return w.sim.Now() }

// Struck are the messages that the network's faults hit.
func (w *World) Struck() []netsim.Hit { return w.net.Struck() }

// Run runs the plan to its end, or to the first broken promise (a *Failure).
func (w *World) Run() error {
	for _, s := range w.servers {
		defer s.tasks.drop()
		if s.id > 0 && w.plan.Config.Grows {
			continue // it joins later
		}
		if err := s.create(); err != nil {
			return err
		}
		w.sim.At(0, func() { s.start(nil) })
	}
	var err error
	if w.twins, err = check.NewTwinChecker(reporter{w}, w.founding()); err != nil {
		return err
	}
	for _, c := range w.clients {
		w.sim.At(time.Millisecond, c.start)
	}
	for _, n := range w.naives {
		w.sim.At(time.Millisecond, n.tick)
	}
	for i := range w.plan.Faults {
		f := &w.plan.Faults[i]
		w.sim.At(f.At, func() { w.strike(f) })
	}
	w.watchLeader()
	w.watchPlacement()
	w.watchSpace(make([]time.Duration, len(w.servers)))
	w.runUntil(w.plan.Config.Faulty, nil)
	w.heal()
	if w.failure != nil {
		return w.failure
	}
	return nil
}

// runUntil steps until the time has come, or until done says so. That may look at the whole world, so it is asked after some events, and before
// the world stands still for a while.
func (w *World) runUntil(end time.Duration, done func() bool) bool {
	const most, often = 2_000_000, 8
	for n := 0; w.failure == nil; n++ {
		at, ok := w.sim.NextAt()
		last := !ok || at > end
		if done != nil && (last || n%often == 0 || at > w.sim.Now()+time.Second) && done() {
			return true
		}
		if last {
			return false
		}
		if w.sim.Steps() > most {
			w.fail("L1", "more than %d events: the run does not come to rest", most)
			return false
		}
		w.sim.Step()
		w.scribe.look()
		w.leases.Check()
		w.guarded.step()
		w.users.check()
	}
	return false
}

func (w *World) fail(number, format string, args ...any) {
	counts := len(w.only) == 0 || slices.Contains(w.only, number)
	switch {
	case counts && w.failure == nil:
		w.failure = &Failure{Number: number, Text: fmt.Sprintf(format, args...), At: w.sim.Now()}
		w.scribe.violation(w.failure)
	case !counts && w.ignored == nil:
		w.ignored = &Failure{Number: number, Text: fmt.Sprintf(format, args...), At: w.sim.Now()}
	}
}

// Only lets the run continue past violations of all other guarantees. That shows whether the
// checkers of these notice a planted bug, whichever checker would notice it first.
func (w *World) Only(numbers []string) { w.only = numbers }

// Ignored is the first violation that Only has let pass, or nil.
func (w *World) Ignored() *Failure { return w.ignored }

func (w *World) checked(number string) { w.checks[number]++ }
func (w *World) count(what string)     { w.counts[what]++ }

// mark adds to the hash of the run what a Recorder gets an event of its own for.
func (w *World) mark(what string, a, b, c uint64) {
	w.hash.Num(uint64(w.sim.Now()), a, b, c)
	w.hash.Text(what)
}

// note is mark for what has no event of its own.
func (w *World) note(what string, a, b, c uint64) {
	w.mark(what, a, b, c)
	w.logf("%s %d %d %d", what, a, b, c)
}

// logf records something that has no kind of its own and that the hash need not cover.
func (w *World) logf(format string, args ...any) {
	if w.scribe != nil {
		w.scribe.add(Event{Kind: KindNote, Client: -1, Text: fmt.Sprintf(format, args...)})
	}
}

func (w *World) gap() time.Duration {
	if w.healed {
		return min(w.plan.Config.GapMax, time.Millisecond)
	}
	return w.plan.Config.GapMax
}

// sent sees every frame that a client sends, delivered every one that a client looks at.
func (w *World) sent(c *client, f *dlmv1.ClientFrame) {
	w.mark("client sends", uint64(c.id), uint64(len(f.GetRequests())), check.HashClientFrame(f))
	for _, r := range f.GetRequests() {
		w.replies.Request(w.sim.Now(), r)
		w.gives.sent(r)
		w.users.sent(c, r)
		w.order.sent(c, r)
		w.losses.sent(c, r)
		w.outcomes.sent(c, r)
	}
	w.probes.sent(c, f)
}

func (w *World) delivered(c *client, f *dlmv1.ServerFrame) {
	w.mark("client gets", uint64(c.id), uint64(len(f.GetAnswers())), check.HashServerFrame(f))
	w.scribe.took(c, f)
	for _, a := range f.GetAnswers() {
		if !w.stale.Has(a) {
			w.replies.Answer(a)
		}
		w.guarded.answer(c, a)
		w.past.answered(c, a)
		w.order.answer(c, a)
	}
	w.probes.delivered(f)
}

// completed sees the end of every call: L1, by its deadline.
func (w *World) completed(c *client, k *call, d engine.Completion) {
	w.checked("L1")
	w.mark("call ends", uint64(c.id), uint64(d.Call), b2u(d.Err == nil))
	w.scribe.returned(c, k.asked.read, d)
	late := c.read() - k.deadline
	if k.deadline > 0 && late > 2*w.plan.Config.GapMax+time.Millisecond && w.sim.Now() > c.stalled+time.Second {
		w.fail("L1", "client %d: a call ends %v after its deadline", c.id, late)
	}
	w.past.ended(k, d)
	w.guarded.opened(c, k, d)
	w.users.ended(c, k, d)
	w.order.ended(k, d)
	if d.Answer != nil {
		w.replies.Ended(check.CallStart{Op: k.asked.op, Made: k.made, Acked: k.acked}, d.Answer)
		w.acked.Ended(k.asked.op, d.Answer)
	}
	if d.Read != nil {
		if !w.logCheck.MayRead(c.id, k.asked.read, d.Read) {
			w.logCheck.Read(k.asked.read, d.Read, k.acked)
		}
		w.probes.read(k.asked.read, d.Read)
		if d.Read.GetReason() == dlmv1.Reason_REASON_DAMAGED {
			w.damagedRead(d.Read)
		}
		w.replies.Acked = max(w.replies.Acked, d.Read.GetIndex())
	}
	if d.Err != nil && errors.Is(d.Err, engine.ErrTooOld) {
		w.count("too old")
	}
}

func (w *World) sessionKnown(a *actor, d engine.Completion) {
	w.sessions = append(w.sessions, d.Session)
	w.users.speaks(a)
	for _, h := range d.Answer.GetHolds() {
		w.users.granted(a.c, d.Session, h.GetLock(), h.GetToken())
		w.leases.claim(a.c, d.Session, h.GetLock(), h.GetToken(), h.GetMode() == dlmv1.Mode_MODE_SHARED)
	}
}

func (w *World) oldSession(which uint64) uint64 {
	if len(w.sessions) == 0 {
		return 1
	}
	return w.sessions[which%uint64(len(w.sessions))]
}

// recentSession is one of the last ones, which probably lives. 0 = there is none.
func (w *World) recentSession(which uint64) uint64 {
	n := uint64(len(w.sessions))
	if n == 0 {
		return 0
	}
	return w.sessions[n-1-which%min(n, 6)]
}

func (w *World) oldToken(which uint64) uint64 {
	if n := uint64(len(w.tokens)); n > 0 {
		return w.tokens[which%n]
	}
	return 1
}

// recentHolder is the session of one of the last grants. 0 = there is none.
func (w *World) recentHolder(which uint64) uint64 {
	if n := uint64(len(w.holders)); n > 0 {
		return w.holders[n-1-which%min(n, 3)]
	}
	return 0
}

// recentToken is one of the last that an actor was told; 1 if there is none.
func (w *World) recentToken(which uint64) uint64 {
	if n := uint64(len(w.tokens)); n > 0 {
		return w.tokens[n-1-which%min(n, 3)]
	}
	return 1
}

// tokenOf is one of the last of a lock that an actor was told; 1 if there is none.
func (w *World) tokenOf(lock string, which uint64) uint64 {
	var last []uint64
	for i := len(w.leases.told) - 1; i >= 0 && len(last) < 4; i-- {
		if k := w.leases.told[i]; k.Lock == lock && !slices.Contains(last, k.Token) {
			last = append(last, k.Token)
		}
	}
	if len(last) == 0 {
		return 1
	}
	return last[which%uint64(len(last))]
}

// staleRequest uses a token that somebody was granted at some time.
func (w *World) staleRequest(op *plan.Op) *dlmv1.Request {
	token := w.oldToken(op.Which)
	switch op.Which / 7 % 3 {
	case 0:
		return &dlmv1.Request{Op: &dlmv1.Request_Append{Append: &dlmv1.Append{
			File: op.File, Lock: op.Lock, Token: token, Data: w.someData(op.Bytes),
		}}}
	case 1:
		return &dlmv1.Request{Op: &dlmv1.Request_Release{Release: &dlmv1.Release{Lock: op.Lock, Token: token}}}
	}
	return &dlmv1.Request{Op: &dlmv1.Request_Renew{Renew: &dlmv1.Renew{Lock: op.Lock, Token: token}}}
}

// someData is other bytes each time, so that those of one call can be told from those of another.
func (w *World) someData(size int) []byte {
	w.data++
	b := make([]byte, size)
	_, _ = netsim.NewRNG(w.plan.Seed, plan.StreamData, w.data).Read(b)
	return b
}
