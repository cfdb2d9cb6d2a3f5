package machine

import (
	"iter"
	"slices"
	"time"

	"dlm/netsim"
	"dlm/sim/internal/observe"
	"dlm/sim/simdisk"
	"dlm/sim/trace"
)

// taskRunner stands in for a server's two disk goroutines. With Config.Interleave, each task is a
// coroutine that pauses at every operation that modifies the disk, so the two interleave in every way
// that real goroutines can. Otherwise a task runs in one instant.
//
//	task --wal.Store--> pausingFS --> simdisk
//	 ^                      |
//	 +---- a later step ----+ before, and sometimes after, each modification
type taskRunner struct {
	cluster *Cluster
	rng     *netsim.RNG
	running *task // whose code runs now
	tasks   []*task
	idle    []*worker
}

type task struct {
	kind     trace.Task
	run      func()
	worker   *worker       // from its first step to its last
	end      time.Duration // when the process gets its result
	divisor  int           // a pause takes at most the remaining time divided by this
	pausedAt simdisk.Op

	begun, finished, dropped bool
}

// worker is a coroutine that runs one task after another, so that its stack grows only once.
type worker struct {
	task   *task
	resume func() (struct{}, bool)
	stop   func()
	yield  func(struct{}) bool
}

const (
	// slowOperationPPM of the operations take up to Config.DiskSlow longer. That is enough for the
	// other goroutine to finish its task and begin a new one.
	slowOperationPPM = 20_000
	// pauseAfterPPM of the operations are also followed by a pause.
	pauseAfterPPM = 300_000
)

// start runs a task that takes d, and then calls done unless the process has exited.
func (r *taskRunner) start(kind trace.Task, d time.Duration, run, done func()) {
	sim := r.cluster.Sim
	t := &task{kind: kind, run: run, end: sim.Now() + d, divisor: netsim.Pick(r.rng, 1, 2, 4, 8, 16, 32)}
	r.tasks = append(r.tasks, t)
	finish := func() {
		if !t.dropped {
			r.tasks = slices.DeleteFunc(r.tasks, func(other *task) bool { return other == t })
			done()
		}
	}
	if r.cluster.Config.Interleave {
		sim.After(r.rng.Between(0, d), func() { r.advance(t, finish) })
		return
	}
	sim.At(t.end, func() {
		if !t.dropped {
			run()
		}
		finish()
	})
}

// advance runs a task up to its next pause, and schedules what follows.
func (r *taskRunner) advance(t *task, finish func()) {
	if t.dropped {
		return
	}
	r.step(t)
	c := r.cluster
	if t.finished {
		c.Sim.At(t.end, finish)
		return
	}
	pause := r.rng.Between(0, (t.end-c.Now())/time.Duration(t.divisor))
	if !c.healed && r.rng.Chance(slowOperationPPM) {
		extra := r.rng.Between(0, c.Config.DiskSlow)
		pause += extra
		t.end += extra
	}
	c.After(pause, func() { r.advance(t, finish) })
}

func (r *taskRunner) step(t *task) {
	if !t.begun {
		t.begun, t.worker = true, r.takeWorker()
		t.worker.task = t
	}
	r.running = t
	t.worker.resume()
	r.running = nil
	if t.finished {
		r.idle = append(r.idle, t.worker)
		t.worker = nil
	}
}

func (r *taskRunner) takeWorker() *worker {
	if last := len(r.idle) - 1; last >= 0 {
		w := r.idle[last]
		r.idle = r.idle[:last]
		return w
	}
	w := &worker{}
	w.resume, w.stop = iter.Pull(func(yield func(struct{}) bool) {
		w.yield = yield
		for more := true; more; more = yield(struct{}{}) {
			w.task.run()
			w.task.finished = true
		}
	})
	return w
}

func (r *taskRunner) unfinished() []*task {
	return slices.DeleteFunc(slices.Clone(r.tasks), func(t *task) bool { return t.finished })
}

// finishNow runs the interleaved tasks to their ends in random turns, while no time passes.
func (r *taskRunner) finishNow() {
	for _, t := range r.unfinished() {
		if t.kind == trace.TaskLog {
			r.cluster.Count("crash in a log task")
		} else {
			r.cluster.Count("crash in a file task")
		}
	}
	logShare := netsim.Pick(r.rng, 0, 250_000, 500_000, 750_000, 1_000_000)
	for left := r.unfinished(); len(left) > 0; left = r.unfinished() {
		firstIsLog := left[0].kind == trace.TaskLog
		if len(left) == 1 || firstIsLog == r.rng.Chance(logShare) {
			r.step(left[0])
		} else {
			r.step(left[1])
		}
	}
}

// dropAll ends the tasks with their process. None of their remaining operations takes place.
func (r *taskRunner) dropAll() {
	for _, t := range r.tasks {
		t.dropped = true
		if t.worker != nil {
			r.running = t
			t.worker.stop()
			r.running = nil
		}
	}
	for _, w := range r.idle {
		w.stop()
	}
	r.tasks, r.idle = nil, nil
}

func (r *taskRunner) runningKind() trace.Task {
	if r.running == nil {
		return trace.NoTask
	}
	return r.running.kind
}

// pause returns to the simulation. It fails if the process has exited meanwhile.
func (r *taskRunner) pause() error {
	t := r.running
	if t.dropped || !t.worker.yield(struct{}{}) {
		return simdisk.ErrDead
	}
	return nil
}

// perform surrounds an operation with its pauses. Recovery is not a task, and never pauses.
func (r *taskRunner) perform(kind, name string, operation func() error) error {
	t := r.running
	if t == nil {
		return operation()
	}
	t.pausedAt = simdisk.Op{Kind: kind, Name: name}
	if err := r.pause(); err != nil {
		return err
	}
	r.publishOverlap(t)
	err := operation()
	if r.rng.Chance(pauseAfterPPM) {
		if exited := r.pause(); exited != nil {
			return exited
		}
	}
	return err
}

func (r *taskRunner) publishOverlap(t *task) {
	other := find(r.tasks, func(o *task) bool { return o != t && o.begun && !o.finished })
	if other == nil {
		return
	}
	overlap := observe.DiskOverlap{Log: other.pausedAt, Files: t.pausedAt}
	if t.kind == trace.TaskLog {
		overlap = observe.DiskOverlap{Log: t.pausedAt, Files: other.pausedAt, LogRuns: true}
	}
	r.cluster.On.DiskTasksMet.Publish(overlap)
}
