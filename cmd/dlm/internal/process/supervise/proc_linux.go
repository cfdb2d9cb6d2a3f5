package supervise

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"dlm/cmd/dlm/internal/process/jobend"
	"dlm/cmd/internal/human"
)

// ownExecutable returns a path of this program that works even if an upgrade has replaced the file.
func ownExecutable() (string, error) { return "/proc/self/exe", nil }

func namelessFile() (*os.File, error) {
	fd, err := unix.MemfdCreate("dlm-journal", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), "journal"), nil
}

// identify returns the ID of a live process.
func identify(pid int) (id jobend.ID, alive bool) {
	p, ok := stat(pid)
	return jobend.ID{PID: pid, Started: p.started}, ok && !p.dead
}

// isWatchdog reports whether a process is the watchdog of a `dlm lock`. It checks the name before the
// arguments, because reading those can block: they are in the process's memory, which a page fault on a
// stalled network file system can keep locked.
func isWatchdog(pid int) bool {
	name := processName(pid)
	if name != "exe" && !strings.HasPrefix(name, "dlm") { // under an emulator, the name may be dlm's own
		return false
	}
	args := arguments(pid)
	return len(args) > 1 && args[len(args)-1] == WatchdogVerb
}

func arguments(pid int) []string {
	args, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	return strings.Split(strings.TrimSuffix(string(args), "\x00"), "\x00")
}

// descriptor returns what a process has open under a number, such as a path or "pipe:[INODE]", or "".
func descriptor(pid, fd int) string {
	target, _ := os.Readlink(fmt.Sprintf("/proc/%d/fd/%d", pid, fd))
	return target
}

// descriptors returns all that a process has open, by number.
func descriptors(pid int) map[int]string {
	open := map[int]string{}
	entries, _ := os.ReadDir(fmt.Sprintf("/proc/%d/fd", pid))
	for _, entry := range entries {
		fd, _ := strconv.Atoi(entry.Name())
		open[fd] = descriptor(pid, fd)
	}
	return open
}

func isPipe(target string) bool { return strings.HasPrefix(target, "pipe:") }

func (p process) program() jobend.Program {
	return jobend.Program{
		Name:   p.name,
		Args:   func() []string { return arguments(p.pid) },
		Relays: func() bool { return isPipe(descriptor(p.pid, 0)) && descriptor(p.pid, 2) == os.DevNull },
	}
}

// allPIDs returns the IDs of all processes, in ascending order.
func allPIDs() (pids []int) {
	dir, err := os.Open("/proc")
	if err != nil {
		return nil
	}
	defer dir.Close()
	names, _ := dir.Readdirnames(-1)
	for _, name := range names {
		pid, err := strconv.Atoi(name)
		if err == nil {
			pids = append(pids, pid)
		}
	}
	return pids
}

// children returns the PIDs of a process's children, or nothing if the kernel lacks
// CONFIG_PROC_CHILDREN. It can miss a child while another one is being reaped.
func children(parent int) (pids []int) {
	threads, _ := os.ReadDir(fmt.Sprintf("/proc/%d/task", parent))
	for _, thread := range threads {
		list, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%s/children", parent, thread.Name()))
		for field := range strings.FieldsSeq(string(list)) {
			pid, _ := strconv.Atoi(field)
			pids = append(pids, pid)
		}
	}
	return pids
}

// withDescendants returns the given processes and their descendants, each once.
func withDescendants(roots []int) (pids []int) {
	seen := map[int]bool{}
	for queue := slices.Clone(roots); len(queue) > 0; queue = queue[1:] {
		pid := queue[0]
		if seen[pid] {
			continue
		}
		seen[pid] = true
		pids = append(pids, pid)
		queue = append(queue, children(pid)...)
	}
	return pids
}

type process struct {
	pid, parent, group, session int
	started                     uint64 // in clock ticks; it tells apart two processes with one ID
	dead                        bool   // it only waits to be reaped
	ignored                     jobend.SignalSet
	name                        string
	su                          bool // it is su or runuser
	stopped                     bool // by a signal
	forked                      bool // it has not called exec
	status                      int  // if it is dead: its wait status
}

// describe returns p as package jobend sees it.
func (p process) describe() jobend.Process {
	return jobend.Process{
		ID: jobend.ID{PID: p.pid, Started: p.started}, Parent: p.parent, Group: p.group, Session: p.session,
	}
}

// newerThan reports whether p was started after q.
func (p process) newerThan(q process) bool {
	return p.started > q.started || p.started == q.started && p.pid > q.pid
}

// stat reads /proc/PID/stat: "PID (name) STATE PPID PGRP SESSION ...", where the name may hold anything.
func stat(pid int) (p process, ok bool) {
	line, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	fields := strings.Fields(string(line[bytes.LastIndexByte(line, ')')+1:]))
	if len(fields) < 31 {
		return process{}, false
	}
	number := func(field int) int {
		n, _ := strconv.Atoi(fields[field])
		return n
	}
	p = process{pid: pid, parent: number(1), group: number(2), session: number(3)}
	p.started, _ = strconv.ParseUint(fields[19], 10, 64)
	state, threads := fields[0], number(17)
	p.ignored = jobend.SignalSet(number(30))
	p.name = string(line[bytes.IndexByte(line, '(')+1 : bytes.LastIndexByte(line, ')')])
	p.su = isSu(p.name)
	const forkedFlag = 0x40 // PF_FORKNOEXEC
	p.forked = number(6)&forkedFlag != 0
	if len(fields) > 49 { // an emulator may show fewer
		p.status = number(49)
	}
	p.stopped = state == "T"
	p.dead = state == "X" || state == "Z" && threads <= 1 // the state is that of the first thread
	return p, p.group >= 0                                // -1 while it is being reaped
}

// hasResumed reports whether a process that had stopped is known to be stopped no longer.
func hasResumed(pid int) bool {
	p, ok := stat(pid)
	return ok && !p.stopped
}

// family returns a process's group and parent.
func family(pid int) (pgrp, parent int, ok bool) {
	p, ok := stat(pid)
	return p.group, p.parent, ok
}

// processName returns the name that ps shows.
func processName(pid int) string {
	name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid))
	return human.Printable(strings.TrimSpace(string(name)))
}
