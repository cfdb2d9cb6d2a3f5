package supervise

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"dlm/client"
	"dlm/internal/slew"
	"dlm/internal/steady"
)

// LookPath finds the command as a shell does.
func LookPath(name string) (string, error) {
	path, err := exec.LookPath(name)
	switch {
	case err == nil, errors.Is(err, exec.ErrDot):
		return path, nil
	case errors.Is(err, exec.ErrNotFound), errors.Is(err, fs.ErrNotExist):
		return "", &StartError{ExitNotFound, err}
	}
	return "", &StartError{ExitCannotRun, err}
}

// Exec makes this process the command. The command, and what it starts, inherit the connection; its number is one that scripts do not
// use for themselves.
func Exec(conn net.Conn, path string, argv, env []string) error {
	f, err := conn.(*net.UnixConn).File()
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err = unix.FcntlInt(f.Fd(), unix.F_DUPFD, 200); err != nil {
		return err
	}
	return &StartError{ExitCannotRun, fmt.Errorf("%s: %w", path, unix.Exec(path, argv, env))}
}

// passedOn are the signals that go to the command's group.
var passedOn = []os.Signal{
	unix.SIGHUP, unix.SIGINT, unix.SIGQUIT, unix.SIGTERM, unix.SIGUSR1, unix.SIGUSR2, unix.SIGALRM,
	unix.SIGWINCH, unix.SIGTSTP, unix.SIGCONT,
}

// broadcast are those that somebody may send to dlm and to the command alike, as systemd does when it stops a unit. A command that gets the
// second one may take it for "at once".
var broadcast = []os.Signal{unix.SIGHUP, unix.SIGINT, unix.SIGQUIT, unix.SIGTERM}

// broadcastTime is how far apart the processes of a unit get their signals.
const broadcastTime = 250 * time.Millisecond

// lostGrace is how long the command has between TERM and KILL when the lock is lost without notice (revoked).
const lostGrace = 2 * time.Second

// leftoverGrace is how long processes that the command left behind have between TERM and KILL.
const leftoverGrace = 2 * time.Second

// job is a command that runs under a lock.
type job struct {
	stderr  io.Writer
	explain func(error) string

	l     *client.Lock   // the one that is lost, once one is
	locks []*client.Lock // all that the command runs under
	span  time.Duration  // a full lease: TTL or hold limit
	leave bool           // what the command leaves behind
	hurry time.Duration  // the latest time for KILL once the lock is lost; 0 = it is not
	guard *guardian
	tty   *terminal
	child int
	// signals that dlm gets.
	signals <-chan os.Signal
	// What a service manager sends to all processes of a unit the command gets from there: see got.
	waiting   map[syscall.Signal]int       // that we got, and the group perhaps too
	sent      map[syscall.Signal]time.Time // when we handed one on
	elsewhere map[syscall.Signal]time.Time // when the group got one that was not ours
	overdue   chan syscall.Signal
	end       time.Duration // last known end of the lease
	// lost is why the command is being ended; nil while all is well.
	lost   error
	killed bool
	beyond bool // part of the command may not be ended by us
	warned bool
	code   int
}

// Run runs the command and returns its exit code and, if it had to be ended, why.
func Run(c Command) (code int, lost, err error) {
	locks := c.Locks
	l := locks[len(locks)-1]
	end, held := leaseEnd(locks)
	if !held {
		return 0, Loss(locks), nil
	}
	j := &job{
		stderr: c.Stderr, explain: c.Explain,
		signals: c.Signals, l: l, locks: locks, span: l.Session().TTL(), end: end, leave: c.LeaveRunning,
		waiting: map[syscall.Signal]int{}, sent: map[syscall.Signal]time.Time{}, elsewhere: map[syscall.Signal]time.Time{},
		overdue: make(chan syscall.Signal, 64),
	}
	if c.HoldLimit > 0 {
		j.span = min(j.span, c.HoldLimit)
	}
	if j.guard, err = startGuardian(j.guardianDue(), c.WatchdogEnv); err != nil {
		return 0, nil, err
	}
	j.tty = openTerminal(j.guard.group())
	defer j.tty.close()
	err = j.run(c.Path, c.Args, c.Env)
	j.tty.reclaim()
	if j.guard.dismiss() && j.lost == nil {
		j.lost = ErrWatchdog
	}
	if j.beyond {
		j.lost = fmt.Errorf("%w: %w", ErrOtherUser, j.lost)
	}
	return j.code, j.lost, err
}

// due is when the command must be told and when it must be gone, by the last known lease.
func (j *job) due() record {
	r := record{
		term: max(j.end-min(j.span/4, 10*time.Second), 1),
		kill: max(j.end-min(j.span/20, 2*time.Second), 1),
	}
	if j.hurry > 0 {
		r.kill = min(r.kill, j.hurry)
	}
	return r
}

// guardianDue is a little later: the guardian is for when we are not there.
func (j *job) guardianDue() record {
	due, slack := j.due(), min(j.span/50, 200*time.Millisecond)
	return record{due.term + slack, due.kill + slack}
}

func (j *job) run(path string, argv, env []string) error {
	j.tty.hand()
	p, err := os.StartProcess(path, argv, &os.ProcAttr{
		Env:   env,
		Files: []*os.File{os.Stdin, os.Stdout, os.Stderr},
		Sys:   &syscall.SysProcAttr{Setpgid: true, Pgid: j.guard.group()},
	})
	if err != nil {
		code := ExitCannotRun
		if errors.Is(err, fs.ErrNotExist) {
			code = ExitNotFound
		}
		return &StartError{code, err}
	}
	j.child = p.Pid
	_ = p.Release() // stops are wanted too: waitChild reaps it
	defer reapOrphans(j.child, j.guard.group())()
	changes := make(chan syscall.WaitStatus)
	go waitChild(j.child, changes)
	j.watch(changes)
	j.sweep()
	return nil
}

// Notify has signals delivered, but for those that whoever started dlm had ignored: the command shall ignore them too.
func Notify(signals chan<- os.Signal) {
	for _, sig := range passedOn {
		if !signal.Ignored(sig) {
			signal.Notify(signals, sig)
		}
	}
}

// waitChild reports every stop and the end of the child.
func waitChild(pid int, changes chan<- syscall.WaitStatus) {
	for {
		var ws syscall.WaitStatus
		_, err := syscall.Wait4(pid, &ws, syscall.WUNTRACED, nil)
		if errors.Is(err, syscall.EINTR) {
			continue
		}
		if err != nil {
			ws = exitFailed << 8 // cannot be: it is our child
		}
		changes <- ws
		if err != nil || !ws.Stopped() {
			return
		}
	}
}

// grace is how long the command may go on after a loss that was not foreseen. After a revoke the next holder waits for our release.
// When time has run out and we did not see it come, since the machine was stopped, somebody else may have the lock already.
func grace(why error) time.Duration {
	if errors.Is(why, client.ErrExpired) || errors.Is(why, client.ErrHoldLimit) {
		return 0
	}
	return lostGrace
}

// watch returns when the command has exited.
func (j *job) watch(changes <-chan syscall.WaitStatus) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	lost := firstLost(j.locks)
	heard := j.guard.heard
	for {
		select {
		case ws := <-changes:
			switch {
			case ws.Stopped():
				j.stopped(ws.StopSignal())
			case ws.Signaled():
				j.code = ExitSignal + int(ws.Signal())
				return
			default:
				j.code = ws.ExitStatus()
				return
			}
		case sig := <-j.signals:
			j.got(sig.(syscall.Signal))
		case sig, ok := <-heard:
			if !ok {
				heard = nil
				continue
			}
			j.heard(sig)
		case sig := <-j.overdue:
			j.passLate(sig)
		case j.l = <-lost:
			lost = nil
			j.hurry = steady.Now() + grace(j.l.Err())
			j.endCommand(j.l.Err())
		case <-timer.C:
		}
		timer.Reset(j.check())
	}
}

// check renews what is known of the lease, does what is due, and says when to look again.
func (j *job) check() time.Duration {
	if end, held := leaseEnd(j.locks); held && j.lost == nil {
		j.end = end
		if err := j.guard.tell(j.guardianDue()); err != nil {
			j.guardianGone()
		}
	}
	due, now := j.due(), steady.Now()
	if now >= due.term {
		j.endCommand(j.whyClose())
	}
	if now >= due.kill && !j.killed {
		j.killed = true
		signalGroup(j.guard.group(), unix.SIGKILL)
		j.tellBeyond()
	}
	if j.killed {
		return time.Second
	}
	if j.lost != nil {
		return max(min(slew.Nap(due.kill-now), time.Second), time.Millisecond)
	}
	// Renewals come every third of the TTL; the guardian should know of each early.
	return max(min(slew.Nap(due.term-now), j.span/20, time.Second), 5*time.Millisecond)
}

// tellBeyond names what of the command we may not end: what has become root, say with sudo, works on without the lock.
func (j *job) tellBeyond() {
	for _, pid := range members(j.guard.group()) {
		if errors.Is(unix.Kill(pid, 0), unix.EPERM) {
			j.beyond = true
			fmt.Fprintf(j.stderr, "dlm: cannot terminate process %d (%s), which runs as another user: IT CONTINUES WITHOUT THE LOCK. "+
				"Run 'dlm lock' as that user, or use the fencing token.\n", pid, processName(pid))
		}
	}
}

// whyClose is why the lease is about to end: either the session's does too, or it is the hold limit.
func (j *job) whyClose() error {
	if end, lives := j.l.Session().LeaseEnd(); lives && end > j.end {
		return ErrHoldLimitNear
	}
	return ErrLeaseNear
}

// guardianGone: without it the command would outlive a killed dlm under a lost lock.
func (j *job) guardianGone() {
	if j.warned {
		return
	}
	j.warned = true
	fmt.Fprintln(j.stderr, "dlm: the watchdog has exited; if dlm is killed now, nothing will terminate the command")
}

// endCommand sends TERM once; KILL follows when it is due.
func (j *job) endCommand(why error) {
	if j.lost != nil {
		return
	}
	j.lost = why
	fmt.Fprintf(j.stderr, "dlm: lock %q (token %d): %s: terminating the command\n", j.l.Name(), j.l.Token(), j.explain(why))
	signalGroup(j.guard.group(), unix.SIGTERM)
}

// got is a signal of ours. The command gets it, unless it has it already.
func (j *job) got(sig syscall.Signal) {
	if !slices.Contains(broadcast, os.Signal(sig)) {
		j.pass(sig)
		return
	}
	if time.Since(j.elsewhere[sig]) < broadcastTime {
		delete(j.elsewhere, sig) // one is one
		return
	}
	j.waiting[sig]++
	time.AfterFunc(broadcastTime, func() { j.overdue <- sig })
}

// heard is a signal that the group got, from us or from elsewhere.
func (j *job) heard(sig syscall.Signal) {
	switch {
	case time.Since(j.sent[sig]) < broadcastTime:
	case j.waiting[sig] > 0:
		j.waiting[sig]--
	default:
		j.elsewhere[sig] = time.Now()
	}
}

// passLate hands on what the group has not got from elsewhere.
func (j *job) passLate(sig syscall.Signal) {
	if j.waiting[sig] > 0 {
		j.waiting[sig]--
		j.sent[sig] = time.Now()
		j.pass(sig)
	}
}

// pass hands a signal of ours on.
func (j *job) pass(sig syscall.Signal) {
	if sig == unix.SIGCONT {
		// The shell's fg or bg. Whoever was stopped goes on.
		j.tty.hand()
	}
	_ = unix.Kill(-j.guard.group(), sig)
}

// stopped: the command was stopped (Ctrl-Z, or it wants a terminal that it does not have). Like every job it stops as a
// whole, so that the shell notices: dlm too. Nothing is renewed meanwhile; the guardian watches the lease.
func (j *job) stopped(sig syscall.Signal) {
	if j.lost != nil {
		signalGroup(j.guard.group(), unix.SIGTERM) // wakes it
		return
	}
	if (sig == unix.SIGTTIN || sig == unix.SIGTTOU) && j.tty.lend() {
		_ = unix.Kill(-j.guard.group(), unix.SIGCONT)
		return
	}
	if sig == unix.SIGSTOP || !j.tty.there() {
		// Somebody's deliberate doing, or nobody to tell: the lock is kept.
		return
	}
	j.tty.reclaim()
	if jobControl() {
		// The rest of our job too, as with any Ctrl-Z. STOP, because Go keeps its handler for TSTP.
		_ = unix.Kill(0, unix.SIGSTOP)
		time.Sleep(20 * time.Millisecond) // here we stand still until CONT
	}
	j.tty.hand()
	_ = unix.Kill(-j.guard.group(), unix.SIGCONT)
}

// jobControl: is there a shell above us, in our session, that could continue us? (If not the kernel would ignore TSTP.)
func jobControl() bool {
	own := unix.Getpgrp()
	for pid := os.Getppid(); pid > 1; {
		_, pgrp, parent, ok := stat(pid)
		if !ok {
			return false
		}
		if pgrp != own {
			sid, err := unix.Getsid(pid)
			mine, _ := unix.Getsid(0)
			return err == nil && sid == mine
		}
		pid = parent
	}
	return false
}

// sweep ends what the command left in its group: it would run on without the lock. With --leave-running it may, unless the lock was lost.
func (j *job) sweep() {
	group := j.guard.group()
	left := members(group)
	if len(left) == 0 || j.leave && j.lost == nil {
		return
	}
	if j.lost == nil {
		what := "1 process"
		if len(left) > 1 {
			what = fmt.Sprintf("%d processes", len(left))
		}
		fmt.Fprintf(j.stderr, "dlm: the command exited and left %s running (%s); terminating its process group. To keep processes "+
			"running without the lock, use setsid or --leave-running; nohup is not enough.\n",
			what, processName(left[0]))
		signalGroup(group, unix.SIGTERM)
	}
	grace := steady.Now() + leftoverGrace
	for len(left) > 0 {
		if end, held := leaseEnd(j.locks); held {
			j.end = end
			_ = j.guard.tell(j.guardianDue())
		}
		kill := j.due().kill
		if j.lost == nil {
			kill = min(kill, grace)
		}
		if steady.Now() >= kill {
			for _, pid := range left { // not the guardian: it is still needed
				_ = unix.Kill(pid, unix.SIGKILL)
			}
		}
		time.Sleep(20 * time.Millisecond)
		left = members(group)
	}
}
