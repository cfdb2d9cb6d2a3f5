package supervise

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"dlm/cmd/dlm/internal/process/jobend"
	"dlm/cmd/dlm/internal/process/jobowner"
)

// This file starts the detached dlm. owner_linux.go has its job.

// envOwner tells a detached dlm and its watchdog who the owner is.
const envOwner = "DLM_GUARDED_OWNER"

// FindOwner returns the runner of the GitHub job that this process belongs to, or else the shell that
// reads its output. The error says why that process cannot own a hold.
func FindOwner(runner bool) (Owner, error) {
	choose := jobowner.Script
	if runner {
		choose = jobowner.Runner
	}
	line := ancestry()
	if len(line) == 0 {
		return Owner{}, errors.New("dlm cannot read /proc")
	}
	p, err := choose(line)
	if err == nil {
		_, err = unusedMarkLimit(p.PID)
	}
	owner := jobend.Owner{ID: p.ID, Group: p.Group, Runner: runner, SessionPerStep: runner && p.Name == jobowner.Act}
	return Owner{Owner: owner, Session: p.Session, Title: p.Title(), GitLab: p.Forked && !runner}, err
}

// IsCalledBy reports whether the owner with this process ID has called this process itself, rather than
// through another shell.
func IsCalledBy(owner int) bool { return jobowner.IsCalledBy(ancestry(), owner) }

// ancestry describes this process, its parent, and so on.
func ancestry() (line []jobowner.Process) {
	output := descriptor(os.Getpid(), 1)
	for p, ok := stat(os.Getpid()); ok; p, ok = stat(p.parent) {
		a := jobowner.Process{
			Process: p.describe(), Name: p.name, Args: arguments(p.pid), Env: environment(p.pid), Forked: p.forked,
			Pipes: descriptors(p.pid), Input: descriptor(p.pid, 0),
		}
		a.Foreign, a.IgnoresStops = isForeign(p.pid), ignoresStops(p.ignored)
		a.Program, _ = os.Readlink(fmt.Sprintf("/proc/%d/exe", p.pid))
		maps.DeleteFunc(a.Pipes, func(_ int, target string) bool { return !isPipe(target) })
		a.ReadsOutput = slices.Contains(slices.Collect(maps.Values(a.Pipes)), output)
		line = append(line, a)
	}
	return line
}

// OriginalEnvironment returns the variables with which this process was started.
func OriginalEnvironment() []string { return environment(os.Getpid()) }

// StartDetached runs this command line again, as a detached dlm, and returns a connection to it.
//
// It joins a script's process group, so that it learns of the signals which that group gets. A runner
// signals only single steps, and may kill the group of a step that has ended.
func StartDetached(o Owner) (*os.Process, *os.File, error) {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, nil, err
	}
	ours, theirs := os.NewFile(uintptr(pair[0]), "detached dlm"), os.NewFile(uintptr(pair[1]), "dlm")
	defer theirs.Close()
	attr := &os.ProcAttr{
		Env:   append(OriginalEnvironment(), o.variable()),
		Files: []*os.File{os.Stdin, theirs, os.Stderr},
		Sys:   &syscall.SysProcAttr{Setpgid: true, Pgid: o.Group},
	}
	if o.Runner {
		attr.Sys = &syscall.SysProcAttr{Setsid: true}
	}
	self, _ := ownExecutable()
	p, err := os.StartProcess(self, slices.Concat([]string{jobend.HolderName}, os.Args[1:]), attr)
	if err != nil {
		ours.Close()
		return nil, nil, err
	}
	return p, ours, nil
}

func (o Owner) variable() string {
	text, _ := json.Marshal(o) // it has only numbers and text
	return envOwner + "=" + string(text)
}

// takeOwner reads envOwner and removes it, so that the job does not inherit it. Without that variable it
// returns the zero value.
func takeOwner() (o Owner) {
	_ = json.Unmarshal([]byte(os.Getenv(envOwner)), &o)
	_ = os.Unsetenv(envOwner)
	return o
}

// NewDetached returns the job of this detached dlm, and the connection to the dlm that has started it.
func NewDetached() (*Detached, *os.File, error) {
	d := &Detached{Owner: takeOwner(), exited: make(chan struct{}), releases: make(chan release), ended: make(chan struct{})}
	if !d.Owner.Exists() {
		return nil, nil, errors.New("only 'dlm lock --detach' can start " + jobend.HolderName)
	}
	conn, err := unix.FcntlInt(os.Stdout.Fd(), unix.F_DUPFD_CLOEXEC, 3)
	if err != nil {
		return nil, nil, err
	}
	go func() {
		d.status = awaitExit(d.Owner.ID)
		close(d.exited)
	}()
	return d, os.NewFile(uintptr(conn), "dlm"), nil
}

// exitPoll is how many milliseconds pass between two checks for the owner's exit, if the kernel cannot
// report that.
const exitPoll = 250

// awaitExit waits for the exit of a process that is no child of this one, and returns its wait status if
// that is known. Once its parent has reaped it, only Linux 6.15 and later tell that.
func awaitExit(id jobend.ID) (status *int) {
	fd, _ := unix.PidfdOpen(id.PID, 0) // poll ignores the -1 of a failure
	defer unix.Close(fd)
	p, exists := stat(id.PID)
	if !exists || p.started != id.Started {
		return nil
	}
	for exists && p.started == id.Started {
		if p.dead && isForeign(p.pid) {
			return nil // /proc shows 0 as the status of another user's process
		}
		if p.dead {
			return &p.status
		}
		_, _ = unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, exitPoll)
		p, exists = stat(id.PID)
	}
	info := unix.PidfdInfo{Mask: unix.PIDFD_INFO_EXIT}
	if unix.IoctlPidfdInfo(fd, &info) != nil || info.Mask&unix.PIDFD_INFO_EXIT == 0 {
		return nil
	}
	return new(int(info.Exit_code))
}

// dropInherited replaces the descriptors that this process has inherited by /dev/null, except for its
// standard error. The script may close its own copies, and expect that to end a pipe or to free an flock.
// They were needed until now, because a credential can be such a descriptor.
func dropInherited() {
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		return
	}
	defer null.Close()
	for fd := range descriptors(os.Getpid()) {
		flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFD, 0)
		if err == nil && fd != unix.Stderr && flags&unix.FD_CLOEXEC == 0 { // Go opens all its files with that flag
			_ = unix.Dup3(int(null.Fd()), fd, 0)
		}
	}
	_ = os.Chdir("/") // keep no file system busy
}

func environment(pid int) []string {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid))
	return strings.FieldsFunc(string(text), func(r rune) bool { return r == 0 })
}
