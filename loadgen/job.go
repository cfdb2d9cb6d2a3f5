package loadgen

import (
	"context"
	"errors"
	"runtime"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Job is a load that several workers generate. It is independent of the target, so the same code
// measures other services.
type Job struct {
	Workers int
	// Rate is the number of operations a second that should start. 0 = closed loop.
	Rate float64
	// Operations are measured for Duration, after Warmup. Deadline limits each operation; 0 = no limit.
	Warmup, Duration, Deadline time.Duration
	// Count is the number of operations. The run does each once, without a warm-up, and then ends. 0 =
	// run for Duration.
	Count int
	// Op runs operation n, counted from 0 across all workers. If Op is nil, the run only waits.
	Op func(ctx context.Context, worker, n int) error
	// ServerCPU reads how much CPU time the server has used. It may be nil.
	ServerCPU func() (time.Duration, error)
	// Changes counts how often the lock changed its owner. It may be nil.
	Changes func() uint64
}

// heapFloor is the size of an untouched heap ballast that a job keeps. A load generator's live heap is
// tiny, so its garbage collector would run every few milliseconds and scan all workers' stacks. The
// collector of a real application would not.
const heapFloor = 64 << 20

// Run does the job once. It stops early, with an error, when ctx ends.
func (j Job) Run(ctx context.Context) (Run, error) {
	defer runtime.KeepAlive(make([]byte, heapFloor))
	tallies := make([]*tally, min(j.Workers, maxTallies))
	for i := range tallies {
		tallies[i] = newTally()
	}
	began := time.Now()
	from := began.Add(j.Warmup)
	to := from.Add(j.Duration)
	if j.Count > 0 {
		from = began
	}
	var before meter
	measured := make(chan error, 1)
	go func() {
		time.Sleep(time.Until(from))
		var err error
		before, err = j.read()
		measured <- err
	}()
	if j.Op == nil {
		sleep(ctx, time.Until(to))
	} else if err := fanOut(j.Workers, func(worker, workers int) error {
		l := loop{job: j, worker: worker, workers: workers, began: began, from: from, to: to, tally: tallies[worker%len(tallies)]}
		// Each worker has its own context, like a service's requests. With a shared one, every wait
		// would lock the same channel.
		own, cancel := context.WithCancel(ctx)
		defer cancel()
		return l.run(own)
	}); err != nil {
		return Run{}, err
	}
	if err := errors.Join(<-measured, ctx.Err()); err != nil {
		return Run{}, err
	}
	ended := time.Now()
	after, err := j.read()
	if err != nil {
		return Run{}, err
	}
	return summed(tallies, ended.Sub(from), after.since(before)), nil
}

// tally holds the results of a group of workers.
type tally struct {
	mu        sync.Mutex
	latencies *hdrhistogram.Histogram // microseconds
	errors    map[string]uint64
}

// Workers share tallies, because a histogram takes 160 KB.
const maxTallies = 32

const maxLatency = 10 * time.Minute

// leastGrace is how long after the end of a run an operation that was due during the run may still
// start. A longer Deadline extends it. Without it, a late timer would make the last operations count as
// failed.
const leastGrace = time.Second

// With a fixed Rate, an operation is skipped if it would start more than Deadline/lateness late.
const lateness = 10

func newTally() *tally {
	return &tally{latencies: hdrhistogram.New(1, maxLatency.Microseconds(), 3), errors: map[string]uint64{}}
}

func (t *tally) failed(err string, n uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.errors[err] += n
}

func (t *tally) took(d time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	_ = t.latencies.RecordValue(min(d, maxLatency).Microseconds())
}

// loop is one worker's operations of one run.
type loop struct {
	job             Job
	worker, workers int
	began, from, to time.Time
	tally           *tally
}

func (l *loop) run(ctx context.Context) error {
	once := l.job.Count > 0
	for n := l.worker; ctx.Err() == nil; n += l.workers {
		due := time.Now()
		if l.job.Rate > 0 {
			due = l.began.Add(time.Duration(float64(n) / l.job.Rate * float64(time.Second)))
		}
		if once && n >= l.job.Count || !once && !due.Before(l.to) {
			return nil
		}
		sleep(ctx, time.Until(due))
		if l.job.Rate > 0 && l.job.Deadline > 0 && time.Since(due) > l.job.Deadline/lateness {
			// The worker was busy until now, so skip the operation. A worker that tried to catch up
			// would stay late forever, and start each operation just before its deadline.
			if !due.Before(l.from) {
				l.tally.failed("not started in time", 1)
			}
			continue
		}
		if !once && time.Now().After(l.to.Add(max(l.job.Deadline, leastGrace))) {
			// The worker is so far behind that its remaining operations cannot start in time.
			l.missed(n)
			return nil
		}
		l.one(ctx, n, due)
	}
	return ctx.Err()
}

// one runs an operation, and records it unless it was due during the warm-up.
func (l *loop) one(ctx context.Context, n int, due time.Time) {
	if l.job.Deadline > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, due.Add(l.job.Deadline))
		defer cancel()
	}
	err := l.job.Op(ctx, l.worker, n)
	if due.Before(l.from) {
		return
	}
	if err != nil {
		l.tally.failed(reason(err), 1)
		return
	}
	l.tally.took(time.Since(due))
}

// missed counts the operations that were never started.
func (l *loop) missed(n int) {
	if l.job.Rate == 0 {
		return
	}
	if last := int(l.to.Sub(l.began).Seconds() * l.job.Rate); n < last {
		l.tally.failed("not started in time", uint64((last-n-1)/l.workers+1))
	}
}

func sleep(ctx context.Context, d time.Duration) {
	if d <= 0 {
		return
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
}
