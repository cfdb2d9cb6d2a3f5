package engine

import (
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

var changeSeeds = flag.Uint64("change-seeds", 300, "how many seeds TestDrawnModeChanges runs")

// One session takes several holds of one lock and changes their modes, while an operator revokes them and
// the network loses many messages. Losses then overtake grants far more often than in the simulator.
func TestDrawnModeChanges(t *testing.T) {
	runs, overtaken := 0, 0
	for seed := range *changeSeeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			r := newChangeRun(t, seed)
			r.run()
			runs++
			overtaken += r.overtaken
		})
	}
	if runs >= 100 && overtaken < runs {
		t.Errorf("in %d runs, only %d holds were revoked before the grant of their mode change arrived", runs, overtaken)
	}
}

// job is a caller's work under one hold, whatever the hold's token.
type job struct {
	token    uint64 // the latest that the engine has reported
	shared   bool
	working  bool
	endGuard func(now time.Duration)
}

type changeRun struct {
	w                 *world
	app, operator     *client
	session, operates uint64
	stopped           bool

	pending map[Call]bool
	jobs    []*job

	// These come from the log. A hold is known by its first token.
	replaces   map[uint64]uint64 // by the sequence number of a mode change
	firstToken map[uint64]uint64 // by a later token
	unblocked  map[uint64]bool   // the operator has given up G2 for these holds
	holders    []uint64          // the tokens that block the lock
	overtaken  int
}

func newChangeRun(t *testing.T, seed uint64) *changeRun {
	w := newWorld(t, seed)
	r := &changeRun{
		w: w, pending: map[Call]bool{},
		replaces: map[uint64]uint64{}, firstToken: map[uint64]uint64{}, unblocked: map[uint64]bool{},
	}
	r.app = w.client(Config{AttemptTimeout: 100*time.Millisecond + r.upTo(time.Second), QueuedRetry: time.Second}, 1)
	r.operator = w.client(Config{AttemptTimeout: 50 * time.Millisecond}, 1)
	r.session = r.app.session(3*time.Second + r.upTo(10*time.Second))
	r.operates = r.operator.session(time.Minute)
	r.app.onDone, r.app.onEv = r.onDone, r.onEvent
	w.onApply, w.check = r.onApply, r.checkHeld
	return r
}

func (r *changeRun) upTo(d time.Duration) time.Duration {
	return time.Duration(r.w.rng.Int64N(int64(d)))
}

func (r *changeRun) run() {
	w := r.w
	w.faults = faults{drop: 0.1 + 0.3*w.rng.Float64(), repeat: 0.2 * w.rng.Float64(), delay: r.upTo(30 * time.Millisecond)}
	r.step()
	w.run(20 * time.Second)
	w.faults, r.stopped = faults{delay: time.Millisecond}, true
	w.until("all calls and jobs end", func() bool { return len(r.pending)+len(r.jobs) == 0 })
	w.run(30 * time.Second)
	if len(r.holders) > 0 {
		w.t.Errorf("the tokens %v were never released", r.holders)
	}
	s := r.app.e.liveSession(r.session)
	if s != nil && len(s.locks)+len(s.holds)+len(s.releases)+len(s.unconfirmed)+len(s.ended) > 0 {
		w.t.Errorf("the session keeps the locks %v, the holds %v, the releases %v, the losses %v and the endings %v",
			s.locks, s.holds, s.releases, s.unconfirmed, s.ended)
	}
}

func (r *changeRun) step() {
	if r.stopped {
		return
	}
	r.w.after(r.upTo(100*time.Millisecond), r.step)
	switch n := r.w.rng.IntN(10); {
	case n < 3 && len(r.pending)+len(r.jobs) < 6:
		r.acquire()
	case n < 7 && len(r.jobs) > 0:
		r.change(r.jobs[r.w.rng.IntN(len(r.jobs))])
	case n >= 8 && len(r.holders) > 0:
		r.revoke(r.holders[r.w.rng.IntN(len(r.holders))])
	}
	r.app.flush()
}

// deadline makes the application abandon some calls. The others show a deadlock.
func (r *changeRun) deadline() time.Duration {
	if r.w.rng.IntN(2) == 0 {
		return 0
	}
	return r.app.clock() + 1 + r.upTo(5*time.Second)
}

func (r *changeRun) acquire() {
	a := &dlmv1.Acquire{Lock: "a", Mode: dlmv1.Mode_MODE_SHARED}
	if r.w.rng.IntN(5) == 0 {
		a.HoldLimitNanos = uint64(200*time.Millisecond + r.upTo(2*time.Second))
	}
	r.pending[r.app.e.Lock(r.app.clock(), r.deadline(), r.session, a)] = true
}

func (r *changeRun) change(j *job) {
	if r.app.e.Changes(r.session, j.token) {
		return
	}
	a := &dlmv1.Acquire{Lock: "a", Replaces: j.token}
	if !j.shared {
		a.Mode = dlmv1.Mode_MODE_SHARED
	}
	r.pending[r.app.e.Change(r.app.clock(), r.deadline(), r.session, a)] = true
}

func (r *changeRun) revoke(token uint64) {
	op := &dlmv1.Revoke{Lock: "a", Token: token, Now: r.w.rng.IntN(2) == 0}
	r.operator.e.Do(r.operator.clock(), 0, r.operates, &dlmv1.Request{Op: &dlmv1.Request_Revoke{Revoke: op}})
	r.operator.flush()
}

func (r *changeRun) onDone(d Completion) {
	delete(r.pending, d.Call)
	if !d.locked || d.Err != nil {
		return
	}
	j := &job{token: d.Answer.GetToken(), shared: true, working: true}
	j.endGuard = r.app.e.Guard(r.session, j.token)
	if j.endGuard == nil {
		return // the grant has arrived after its hold limit
	}
	r.jobs = append(r.jobs, j)
	r.w.after(r.upTo(6*time.Second), func() { r.finish(j) })
}

func (r *changeRun) onEvent(ev Event) {
	i := slices.IndexFunc(r.jobs, func(j *job) bool { return j.token == ev.Token })
	if i < 0 {
		return
	}
	switch j := r.jobs[i]; ev.Kind {
	case EventChanged:
		j.token, j.shared = ev.To, ev.Shared
	case EventLockLost:
		r.w.after(r.upTo(300*time.Millisecond), func() { r.finish(j) })
	}
}

func (r *changeRun) finish(j *job) {
	if !j.working {
		return
	}
	j.working = false
	r.jobs = slices.DeleteFunc(r.jobs, func(o *job) bool { return o == j })
	r.pending[r.app.e.Unlock(r.app.clock(), 0, r.session, "a", j.token)] = true
	j.endGuard(r.app.clock())
	r.app.flush()
}

func (r *changeRun) holdOf(token uint64) uint64 {
	if first := r.firstToken[token]; first != 0 {
		return first
	}
	return token
}

// onApply follows the holds through the log, and fails if one is released under its job.
func (r *changeRun) onApply(batch []*dlmv1.Request, answers []*dlmv1.Answer) {
	for _, request := range batch {
		switch op := request.GetOp().(type) {
		case *dlmv1.Request_Acquire:
			r.replaces[request.GetSequence()] = op.Acquire.GetReplaces()
		case *dlmv1.Request_Revoke:
			r.noteRevoke(op.Revoke)
		case *dlmv1.Request_Release:
			r.checkRelease(op.Release.GetToken())
		}
	}
	for _, a := range answers {
		old := r.replaces[a.GetSequence()]
		if a.GetSession() == r.session && a.GetReason() == dlmv1.Reason_REASON_OK && old != 0 {
			r.firstToken[a.GetToken()] = r.holdOf(old)
		}
	}
	r.holders = r.holders[:0]
	read := &dlmv1.Read{Op: &dlmv1.Read_GetLock{GetLock: &dlmv1.GetLock{Lock: "a"}}}
	for _, h := range r.w.core.Read(read).GetLock().GetHolders() {
		r.holders = append(r.holders, h.GetToken())
	}
}

func (r *changeRun) noteRevoke(op *dlmv1.Revoke) {
	if !slices.Contains(r.holders, op.GetToken()) {
		return
	}
	if op.GetNow() {
		r.unblocked[r.holdOf(op.GetToken())] = true
	}
	if j := r.jobOf(op.GetToken()); j != nil && j.token != op.GetToken() {
		r.overtaken++
	}
}

// jobOf returns the running job of a token's hold, or nil.
func (r *changeRun) jobOf(token uint64) *job {
	for _, j := range r.jobs {
		if r.holdOf(j.token) == r.holdOf(token) {
			return j
		}
	}
	return nil
}

func (r *changeRun) checkRelease(token uint64) {
	if slices.Contains(r.holders, token) && r.jobOf(token) != nil {
		r.w.t.Fatalf("at %v token %d is released, although its job still runs", r.w.now, token)
	}
}

// checkHeld fails if a job relies on a hold that no longer blocks the lock (G2).
func (r *changeRun) checkHeld() {
	for _, j := range r.jobs {
		blocks := slices.ContainsFunc(r.holders, func(token uint64) bool { return r.jobOf(token) == j })
		if !blocks && !r.unblocked[r.holdOf(j.token)] && r.app.held(r.session, "a", j.token) {
			r.w.t.Fatalf("at %v token %d counts as held, although the server has ended its hold", r.w.now, j.token)
		}
	}
}
