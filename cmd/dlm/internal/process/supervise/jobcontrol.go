//go:build linux || darwin

package supervise

import (
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"dlm/cmd/dlm/internal/process/jobend"
	"dlm/internal/steady"
)

// A job stops at Ctrl-Z, or when it uses the terminal from the background. dlm then suspends itself, or
// hands the terminal over. A plain command's wait status tells which is needed, but wrappers hide that:
//
//	runuser -u            stops by SIGSTOP, whatever has stopped its child
//	su -c                 blocks Ctrl-Z, and its child's session gets no signal from the terminal
//	timeout --foreground  does not stop when its child needs the terminal
//	timeout               does not either, and also leaves the watchdog's group
//	dlm lock              has a group of its own for its command
//
// So the watchdog reports the stop signals that reach its group, which is the command's. A nested dlm
// sends that group the stop signals of its own job. "Key" in this file's names means Ctrl-Z, and
// "access" means a use of the terminal from the background. dlm acts on a report once it finds a stopped
// process.

// terminalStops are the signals by which a terminal stops a process group.
var terminalStops = []os.Signal{unix.SIGTSTP, unix.SIGTTIN, unix.SIGTTOU}

// stopTime is how long a process may take to stop after such a signal.
const stopTime = 5 * time.Second

// stops is what dlm knows about why its job stops.
type stops struct {
	// Until these times, a stopped process is attributed to Ctrl-Z, or to its use of the terminal.
	keyUntil, accessUntil time.Duration
	// Until staleUntil, a report of Ctrl-Z refers to the suspension that has just ended.
	staleUntil time.Duration
	// keyDue is the time by which the watchdog would have reported Ctrl-Z, if that had caused the stop
	// that dlm has found. It is 0 if dlm is not waiting for such a report.
	keyDue time.Duration
	// suspended: this nested dlm has passed Ctrl-Z on, and its job stays stopped until SIGCONT.
	suspended bool
	// paused are the process groups in sessions of `su -c` that dlm has stopped with SIGSTOP.
	paused []int
}

// awaitKey reports whether a stop in a job that has the terminal may still turn out to be Ctrl-Z. The
// watchdog may report SIGTTIN or SIGTTOU after dlm has already given the job the terminal. To resume the
// job on such a late report would undo a Ctrl-Z.
func (s *stops) awaitKey(now time.Duration) bool {
	if s.keyDue == 0 {
		s.keyDue = now + 2*broadcastTime
		s.accessUntil = now + stopTime
	}
	return now < s.keyDue
}

// onStopReport handles a stop signal that has reached the watchdog.
func (j *job) onStopReport(sig syscall.Signal) {
	now := steady.Now()
	switch {
	case sig != unix.SIGTSTP:
		j.accessUntil = now + stopTime
	case now >= j.staleUntil:
		j.keyUntil = now + stopTime
		j.relayKey(sig)
	}
	j.nextLook = now
}

// relayKey passes the signal of Ctrl-C, Ctrl-\ or Ctrl-Z on to a command that has left the foreground
// group.
func (j *job) relayKey(sig syscall.Signal) {
	if j.child != 0 && j.tty.isWith(j.group) {
		_ = unix.Kill(-j.child, sig) // fails unless it leads a group
	}
}

// onStop handles a stop of the command itself.
func (j *job) onStop(sig syscall.Signal) {
	switch {
	case j.lost != nil:
		j.signalCommand(unix.SIGCONT) // so that it can handle its SIGTERM
	case !j.tty.exists(): // there is no shell to notify: keep renewing the lock
	case awaitValue(j.stopper, hasResumed, j.child): // dlm has already handled this stop
	case sig == unix.SIGSTOP && !j.tty.isWith(j.child):
		j.nextLook = steady.Now() // without a report the stop is deliberate, and dlm keeps renewing
	case sig == unix.SIGSTOP, sig == unix.SIGTSTP:
		j.suspend(unix.SIGTSTP)
	case j.tty.give(j.commandGroup()):
		j.resume()
	default:
		j.suspend(sig)
	}
}

// commandGroup returns the group that the command has made for itself, or else the watchdog's.
func (j *job) commandGroup() int {
	if group, _ := unix.Getpgid(j.child); group == j.child {
		return group
	}
	return j.group
}

// findStops handles the stops that the command's wait status does not explain.
func (j *job) findStops(processes []jobend.Process) {
	now := steady.Now()
	some := func(is func(jobend.Process) bool) bool { return slices.ContainsFunc(processes, is) }
	anyStopped := some(func(p jobend.Process) bool { return p.Stopped })
	commandStopped := some(func(p jobend.Process) bool { return p.Stopped && p.PID == j.child })
	ownGroupStopped := some(func(p jobend.Process) bool { return p.Stopped && p.Group == j.child })
	leftoverStopped := j.child == 0 && anyStopped
	hasNestedDLM := some(func(p jobend.Process) bool { return p.Watchdog })
	afterKey := now < j.keyUntil
	if !anyStopped {
		j.keyDue = 0 // another process may have ended the stop
	}
	switch {
	case j.suspended:
	case afterKey && (commandStopped || leftoverStopped || some(j.machine.UnderSu)):
		j.suspend(unix.SIGTSTP)
	case afterKey && hasNestedDLM && anyStopped:
		j.stopGroup(processes)
		j.suspend(unix.SIGTSTP)
	case afterKey:
	case now < j.accessUntil && anyStopped:
		if j.tty.isWith(j.group) && j.awaitKey(now) {
			return
		}
		j.onAccess(j.group, true)
	case ownGroupStopped && !j.tty.isWith(j.child):
		j.onAccess(j.child, j.isNested()) // without a report, the stop may be deliberate
	case j.tty.given != 0:
		j.resumeLateSu(processes)
	}
}

// onAccess handles a group that is waiting for the terminal.
func (j *job) onAccess(group int, maySuspend bool) {
	switch {
	case j.tty.give(group):
		j.resume()
	case maySuspend && j.tty.given == 0: // else another part of the job has the terminal
		j.suspend(unix.SIGTTIN)
	}
}

// stopGroup stops the command's group, which misses Ctrl-Z while a nested job has the terminal. The
// watchdog has to keep running.
func (j *job) stopGroup(processes []jobend.Process) {
	for _, p := range processes {
		if p.Group == j.group {
			_ = unix.Kill(p.PID, unix.SIGSTOP)
		}
	}
}

// resumeLateSu resumes each su that is stopped although its child runs. su stops itself when its child
// stops, and may do so only after dlm has resumed both.
func (j *job) resumeLateSu(processes []jobend.Process) {
	for _, su := range processes {
		isStoppedChild := func(p jobend.Process) bool { return p.Parent == su.PID && p.Stopped }
		if su.Stopped && isSu(awaitValue(j.stopper, processName, su.PID)) && !slices.ContainsFunc(processes, isStoppedChild) {
			_ = unix.Kill(su.PID, unix.SIGCONT)
		}
	}
}

// isNested reports whether dlm runs in the group of another dlm's command.
func (j *job) isNested() bool { return awaitValue(j.stopper, isWatchdog, j.tty.own) }

// suspend stops dlm too, so that the shell sees the whole job stop. The lease is not renewed meanwhile,
// and the watchdog enforces it.
func (j *job) suspend(why syscall.Signal) {
	j.keyUntil = 0
	j.tty.reclaim()
	switch {
	case j.isNested(): // the enclosing dlm decides, and sends SIGCONT in the end
		if why == unix.SIGTSTP {
			j.suspended = true
			j.pauseUnderSu()
		} else {
			j.accessUntil = steady.Now() + stopTime // keep asking while a sibling has the terminal
		}
		_ = unix.Kill(j.tty.own, why)
		return
	case awaitValue(j.stopper, jobControl, os.Getppid()):
		j.pauseUnderSu()
		// Stop our own group, as Ctrl-Z would. Use SIGSTOP because Go keeps its SIGTSTP handler.
		awaitResumption(func() { _ = unix.Kill(0, unix.SIGSTOP) }, stopTime)
	}
	j.staleUntil = steady.Now() + broadcastTime
	j.tty.giveIfInteractive()
	j.resume()
}

// awaitResumption calls stop, and waits for SIGCONT. A stop takes effect only when the main thread gets
// a CPU, and this thread runs on until then. The wait has a limit, because the kernel discards a
// pending SIGCONT at the next Ctrl-Z.
func awaitResumption(stop func(), limit time.Duration) {
	resumed := make(chan os.Signal, 1)
	signal.Notify(resumed, unix.SIGCONT)
	defer signal.Stop(resumed)
	stop()
	select {
	case <-resumed:
	case <-time.After(limit):
	}
}

// pauseUnderSu stops the process groups that run in sessions of `su -c`. It uses SIGSTOP, because the
// kernel discards SIGTSTP in a session without job control.
func (j *job) pauseUnderSu() {
	for _, p := range j.observe() {
		if j.machine.UnderSu(p) && p.Group == p.Session && !slices.Contains(j.paused, p.Group) {
			j.paused = append(j.paused, p.Group)
			_ = unix.Kill(-p.Group, unix.SIGSTOP)
		}
	}
}

// resume continues the job. su is resumed after its child, or su would stop itself again.
func (j *job) resume() {
	for _, group := range slices.Backward(j.paused) {
		_ = unix.Kill(-group, unix.SIGCONT)
	}
	j.stops = stops{staleUntil: j.staleUntil}
	j.signalCommand(unix.SIGCONT)
}

// jobControl reports whether an ancestor in our session, normally a shell, could resume us. Without
// one the kernel would ignore SIGTSTP.
func jobControl(caller int) bool {
	own := unix.Getpgrp()
	for pid := caller; pid > 1; {
		pgrp, parent, ok := family(pid)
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
