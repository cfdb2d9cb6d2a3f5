package wholecluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"dlm/client"
)

// schedule is a set of scheduled jobs, each of which notes what it was told about its runs.
type schedule struct {
	ttl     time.Duration
	runners []*runner
	stop    context.CancelFunc
	running sync.WaitGroup

	mu   sync.Mutex
	runs []*scheduledRun // in the order of their grants
	// lostAtOnce has the sessions that were told of a loss before their work could begin.
	lostAtOnce map[uint64]bool
}

// runner is a process on a host of its own.
type runner struct {
	*worker
	host *host

	// These are guarded by schedule.mu.
	client   *client.Client
	cutUntil time.Time // the end of the latest time in which it alone was cut off
}

// scheduledRun is one hold, as its holder saw it. schedule.mu guards it.
type scheduledRun struct {
	runner       *runner
	lock         string
	token        uint64
	asked, began time.Time
	atLeast      time.Duration
	limited      bool // it has a hold limit

	told       verdict
	exitStatus *uint32 // that it has set
	released   bool    // its release was answered
	ended      time.Time
}

// verdict is what a holder was told about its run.
type verdict string

const (
	stillRuns verdict = ""
	succeeded verdict = "finished"
	wasLost   verdict = "lost"
	crashed   verdict = "crashed"
)

const (
	schedulePrefix = "cron/"
	scheduledLocks = 4
)

func (w *world) startSchedule(s step) {
	w.calm()
	ctx, stop := context.WithCancel(w.ctx)
	w.schedule = &schedule{ttl: s.ttl, stop: stop, lostAtOnce: map[uint64]bool{}}
	for i := range s.count {
		r := &runner{worker: w.newWorker(fmt.Sprint("runner-", i)), host: w.net.addHost(clientTimeout)}
		w.schedule.runners = append(w.schedule.runners, r)
		w.schedule.running.Add(1)
		w.running.Go(func() {
			defer w.schedule.running.Done()
			w.runSchedule(ctx, r)
		})
	}
	w.pause(s.ttl)
}

// runSchedule starts runs until ctx ends, and restarts after a crash. The client outlives ctx, so that
// it can still report what it knows.
func (w *world) runSchedule(ctx context.Context, r *runner) {
	for ctx.Err() == nil {
		c := w.dialOn(w.socketsOn(r.host), w.listed.Load().addresses...)
		context.AfterFunc(w.ctx, c.Leave)
		w.schedule.update(func() { r.client = c })
		for err := error(nil); ctx.Err() == nil && !errors.Is(err, client.ErrClosed); r.think(ctx, sec) {
			err = w.useScheduleSession(ctx, r, c)
		}
	}
}

func (w *world) useScheduleSession(ctx context.Context, r *runner, c *client.Client) error {
	s, err := c.OpenSession(ctx, client.WithTTL(w.schedule.ttl))
	if err != nil {
		return err
	}
	for runs := 0; runs < 5 && ctx.Err() == nil && s.Context().Err() == nil; runs++ {
		w.runOnce(ctx, r, s)
		r.think(ctx, sec)
	}
	return s.Close(ctx)
}

// runOnce tries a lock with a minimum hold time, or waits for one without.
func (w *world) runOnce(ctx context.Context, r *runner, s *client.Session) {
	ttl := w.schedule.ttl
	run := &scheduledRun{runner: r, lock: fmt.Sprint(schedulePrefix, r.rng.IntN(scheduledLocks)), asked: time.Now()}
	opts := []client.LockOption{client.Wait(2 * ttl)}
	if r.rng.IntN(2) == 0 {
		run.atLeast = time.Duration(1+r.rng.IntN(8)) * ttl / 4
		opts = []client.LockOption{client.Wait(0), client.AtLeast(run.atLeast)}
	}
	if r.rng.IntN(5) == 0 {
		run.limited = true
		opts = append(opts, client.HoldLimit(ttl/2))
	}
	if r.rng.IntN(4) == 0 {
		opts = append(opts, client.LockDelay(sec))
	}
	start := s.Do
	if r.rng.IntN(2) == 0 {
		start = s.Lead
	}
	err := start(ctx, run.lock, func(work context.Context, l *client.Lock) error {
		w.schedule.begin(w.ledger, run, l.Token())
		_ = sleep(work, sec+time.Duration(r.rng.Int64N(int64(ttl))))
		w.endRun(work, run, l)
		return nil
	}, opts...)
	if run.token == 0 && errors.Is(err, client.ErrHoldLimit) { // the grant has arrived too late
		w.schedule.update(func() { w.schedule.lostAtOnce[s.ID()] = true })
	}
}

// endRun notes what a run was told, and releases its lock if it has finished.
func (w *world) endRun(work context.Context, run *scheduledRun, l *client.Lock) {
	told := succeeded
	switch {
	case errors.Is(l.Err(), client.ErrClosed):
		told = crashed
	case l.Err() != nil, errors.Is(context.Cause(work), client.ErrLeadEnds):
		told = wasLost
	}
	w.schedule.update(func() { run.told, run.ended = told, time.Now() })
	w.trace.printf(run.runner.name, "%s with token %d: %s", run.lock, run.token, told)
	if told != succeeded {
		return
	}
	status := new(uint32(run.runner.rng.IntN(3)))
	if run.runner.rng.IntN(2) == 0 || l.SetOutcome(client.Outcome{ExitStatus: status}) != nil {
		status = nil
	}
	w.schedule.update(func() { run.exitStatus = status })
	err := l.Unlock(w.ctx)
	w.schedule.update(func() { run.released = err == nil })
}

// begin notes a grant, and requires that it cuts no minimum hold time short.
func (sc *schedule) begin(l *ledger, run *scheduledRun, token uint64) {
	sc.mu.Lock()
	defer sc.mu.Unlock()
	run.token, run.began = token, time.Now()
	for _, earlier := range sc.runs {
		if earlier.lock == run.lock && earlier.isKept() && run.began.Before(earlier.asked.Add(earlier.atLeast)) {
			l.fail("a minimum hold time is cut short: %s is granted %v after token %d, which asked for %v",
				run.lock, run.began.Sub(earlier.asked), earlier.token, earlier.atLeast)
		}
	}
	sc.runs = append(sc.runs, run)
}

// isKept reports whether the run's minimum hold time applies. A hold limit ends it, unless the release
// arrives first.
func (run *scheduledRun) isKept() bool {
	if run.limited {
		return run.released
	}
	return run.told == succeeded || run.told == crashed
}

func (sc *schedule) update(f func()) {
	sc.mu.Lock()
	defer sc.mu.Unlock()
	f()
}

// working returns a run in progress, or nil.
func (sc *schedule) working() (found *scheduledRun) {
	sc.mu.Lock()
	defer sc.mu.Unlock()
	for _, run := range sc.runs {
		if run.told == stillRuns && (found == nil || run.atLeast > found.atLeast) {
			found = run
		}
	}
	return found
}
