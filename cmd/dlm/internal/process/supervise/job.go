//go:build linux || darwin

package supervise

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"dlm/client"
	"dlm/cmd/dlm/internal/process/jobend"
	"dlm/cmd/internal/human"
	"dlm/internal/slew"
	"dlm/internal/steady"
)

// job is a command that runs under a lock. It reports exits, signals and lease changes to its
// jobend.Machine, which decides when the job has ended and which signals to send. watchdog.go describes
// the watchdog process.
type job struct {
	Command
	*stopper
	duplicates
	stops

	span     time.Duration // a full lease
	l        *client.Lock  // the lost lock, or the last one while all are held
	watchdog *watchdog
	losses   <-chan *client.Lock // nil after the first loss
	tty      *terminal
	child    int // the command's PID; 0 once it has exited
	changes  chan syscall.WaitStatus
	nextLook time.Duration // when to read the job's processes next

	// For a detached hold:
	ownerExited <-chan struct{}
	releases    <-chan release
	unmark      func() // removes the mark from the owner
	unobserved  bool   // see Result

	code      int
	interrupt Interrupt
	outlived  string // see Result
	// lost is why the command is being terminated, or nil.
	lost       error
	toldOfKill bool
	unkillable bool // some process belongs to another user
	warned     bool // the user has been told that the watchdog has exited
}

// Run runs the command, and returns when the job has ended.
func Run(c Command) (Result, error) {
	defer c.Nested.close()
	end, held := leaseEnd(c.Locks)
	if !held {
		return Result{Code: NoCode, Lost: Loss(c.Locks)}, nil
	}
	l := c.Locks[len(c.Locks)-1]
	cfg := c.config()
	j := &job{Command: c, duplicates: newDuplicates(), span: cfg.Span, l: l}
	cfg.NamesSu = slices.ContainsFunc(c.Args, func(word string) bool { return isSu(filepath.Base(word)) })
	journal, err := newJournalFile()
	if err != nil {
		return Result{Code: NoCode}, err
	}
	defer journal.Close()
	env := watchdogEnv(c)
	if c.Detached != nil {
		env = append(env, j.prepareDetached()...)
	}
	j.watchdog, err = startWatchdog(jobend.New(cfg, end).WatchdogDeadlines(), env, journal)
	if err != nil {
		return Result{Code: NoCode}, err
	}
	defer j.watchdog.reap()
	j.stopper = newStopper(cfg, end, os.Getpid(), j.watchdog.group(), journal, j.ownedJob())
	j.losses = firstLost(j.Locks)
	j.followLease = j.checkLocks
	if c.Detached != nil {
		j.tty = &terminal{} // the script keeps its terminal
		err = j.runDetached()
	} else {
		j.tty = openTerminal(j.watchdog.group())
		defer j.tty.close()
		err = j.run()
	}
	acted := j.watchdog.stop(j.onGroupSignal) // its report of a Ctrl-C may come after the command's exit
	j.tty.reclaim()
	j.handleLateLoss(acted)
	j.reportLateSignals()
	return j.result(), err
}

func (j *job) run() error {
	j.tty.giveIfInteractive()
	j.tree.track()
	pid, failure := start(j.Command, j.group)
	if failure != nil {
		j.code = failure.Code
		return failure
	}
	j.child, j.changes = pid, make(chan syscall.WaitStatus)
	j.started(pid)
	j.nextLook = steady.Now() + quickLook
	j.tree.reapOrphans(pid, j.group)
	go waitChild(pid, j.changes)
	j.wait()
	return nil
}

func (j *job) result() Result {
	r := Result{
		Code: j.code, Lost: j.lost, Outlived: j.outlived, Unobserved: j.unobserved, OutOfTime: j.machine.Cut() == jobend.OutOfTime,
	}
	if j.unkillable {
		r.Lost = fmt.Errorf("%w: %w", ErrOtherUser, j.lost)
	}
	if j.code == exitInterrupted && j.lost == nil {
		r.Interrupt = j.interrupt
	}
	return r
}

// handleLateLoss ends the descendants if dlm learns of a loss only after the job has ended, as it may
// when it was suspended.
func (j *job) handleLateLoss(watchdogActed bool) {
	why := Loss(j.Locks)
	if j.lost != nil || why == nil && !watchdogActed {
		return
	}
	cause := causeOf(why)
	if watchdogActed {
		why = ErrWatchdog
	}
	j.lost = why
	j.machine.Lose(steady.Now(), cause)
	j.wait()
}

// wait returns when the job has ended.
func (j *job) wait() {
	timer := time.NewTimer(0)
	defer timer.Stop()
	groupSignals, acted := j.watchdog.groupSignals, j.watchdog.acted
	for {
		select {
		case ws := <-j.changes:
			j.onChange(ws)
		case <-j.ownerExited:
			j.ownerExited = nil
			j.onOwnerExit()
		case r := <-j.releases:
			r.loss <- j.onRelease(r.pid)
		case sig := <-j.Signals:
			j.onSignal(sig.(syscall.Signal))
		case sig, ok := <-groupSignals:
			if !ok {
				groupSignals = nil
				continue
			}
			j.onGroupSignal(sig)
		case sig := <-j.overdue:
			j.forwardOverdue(sig)
		case id := <-j.Nested.entered:
			j.enter(id)
		case answer := <-j.Nested.suQueries:
			j.observe()
			answer <- j.machine.TerminatedSuSessions()
		case j.l = <-j.losses:
			j.onLockLost()
		case <-acted:
			acted = nil
			j.checkLease()
			j.lose(ErrWatchdog, jobend.LeaseNear)
		case <-timer.C:
		}
		nextLook := j.look()
		j.checkLease()
		d := j.step()
		j.report(d)
		if j.Detached != nil {
			j.giveUpOnForeign(d)
		}
		if j.outlived == "" {
			j.outlived = j.summarize(j.machine.Survivors())
		}
		if d.Release && j.child == 0 {
			return
		}
		// The lease is renewed every third of the TTL. Pass each renewal to the watchdog promptly.
		nap := slew.Nap(min(d.Wake, nextLook) - steady.Now())
		timer.Reset(max(min(nap, j.span/20, time.Second), time.Millisecond))
	}
}

// The pauses between two reads ("looks") of the processes of a running job.
const (
	quickLook = 200 * time.Millisecond // at a terminal, where a prompt may be waiting
	slowLook  = time.Second
	// lookCostFactor lengthens the pause for a job of many processes, up to slowestLook.
	lookCostFactor = 100
	slowestLook    = 5 * time.Second
)

// look reads the processes of a running job if a read is due, and returns when the next one is due. dlm
// has to poll, because no event reports the sessions and process groups that wrappers create.
func (j *job) look() (next time.Duration) {
	began := steady.Now()
	if j.machine.Cancelled() || j.lost != nil {
		return began + slowLook
	}
	if began < j.nextLook {
		return j.nextLook
	}
	used := cpuTime()
	processes := j.observe()
	pause := min(lookCostFactor*(cpuTime()-used), slowestLook)
	switch {
	case !j.tty.exists():
		pause = max(pause, slowLook)
	case began < max(j.keyUntil, j.accessUntil):
		pause = quickLook
	default:
		pause = max(pause, quickLook)
	}
	if j.tty.exists() && j.lost == nil {
		j.findStops(processes)
	}
	j.nextLook = steady.Now() + pause
	return j.nextLook
}

// cpuTime returns the CPU time that dlm has used. It measures the cost of a look, because elapsed time
// would make looks rare on a busy machine.
func cpuTime() time.Duration {
	var usage unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_SELF, &usage)
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// stopSignals are the signals that mean that somebody wants the command to end, as opposed to a crash.
var stopSignals = []syscall.Signal{unix.SIGHUP, unix.SIGINT, unix.SIGQUIT, unix.SIGTERM, unix.SIGKILL}

func (j *job) onChange(ws syscall.WaitStatus) {
	how := jobend.Failure
	switch {
	case ws.Stopped():
		j.onStop(ws.StopSignal())
		return
	case ws.Signaled():
		j.OnSignal()
		j.code = ExitSignal + int(ws.Signal())
		if slices.Contains(stopSignals, ws.Signal()) {
			how = jobend.Stopped
		}
	default:
		j.code = ws.ExitStatus()
		if j.code == 0 {
			how = jobend.Success
		}
	}
	if j.code == exitInterrupted && j.tty.isWith(j.child) { // the watchdog has missed this Ctrl-C
		j.interrupt, how = cmp.Or(j.interrupt, InterruptGroup), jobend.Stopped
	}
	if j.tty.isWith(j.child) {
		j.tty.give(j.group) // so that the watchdog reports a Ctrl-C during the wait for leftovers
	}
	j.endCommand(how)
}

func (j *job) endCommand(how jobend.Exit) {
	j.child = 0
	j.reaped()
	j.machine.Exited(steady.Now(), how)
}

func causeOf(loss error) jobend.Cause {
	switch {
	case errors.Is(loss, client.ErrRevoked):
		return jobend.Revoked
	case errors.Is(loss, client.ErrExpired), errors.Is(loss, client.ErrHoldLimit):
		return jobend.Expired
	}
	return jobend.TakenOver
}

// onLockLost terminates the command after the loss of j.l.
func (j *job) onLockLost() {
	j.losses = nil
	cause := causeOf(j.l.Err())
	left := j.lose(j.l.Err(), cause)
	if cause == jobend.Revoked && left < j.KillAfter && j.KillAfterIsExplicit {
		fmt.Fprintf(j.Stderr,
			"dlm: the lease leaves %s only %s to stop; --kill-after %s needs a longer --ttl\n",
			j.Subject(), human.Span(left), human.Duration(j.KillAfter))
	}
}

// lose begins to terminate the job, and returns the time until SIGKILL.
func (j *job) lose(why error, cause jobend.Cause) (left time.Duration) {
	now := steady.Now()
	killAt := j.machine.Lose(now, cause)
	if j.lost == nil {
		j.lost = why
		fmt.Fprintf(j.Stderr, "dlm: lock %q (token %d): %s: terminating %s\n", j.l.Name(), j.l.Token(), j.Explain(why), j.Subject())
		_ = j.watchdog.send(j.machine.WatchdogDeadlines())
	}
	return max(killAt-now, 0)
}

// checkLocks handles losses and renewals while a read of the processes blocks the loop in wait.
func (j *job) checkLocks() {
	select {
	case j.l = <-j.losses:
		j.onLockLost()
	default:
	}
	j.checkLease()
}

// checkLease passes the latest end of the lease on to the state machine and the watchdog. If that end is
// near, it begins to terminate the job.
func (j *job) checkLease() {
	if end, held := leaseEnd(j.Locks); held && j.machine.FollowsLease() {
		j.machine.Renewed(end)
		if err := j.watchdog.send(j.machine.WatchdogDeadlines()); err != nil && j.child != 0 {
			j.warnWatchdogGone()
		}
	}
	if j.KillAfterIsExplicit {
		j.machine.Limited(holdLimitEnd(j.Locks))
	}
	if cause, due := j.machine.Expiring(steady.Now()); due {
		j.lose(j.expiryReason(cause), cause)
	}
}

// expiryReason says whether the session's lease or the hold limit is about to expire.
func (j *job) expiryReason(cause jobend.Cause) error {
	end, lives := j.l.Session().LeaseEnd()
	if cause == jobend.LimitAhead || lives && end > j.machine.LeaseEnd() {
		return ErrHoldLimitNear
	}
	return ErrLeaseNear
}

// warnWatchdogGone warns, once, that the command would now outlive a killed dlm.
func (j *job) warnWatchdogGone() {
	if j.warned {
		return
	}
	j.warned = true
	fmt.Fprintln(j.Stderr, "dlm: the watchdog has exited; if dlm is killed now, nothing will terminate", j.Subject())
}

// report tells the user about the processes that have not ended by themselves.
func (j *job) report(d decision) {
	if d.termedGroup {
		j.sent[unix.SIGTERM] = time.Now()
	}
	if len(d.Awaited) > 0 && !j.LeavesHelpers {
		fmt.Fprintf(j.Stderr, "dlm: %s is done; keeping the lock up to %s for what it has left: %s\n%s\n",
			j.Subject(), human.Duration(j.Linger), d.summary, LeftoverAdvice)
	}
	if len(d.Cancelled) > 0 && !j.LeavesHelpers {
		fmt.Fprintf(j.Stderr, "dlm: terminating what %s has left: %s\n", j.Subject(), d.summary)
	}
	if len(d.Overdue) > 0 && j.machine.Cancelled() && !j.toldOfKill {
		j.toldOfKill = true
		fmt.Fprintf(j.Stderr, "dlm: the cancelled job still had %s after %s; sending SIGKILL. --kill-after allows more time.\n",
			d.summary, human.Duration(j.KillAfter))
	}
	if j.lost == nil || j.unkillable {
		return
	}
	for _, p := range d.Overdue {
		if p.Foreign {
			j.unkillable = true
			fmt.Fprintf(j.Stderr,
				"dlm: cannot terminate process %d (%s), which runs as another user: IT CONTINUES WITHOUT THE LOCK. "+
					"Run 'dlm lock' as that user, or use the fencing token.\n", p.PID, awaitValue(j.stopper, processName, p.PID))
		}
	}
}
