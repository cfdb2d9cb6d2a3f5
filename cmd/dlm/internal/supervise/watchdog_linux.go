package supervise

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"dlm/internal/slew"
	"dlm/internal/steady"
)

// The guardian ends the command when dlm cannot: when dlm was killed or stopped.
//
//	dlm --pipe (fd 3): lease ends--> guardian     (leader of the command's process group)
//	 |    <--(fd 4): ready, acted--     | TERM, KILL
//	 +--------- starts ------------> command and its children (same group)
//
// It leads the group so that there is no moment without protection (the group is guarded before the command is in it)
// and no doubt whom a signal goes to: a group's number cannot be used again while its leader lives or was not reaped,
// and dlm reaps the guardian last. The price: it gets every signal that goes to the group. It ignores all that can be
// ignored; KILL ends it with everybody else, which is right, and STOP stops it with everybody else, until CONT.

// What the guardian says to dlm.
const (
	sayReady = 'r'
	sayActed = 't' // before it sends the group a signal
	sayHeard = 128 // plus the number of a signal that it got
)

// record is one message to the guardian: when to send TERM and KILL, by package steady's clock (on the pipe: as it is shared). Both 0:
// the command has ended, go. The pipe's end without that: dlm is gone.
type record struct{ term, kill time.Duration }

const recordBytes = 16

func (r record) encode() []byte {
	if r != (record{}) {
		r = record{steady.Shared(r.term), steady.Shared(r.kill)}
	}
	b := binary.LittleEndian.AppendUint64(make([]byte, 0, recordBytes), uint64(r.term))
	return binary.LittleEndian.AppendUint64(b, uint64(r.kill))
}

func decodeRecord(b []byte) record {
	r := record{time.Duration(binary.LittleEndian.Uint64(b)), time.Duration(binary.LittleEndian.Uint64(b[8:]))}
	if r != (record{}) {
		r = record{steady.Own(r.term), steady.Own(r.kill)}
	}
	return r
}

// guardian is dlm's end.
type guardian struct {
	cmd  *exec.Cmd
	to   *os.File
	from *os.File
	// heard are the signals that it got, closed at its end; acted is true then if it had to act.
	heard chan syscall.Signal
	acted bool
}

// startGuardian returns when the group is guarded.
func startGuardian(first record, env []string) (*guardian, error) {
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
	cmd := exec.Command("/proc/self/exe", WatchdogVerb)
	cmd.Args[0] = "dlm-guardian"
	cmd.Stderr = os.Stderr
	cmd.Env = env
	cmd.ExtraFiles = []*os.File{orders, ready}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	err = cmd.Start()
	ready.Close()
	if err != nil {
		to.Close()
		from.Close()
		return nil, err
	}
	gd := &guardian{cmd: cmd, to: to, from: from, heard: make(chan syscall.Signal, 64)}
	err = gd.tell(first)
	if err == nil {
		_, err = io.ReadFull(from, make([]byte, 1))
	}
	go gd.listen()
	if err != nil {
		gd.dismiss()
		return nil, fmt.Errorf("the watchdog did not start: %w", err)
	}
	return gd, nil
}

// listen takes what the guardian says until it ends.
func (gd *guardian) listen() {
	defer close(gd.heard)
	for said := make([]byte, 1); ; {
		if _, err := io.ReadFull(gd.from, said); err != nil {
			return
		}
		switch {
		case said[0] == sayActed:
			gd.acted = true
		case said[0] >= sayHeard:
			select {
			case gd.heard <- syscall.Signal(said[0] - sayHeard):
			default:
			}
		}
	}
}

// group is the process group that it guards.
func (gd *guardian) group() int { return gd.cmd.Process.Pid }

// tell fails when the guardian is gone. A stopped guardian reads nothing: then the pipe gets full, and what does not go in
// is left out, because dlm must not get stuck. There is no deadline, which may pass before anything was tried.
func (gd *guardian) tell(r record) error {
	raw, err := gd.to.SyscallConn()
	if err != nil {
		return err
	}
	var failed error
	err = raw.Write(func(fd uintptr) bool {
		for failed = unix.EINTR; errors.Is(failed, unix.EINTR); {
			_, failed = unix.Write(int(fd), r.encode()) // the pipe does not block, and takes a record whole or not at all
		}
		return true
	})
	if errors.Is(failed, unix.EAGAIN) {
		failed = nil
	}
	return errors.Join(err, failed)
}

// dismiss ends the guardian and reports whether it had to act.
func (gd *guardian) dismiss() (acted bool) {
	_ = gd.tell(record{})
	gd.to.Close()
	ended := make(chan struct{})
	go func() {
		// It may have been stopped together with the group.
		select {
		case <-ended:
		case <-time.After(time.Second):
			_ = gd.cmd.Process.Kill()
		}
	}()
	for range gd.heard { // ends with the guardian
	}
	gd.from.Close()
	_ = gd.cmd.Wait()
	close(ended)
	return gd.acted
}

// Watchdog is the guardian's end. Its own group is the one that it guards.
func Watchdog(stderr io.Writer, cleanUp func()) int {
	for sig := syscall.Signal(1); sig < 65; sig++ {
		switch sig {
		case syscall.SIGKILL, syscall.SIGSTOP, syscall.SIGCHLD, syscall.SIGURG, syscall.SIGPROF,
			syscall.SIGSEGV, syscall.SIGBUS, syscall.SIGFPE, syscall.SIGILL, syscall.SIGTRAP, syscall.SIGCONT:
		default:
			signal.Ignore(sig)
		}
	}
	hear()
	_ = os.Chdir("/") // keep no file system busy
	w := &watch{stderr: stderr, timer: -1, group: os.Getpid()}
	var err error
	if w.timer, err = unix.TimerfdCreate(unix.CLOCK_BOOTTIME, unix.TFD_CLOEXEC); err != nil {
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
			w.gone = true
		}
		if over {
			return 0
		}
		if w.act(steady.Now()) {
			cleanUp()
			return 0
		}
	}
}

// hear tells dlm of the signals that a service manager sends to every process of a unit: the command has those already.
func hear() {
	got := make(chan os.Signal, 16)
	for _, sig := range broadcast {
		signal.Notify(got, sig)
	}
	go func() {
		for sig := range got {
			_, _ = unix.Write(4, []byte{sayHeard + byte(sig.(syscall.Signal))})
		}
	}()
}

// watch is what the guardian knows.
type watch struct {
	stderr io.Writer
	timer  int
	group  int
	due    record
	buf    []byte
	armed  bool // "ready" was said
	gone   bool // dlm is
	told   bool // the group was sent TERM
}

// lookAround is how often a guardian that has sent TERM looks whether anybody is left.
const lookAround = 50 * time.Millisecond

// lookAgain is how often it looks at the clock at least. The timer runs on while the machine sleeps, but it may count less of that than
// the clock does.
const lookAgain = time.Second

// nap is how long to wait at a time: time daemons change the rate of the timer, not of the clock.
func (w *watch) nap(now time.Duration) time.Duration {
	left := w.due.term - now
	if w.told {
		left = min(lookAround, w.due.kill-now)
	}
	return min(slew.Nap(left), lookAgain)
}

// wait until dlm says something, or goes, or it is time to look whether something is due. over: dlm says that all is done.
func (w *watch) wait() (over bool, err error) {
	var spec unix.ItimerSpec // disarmed: nothing is known yet
	if w.due != (record{}) {
		spec.Value = unix.NsecToTimespec(int64(max(w.nap(steady.Now()), 1)))
	}
	if err := unix.TimerfdSettime(w.timer, 0, &spec, nil); err != nil {
		return false, fmt.Errorf("timer: %w", err)
	}
	fds := []unix.PollFd{{Fd: int32(w.timer), Events: unix.POLLIN}, {Fd: 3, Events: unix.POLLIN}}
	if w.gone {
		fds = fds[:1]
	}
	if _, err := unix.Poll(fds, -1); err != nil && !errors.Is(err, unix.EINTR) {
		return false, fmt.Errorf("poll: %w", err)
	}
	if w.gone || fds[1].Revents == 0 {
		return false, nil
	}
	return w.read()
}

// read takes what dlm has sent.
func (w *watch) read() (over bool, err error) {
	chunk := make([]byte, 64*recordBytes)
	n, err := unix.Read(3, chunk)
	switch {
	case errors.Is(err, unix.EINTR):
		return false, nil
	case err != nil:
		return false, fmt.Errorf("read: %w", err)
	case n == 0:
		w.gone = true
		return w.due == (record{}), nil // before the first lease there is no command
	}
	w.buf = append(w.buf, chunk[:n]...)
	for ; len(w.buf) >= recordBytes; w.buf = w.buf[recordBytes:] {
		if w.due = decodeRecord(w.buf); w.due == (record{}) {
			return true, nil
		}
	}
	if !w.armed && w.due != (record{}) {
		w.armed = true
		w.say(sayReady)
	}
	return false, nil
}

// act does what is due. over: nobody is left.
func (w *watch) act(now time.Duration) (over bool) {
	if w.due == (record{}) {
		return false
	}
	if !w.told && (w.gone || now >= w.due.term) {
		w.told = true
		w.say(sayActed)
		why := "dlm has stopped renewing the lock (is it suspended?)"
		if w.gone {
			why = "dlm has exited"
		}
		fmt.Fprintf(w.stderr, "dlm: watchdog: %s: terminating the command\n", why)
		signalGroup(w.group, unix.SIGTERM)
	}
	if now >= w.due.kill {
		if w.gone && killMembers(w.group) {
			return true
		}
		// Ends the guardian too.
		signalGroup(w.group, unix.SIGKILL)
		return true
	}
	return w.told && w.gone && len(members(w.group)) == 0
}

func (w *watch) say(b byte) { _, _ = unix.Write(4, []byte{b}) }
