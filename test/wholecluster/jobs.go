package wholecluster

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"dlm/client"
)

// jobs are applications that change accounts under Lead. They are judged as their users would judge
// them: by the accounts, and by whether their work was stopped.
type jobs struct {
	ttl      time.Duration
	all      []*job
	accounts []*account

	mu        sync.Mutex
	runs      []*jobRun // in progress
	counts    map[string]int
	excuseEnd time.Time // of the latest pause or rollback
}

// job is a process on a host of its own.
type job struct {
	*worker
	host    *host
	network client.Network
	servers []string
}

// jobRun is one call of a job's function by Lead.
type jobRun struct {
	job     *job
	account *account
	token   uint64
	began   time.Time
	finish  context.CancelFunc // makes it return as if its work were done

	// These are guarded by jobs.mu.
	hasRead bool          // it is between a read and its write
	resume  chan struct{} // while it is paused there
}

// startJobs starts jobs that know the members in various ways. There are fewer accounts than jobs,
// so some jobs wait. The first account is unfenced.
func (w *world) startJobs(s step) {
	w.calm()
	w.jobs = &jobs{ttl: s.ttl, counts: map[string]int{}}
	for i := range s.count - 1 {
		w.jobs.accounts = append(w.jobs.accounts, &account{lock: fmt.Sprint("account-", i), unfenced: i == 0})
	}
	for i := range s.count {
		j := w.newJob(fmt.Sprint("job-", i), w.net.addHost(clientTimeout), w.drawServers())
		w.jobs.all = append(w.jobs.all, j)
		w.running.Go(func() { w.runJob(j) })
	}
	w.pause(s.ttl / 2)
}

// newJob puts every second job behind a sidecar.
func (w *world) newJob(name string, h *host, servers []string) *job {
	own := w.socketsOn(h)
	j := &job{worker: w.newWorker(name), host: h, network: own, servers: servers}
	if w.rng.IntN(2) == 0 {
		j.network = sidecar{own, w.ctx}
	}
	w.trace.printf(name, "knows %v, and dials through %T", servers, j.network)
	return j
}

// drawServers returns all members or some of them, by address or by name.
func (w *world) drawServers() []string {
	list := w.listed.Load()
	ways := [][]string{list.addresses, list.names, {withPort(serviceName)}}
	servers := slices.Clone(ways[w.rng.IntN(len(ways))])
	w.rng.Shuffle(len(servers), func(a, b int) { servers[a], servers[b] = servers[b], servers[a] })
	return servers[:1+w.rng.IntN(len(servers))]
}

// runJob leads again and again. Now and then the job restarts, with a new client.
func (w *world) runJob(j *job) {
	for w.ctx.Err() == nil {
		c := w.dialOn(j.network, j.servers...)
		for again := true; again && w.ctx.Err() == nil; again = j.rng.IntN(4) > 0 {
			w.useJobSession(j, c)
		}
		c.Leave()
	}
}

func (w *world) useJobSession(j *job, c *client.Client) {
	s, err := c.OpenSession(w.ctx, client.WithTTL(w.jobs.ttl))
	for runs := 0; err == nil && runs < 4; runs++ {
		a := w.jobs.accounts[j.rng.IntN(len(w.jobs.accounts))]
		r := w.ledger.request(j.name, a.lock)
		err = s.Lead(w.ctx, a.lock, func(ctx context.Context, l *client.Lock) error {
			w.ledger.granted(r, l.Token(), l.Held)
			return w.work(ctx, j, a, l.Token())
		})
	}
	if s != nil {
		ctx, cancel := context.WithTimeout(w.ctx, time.Second)
		defer cancel()
		_ = s.Close(ctx)
	}
	if err != nil && w.ctx.Err() == nil {
		w.trace.printf(j.name, "%v", err)
		j.think(w.ctx, time.Second)
	}
}

var errStaleToken = errors.New("the account has seen a higher token")

// work makes deposits for one to four TTLs, or until Lead stops it.
func (w *world) work(lead context.Context, j *job, a *account, token uint64) error {
	js := w.jobs
	ctx, finish := context.WithTimeout(lead, js.ttl+time.Duration(j.rng.Int64N(int64(3*js.ttl))))
	defer finish()
	r := &jobRun{job: j, account: a, token: token, began: time.Now(), finish: finish}
	w.trace.printf(j.name, "works on %s with token %d", a.lock, token)
	js.begin(r)
	defer js.end(r)
	err := w.makeDeposits(ctx, r, math.MaxInt)
	if err == nil {
		err = context.Cause(lead)
	}
	switch {
	case err == nil, w.ctx.Err() != nil:
	case js.isExcusedSince(time.Now()):
		js.count(string(stopsExcused))
	default:
		w.ledger.fail("job stopped without need: %s can reach a member that reaches the leader: %v", j.name, err)
	}
	return err
}

// makeDeposits makes n deposits, or fewer if ctx ends. It also stops with the plan, so that a Lead
// which never cancels ctx gets a verdict.
func (w *world) makeDeposits(ctx context.Context, r *jobRun, n int) error {
	for range n {
		if ctx.Err() != nil || w.ctx.Err() != nil {
			break
		}
		if err := w.makeDeposit(ctx, r); err != nil {
			return err
		}
	}
	return nil
}

// makeDeposit reads the balance, takes a while, and writes the new one.
func (w *world) makeDeposit(ctx context.Context, r *jobRun) error {
	readAt := time.Now()
	balance, ok := r.account.read(r.token)
	if !ok {
		return errStaleToken
	}
	w.jobs.setHasRead(r, true)
	r.job.think(ctx, 2*sec)
	stopped := ctx.Err() != nil
	if resume := w.jobs.setHasRead(r, false); resume != nil {
		// The process was paused after it had checked its lock, so it writes whatever has happened.
		stopped = false
		select {
		case <-resume:
		case <-w.ctx.Done():
		}
	}
	if stopped {
		return nil
	}
	overwritten, ok := r.account.deposit(r.token, balance, 1+r.job.rng.IntN(100))
	switch {
	case !ok:
		w.jobs.count("jobs: stale writes rejected")
		return errStaleToken
	case overwritten == 0:
	case !r.account.unfenced:
		w.ledger.fail("lost update in spite of fencing: a write with token %d to %s overwrites %d", r.token, r.account.lock, overwritten)
	case w.jobs.isExcusedSince(readAt):
		w.jobs.count(string(lostUpdatesExcused))
	default:
		w.ledger.fail("lost update without fencing: a write with token %d to %s overwrites %d", r.token, r.account.lock, overwritten)
	}
	w.jobs.count("jobs: deposits")
	return nil
}

func (js *jobs) begin(r *jobRun) {
	js.mu.Lock()
	defer js.mu.Unlock()
	js.runs = append(js.runs, r)
	js.counts["jobs: runs"]++
}

func (js *jobs) end(r *jobRun) {
	js.mu.Lock()
	defer js.mu.Unlock()
	js.runs = slices.DeleteFunc(js.runs, func(o *jobRun) bool { return o == r })
}

// running returns the runs in progress that match. match may read their guarded fields.
func (js *jobs) running(match func(*jobRun) bool) (runs []*jobRun) {
	js.mu.Lock()
	defer js.mu.Unlock()
	for _, r := range js.runs {
		if match(r) {
			runs = append(runs, r)
		}
	}
	return runs
}

func anyRun(*jobRun) bool { return true }

// setHasRead returns what the run must wait for if it is paused.
func (js *jobs) setHasRead(r *jobRun, hasRead bool) (resume <-chan struct{}) {
	js.mu.Lock()
	defer js.mu.Unlock()
	r.hasRead = hasRead
	return r.resume
}

// pause holds a run before its next write, until resume is called.
func (js *jobs) pause(r *jobRun) (resume func()) {
	js.mu.Lock()
	defer js.mu.Unlock()
	resumed := make(chan struct{})
	r.resume = resumed
	return func() {
		js.mu.Lock()
		defer js.mu.Unlock()
		close(resumed)
		r.resume = nil
	}
}

// excuseFor allows runs to be stopped, and to overlap, for the next d.
func (js *jobs) excuseFor(d time.Duration) {
	js.mu.Lock()
	defer js.mu.Unlock()
	js.excuseEnd = time.Now().Add(d)
}

// isExcusedSince reports whether an excuse has applied at any time from t until now.
func (js *jobs) isExcusedSince(t time.Time) bool {
	js.mu.Lock()
	defer js.mu.Unlock()
	return t.Before(js.excuseEnd)
}

func (js *jobs) count(what string) {
	js.mu.Lock()
	defer js.mu.Unlock()
	js.counts[what]++
}
