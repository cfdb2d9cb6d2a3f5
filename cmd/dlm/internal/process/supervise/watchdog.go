//go:build linux || darwin

package supervise

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"slices"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"dlm/cmd/dlm/internal/process/jobend"
	"dlm/internal/slew"
	"dlm/internal/steady"
)

// The watchdog terminates the command when dlm cannot, because dlm was killed or suspended.
//
//	dlm --(fd 3): deadlines---------> watchdog    (leader of the command's process group)
//	 |  <-(fd 4): ready, acted, signals-- |
//	 |  <-(fd 5): journal---------------> | SIGTERM, SIGKILL
//	 +--------- starts ------------> command (same group) and its descendants (see tree)
//
// The watchdog leads the group for two reasons. The group is protected before the command joins it.
// And signals cannot reach the wrong group: a group's ID is not reused until its leader has been
// reaped, and dlm reaps the watchdog last. In return the watchdog receives every signal sent to
// the group, so it ignores all that it can. SIGKILL and SIGSTOP affect it along with the command.
//
// The watchdog is not the command's parent, although as the parent it could adopt all orphans. A parent
// in the group cannot tell `kill $PPID`, which it must pass on, from `kill 0`, which it must not. And a
// parent outside the group cannot report the signals that reach the group.

// One-byte messages from the watchdog to dlm.
const (
	msgReady  = 'r'
	msgActed  = 't' // sent before it signals the group
	msgSignal = 128 // plus the number of a signal that it received
)

// deadlines tells the watchdog when to send SIGTERM and SIGKILL. In memory the times are readings of
// steady.Now. On the pipe they are converted with steady.Shared, so that both processes agree on them.
// The zero value tells the watchdog to exit because the command has ended. If the pipe closes without
// that message, dlm has died.
type deadlines jobend.Deadlines

const deadlinesBytes = 16

func (r deadlines) encode() []byte {
	if r != (deadlines{}) {
		r = deadlines{steady.Shared(r.Term), steady.Shared(r.Kill)}
	}
	b := binary.LittleEndian.AppendUint64(make([]byte, 0, deadlinesBytes), uint64(r.Term))
	return binary.LittleEndian.AppendUint64(b, uint64(r.Kill))
}

func decodeDeadlines(b []byte) deadlines {
	r := deadlines{time.Duration(binary.LittleEndian.Uint64(b)), time.Duration(binary.LittleEndian.Uint64(b[8:]))}
	if r != (deadlines{}) {
		r = deadlines{steady.Own(r.Term), steady.Own(r.Kill)}
	}
	return r
}

// The watchdog receives its settings in these variables.
const (
	envKillAfter    = "DLM_GUARDED_KILL_AFTER"
	envSpareDaemons = "DLM_GUARDED_SPARE_DAEMONS"
)

func watchdogEnv(c Command) []string {
	return append(slices.Clone(c.WatchdogEnv),
		envKillAfter+"="+c.KillAfter.String(), envSpareDaemons+"="+strconv.FormatBool(c.SpareDaemons))
}

func watchdogConfig() (cfg jobend.Config) {
	cfg.KillAfter, _ = time.ParseDuration(os.Getenv(envKillAfter))
	cfg.SpareDaemons, _ = strconv.ParseBool(os.Getenv(envSpareDaemons))
	return cfg
}

// watchdog is dlm's handle on the watchdog process.
type watchdog struct {
	cmd  *exec.Cmd
	to   *os.File
	from *os.File
	// groupSignals delivers the signals that the watchdog received, and is closed when it exits.
	groupSignals chan syscall.Signal
	// acted is closed when it begins to terminate the job.
	acted chan struct{}
}

// startWatchdog returns once the watchdog has its first deadlines.
func startWatchdog(first jobend.Deadlines, env []string, journal *os.File) (*watchdog, error) {
	self, err := ownExecutable()
	if err != nil {
		return nil, err
	}
	orders, to, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer orders.Close()
	from, ready, err := os.Pipe()
	if err != nil {
		to.Close()
		return nil, err
	}
	cmd := exec.Command(self, WatchdogVerb)
	cmd.Args[0] = "dlm-guardian"
	if IsDetached() {
		cmd.Args[0] = jobend.HolderName
	}
	cmd.Stderr = os.Stderr
	cmd.Env = env
	cmd.ExtraFiles = []*os.File{orders, ready, journal}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	err = cmd.Start()
	ready.Close()
	if err != nil {
		to.Close()
		from.Close()
		return nil, err
	}
	wd := &watchdog{cmd: cmd, to: to, from: from, groupSignals: make(chan syscall.Signal, 64), acted: make(chan struct{})}
	err = wd.send(first)
	if err == nil {
		_, err = io.ReadFull(from, make([]byte, 1))
	}
	go wd.listen()
	if err != nil {
		wd.stop(func(syscall.Signal) {})
		wd.reap()
		return nil, fmt.Errorf("the watchdog did not start: %w", err)
	}
	return wd, nil
}

// listen reads the watchdog's messages until it exits.
func (wd *watchdog) listen() {
	defer close(wd.groupSignals)
	for msg := make([]byte, 1); ; {
		if _, err := io.ReadFull(wd.from, msg); err != nil {
			return
		}
		switch {
		case msg[0] == msgActed:
			close(wd.acted)
		case msg[0] >= msgSignal:
			select {
			case wd.groupSignals <- syscall.Signal(msg[0] - msgSignal):
			default:
			}
		}
	}
}

// group returns the ID of the command's process group.
func (wd *watchdog) group() int { return wd.cmd.Process.Pid }

// send passes on new deadlines, and fails if the watchdog has exited. It never blocks: if a
// suspended watchdog lets the pipe fill up, the message is dropped. A write deadline would not do,
// because it can pass before the write is attempted.
func (wd *watchdog) send(due jobend.Deadlines) error {
	raw, err := wd.to.SyscallConn()
	if err != nil {
		return err
	}
	var failed error
	err = raw.Write(func(fd uintptr) bool {
		for failed = unix.EINTR; errors.Is(failed, unix.EINTR); {
			_, failed = unix.Write(int(fd), deadlines(due).encode()) // non-blocking and atomic
		}
		return true
	})
	if errors.Is(failed, unix.EAGAIN) {
		failed = nil
	}
	return errors.Join(err, failed)
}

// stop ends the watchdog and reports whether it signalled the group. It passes on the last signals that
// the watchdog has received.
func (wd *watchdog) stop(onSignal func(syscall.Signal)) (acted bool) {
	_ = wd.send(jobend.Deadlines{})
	wd.to.Close()
	// It may have been stopped together with the group.
	kill := time.AfterFunc(time.Second, func() { _ = wd.cmd.Process.Kill() })
	defer kill.Stop()
	for sig := range wd.groupSignals { // closed when the watchdog exits
		onSignal(sig)
	}
	wd.from.Close()
	select {
	case <-wd.acted:
		return true
	default:
		return false
	}
}

// reap frees the group's ID, so no signal may be sent to the group afterwards. Call it after stop.
func (wd *watchdog) reap() { _ = wd.cmd.Wait() }

// The watchdog stays on the main thread, which Linux prefers for a process's signals. On another thread it
// could exit while a Ctrl-C is still pending there, and the cancelled job would count as finished.
// Only an init function can choose the main thread.
func init() {
	if len(os.Args) == 2 && os.Args[1] == WatchdogVerb {
		runtime.LockOSThread()
	}
}

// Watchdog is the main function of the watchdog process, and returns its exit code. It calls
// cleanUp if dlm has died and no process of the command remains. Writing to stderr must never
// block.
func Watchdog(stderr io.Writer, cleanUp func()) int {
	for sig := syscall.Signal(1); sig < 65; sig++ {
		switch sig {
		case syscall.SIGKILL, syscall.SIGSTOP, syscall.SIGCHLD, syscall.SIGURG, syscall.SIGPROF,
			syscall.SIGSEGV, syscall.SIGBUS, syscall.SIGFPE, syscall.SIGILL, syscall.SIGTRAP, syscall.SIGCONT:
		default:
			signal.Ignore(sig)
		}
	}
	finishReports := reportSignals()
	_ = os.Chdir("/") // keep no file system busy
	owned := watchdogsOwnedJob()
	w := &watchdogState{stderr: stderr, subject: owned.owner.Subject()}
	w.stopper = newStopper(watchdogConfig(), math.MaxInt64, os.Getppid(), os.Getpid(), os.NewFile(5, "journal"), owned)
	var err error
	w.timer, err = newAlarm()
	if err != nil {
		fmt.Fprintln(stderr, "dlm: watchdog:", err)
		return exitFailed
	}
	if unix.Getpgrp() != w.group {
		fmt.Fprintln(stderr, "dlm: watchdog: not a process group leader; this subcommand is internal")
		return exitUsage
	}
	for {
		over, err := w.wait()
		if err != nil {
			fmt.Fprintln(stderr, "dlm: watchdog:", err)
			w.parentGone = true
		}
		if over {
			finishReports()
			return 0
		}
		if w.act(steady.Now()) {
			cleanUp()
			return 0
		}
	}
}

// reportSignals tells dlm of each termination signal that reaches the group, so that dlm does not
// forward a duplicate, and of each stop signal. finish returns once the signals received so far have
// been reported.
func reportSignals() (finish func()) {
	got, done := make(chan os.Signal, 16), make(chan struct{})
	for _, sig := range slices.Concat(broadcast, terminalStops) {
		signal.Notify(got, sig)
	}
	go func() {
		defer close(done)
		for sig := range got {
			_, _ = unix.Write(4, []byte{msgSignal + byte(sig.(syscall.Signal))})
		}
	}()
	return func() {
		signal.Stop(got)
		close(got)
		<-done
	}
}

// watchdogState is the state inside the watchdog process.
type watchdogState struct {
	*stopper
	stderr     io.Writer
	subject    string // see Owner.Subject
	timer      alarm
	due        deadlines
	buf        []byte
	armed      bool // msgReady was sent
	parentGone bool // dlm has exited
	termSent   bool // the watchdog has begun to terminate the job
}

// exitPollInterval is how often the watchdog checks for remaining processes after SIGTERM.
const exitPollInterval = 50 * time.Millisecond

// maxSleep is the longest time between two readings of the clock. The timer runs while the machine
// is suspended, but may count less of that time than the clock does.
const maxSleep = time.Second

// sleepTime returns how long to wait next. It returns slightly too little, because NTP may slow down the
// timer but does not affect steady.Now.
func (w *watchdogState) sleepTime(now time.Duration) time.Duration {
	left := w.due.Term - now
	if w.termSent {
		left = min(exitPollInterval, w.due.Kill-now)
	}
	return min(slew.Nap(left), maxSleep)
}

// wait blocks until dlm sends a message, dlm exits, or the timer fires. over means that the
// watchdog can exit.
func (w *watchdogState) wait() (over bool, err error) {
	var sleep time.Duration // no limit: nothing is known yet
	if w.due != (deadlines{}) {
		sleep = max(w.sleepTime(steady.Now()), 1)
	}
	orders := []unix.PollFd{{Fd: 3, Events: unix.POLLIN}}
	if w.parentGone {
		orders = nil
	}
	if readable, err := w.timer.poll(orders, sleep); !readable {
		return false, err
	}
	return w.read()
}

// read consumes dlm's messages.
func (w *watchdogState) read() (over bool, err error) {
	chunk := make([]byte, 64*deadlinesBytes)
	n, err := unix.Read(3, chunk)
	switch {
	case errors.Is(err, unix.EINTR):
		return false, nil
	case err != nil:
		return false, fmt.Errorf("read: %w", err)
	case n == 0:
		w.parentGone = true
		w.tree.onDLMExit()
		return w.due == (deadlines{}), nil // before the first lease there is no command
	}
	w.buf = append(w.buf, chunk[:n]...)
	for ; len(w.buf) >= deadlinesBytes; w.buf = w.buf[deadlinesBytes:] {
		w.due = decodeDeadlines(w.buf)
		if w.due == (deadlines{}) {
			return true, nil
		}
	}
	if !w.armed && w.due != (deadlines{}) {
		w.armed = true
		w.report(msgReady)
	}
	return false, nil
}

// act sends the signals that are due. over means that no process of the command remains.
func (w *watchdogState) act(now time.Duration) (over bool) {
	if w.due == (deadlines{}) {
		return false
	}
	if !w.termSent && (w.parentGone || now >= w.due.Term) {
		w.termSent = true
		w.report(msgActed)
		signal.Ignore(unix.SIGTTOU) // or a message from the background could stop the group
		why := "dlm has stopped renewing the lock (is it suspended?)"
		if w.parentGone {
			why = "dlm has exited"
		}
		fmt.Fprintf(w.stderr, "dlm: watchdog: %s: terminating %s\n", why, w.subject)
	}
	if !w.termSent {
		return false
	}
	w.machine.TakeOver(now, w.due.Kill)
	if !w.machine.Killing(now) {
		return w.step().Release && w.parentGone
	}
	if !w.killTree() || !w.parentGone {
		_ = unix.Kill(-w.group, unix.SIGKILL)
		_ = unix.Kill(os.Getpid(), unix.SIGKILL) // it may have left the group; cleanUp must not run
	}
	return true
}

// killTree repeats SIGKILL, because the processes may fork meanwhile. It gives up after a second or 20
// tries, whichever comes later.
func (w *watchdogState) killTree() (none bool) {
	end := steady.Now() + time.Second
	for tries := 0; tries < 20 || steady.Now() < end; tries++ {
		if w.step().Release {
			return true
		}
		time.Sleep(time.Millisecond)
	}
	return false
}

func (w *watchdogState) report(b byte) { _, _ = unix.Write(4, []byte{b}) }
