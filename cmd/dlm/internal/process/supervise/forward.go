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

// forwarded lists the signals that are forwarded to the command's process group.
var forwarded = []os.Signal{
	unix.SIGHUP, unix.SIGINT, unix.SIGQUIT, unix.SIGTERM, unix.SIGUSR1, unix.SIGUSR2, unix.SIGALRM,
	unix.SIGWINCH, unix.SIGTSTP, unix.SIGCONT,
}

// broadcast lists the signals that may be sent to both dlm and the command, as systemd does when it
// stops a unit. They must not arrive twice: a command may treat a second one as "exit now".
var broadcast = []os.Signal{unix.SIGHUP, unix.SIGINT, unix.SIGQUIT, unix.SIGTERM}

// broadcastTime is the longest expected delay between two processes receiving one broadcast.
const broadcastTime = 250 * time.Millisecond

// duplicates tracks the broadcast signals, so that dlm does not forward one that the command's group has
// already received. See onSignal.
type duplicates struct {
	waiting  map[syscall.Signal]int       // received by dlm, not yet seen in the group
	sent     map[syscall.Signal]time.Time // when dlm last sent each to the group
	external map[syscall.Signal]time.Time // when the group last received each from another sender
	overdue  chan syscall.Signal          // delivers a waiting signal after broadcastTime
}

func newDuplicates() duplicates {
	return duplicates{
		waiting: map[syscall.Signal]int{}, sent: map[syscall.Signal]time.Time{},
		external: map[syscall.Signal]time.Time{}, overdue: make(chan syscall.Signal, 64),
	}
}

// Notify relays the forwarded signals to the channel. Signals that dlm's parent ignored stay
// ignored, so that the command inherits that setting. Ctrl-Z suspends a detached dlm with its script.
func Notify(signals chan<- os.Signal) {
	for _, sig := range forwarded {
		if !signal.Ignored(sig) && !(IsDetached() && sig == unix.SIGTSTP) {
			signal.Notify(signals, sig)
		}
	}
}

// onSignal forwards a signal that dlm received. A broadcast signal is delayed by broadcastTime, and
// dropped if the group receives it directly.
func (j *job) onSignal(sig syscall.Signal) {
	if j.Detached != nil {
		j.witness(sig, true)
		return
	}
	if !slices.Contains(broadcast, os.Signal(sig)) {
		j.forward(sig)
		return
	}
	j.OnSignal()
	j.request(sig, false)
	if sig == unix.SIGINT {
		j.interrupt = InterruptSelf
	}
	if time.Since(j.external[sig]) < broadcastTime {
		delete(j.external, sig) // each broadcast cancels only one signal
		return
	}
	j.waiting[sig]++
	time.AfterFunc(broadcastTime, func() { j.overdue <- sig })
}

// reportLateSignals calls OnSignal for each broadcast signal that dlm has received since the job ended.
func (j *job) reportLateSignals() {
	for range len(j.Signals) {
		if slices.Contains(broadcast, <-j.Signals) {
			j.OnSignal()
		}
	}
}

// onGroupSignal records a signal that the watchdog saw in the group, whoever sent it.
func (j *job) onGroupSignal(sig syscall.Signal) {
	if j.Detached != nil {
		j.witness(sig, false)
		return
	}
	if slices.Contains(terminalStops, os.Signal(sig)) {
		j.onStopReport(sig)
		return
	}
	j.OnSignal() // again for a forwarded signal, which reaches the job only now
	switch {
	case time.Since(j.sent[sig]) < broadcastTime:
		return
	case j.waiting[sig] > 0:
		j.waiting[sig]--
	default:
		j.external[sig] = time.Now()
		if sig == unix.SIGINT || sig == unix.SIGQUIT {
			j.relayKey(sig)
		}
	}
	if sig == unix.SIGINT && j.tty.given != 0 && j.interrupt == NoInterrupt {
		j.interrupt = InterruptGroup
	}
	if sig != unix.SIGTERM || j.sent[sig].IsZero() { // else it may be dlm's own SIGTERM, reported late
		j.request(sig, true)
	}
}

// witness records a signal to a detached dlm or its watchdog, and forwards none. Their roles are swapped:
// dlm is in the script's process group, and the watchdog is outside it.
func (j *job) witness(sig syscall.Signal, inGroup bool) {
	if slices.Contains(broadcast, os.Signal(sig)) {
		j.OnSignal()
		j.request(sig, inGroup)
	}
}

// request tells the jobend.Machine of a signal that asks the job to end.
func (j *job) request(sig syscall.Signal, inGroup bool) {
	wasCut := j.machine.Cut() != jobend.Uncut
	j.machine.Signaled(steady.Now(), jobend.Request{Term: sig == unix.SIGTERM, InGroup: inGroup, Signal: 1 << (sig - 1)})
	if !wasCut && j.machine.Cut() == jobend.Interrupted {
		j.code = ExitSignal + int(sig)
	}
	j.nextLook = steady.Now()
}

// forwardOverdue forwards a delayed signal that the group has not received directly.
func (j *job) forwardOverdue(sig syscall.Signal) {
	if j.waiting[sig] > 0 {
		j.waiting[sig]--
		j.forward(sig)
	}
}

// forward passes a signal on to the command.
func (j *job) forward(sig syscall.Signal) {
	switch sig {
	case unix.SIGTERM:
		j.machine.ForwardTerm()
		return
	case unix.SIGTSTP: // treat the coming stop as Ctrl-Z, even before the watchdog reports it
		j.keyUntil = steady.Now() + stopTime
	case unix.SIGCONT: // the shell's fg or bg resumes the job
		j.tty.giveIfInteractive()
		j.resume()
		return
	}
	j.sent[sig] = time.Now()
	j.signalCommand(sig)
}

// signalCommand signals the command's group, and one that the command has made for itself.
func (j *job) signalCommand(sig syscall.Signal) {
	_ = unix.Kill(-j.watchdog.group(), sig)
	if j.child != 0 {
		_ = unix.Kill(-j.child, sig) // fails unless it leads a group
	}
}
