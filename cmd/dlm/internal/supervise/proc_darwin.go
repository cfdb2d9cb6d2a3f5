package supervise

import (
	"bytes"
	"os"
	"slices"

	"golang.org/x/sys/unix"

	"dlm/cmd/internal/human"
)

const getTermios = unix.TIOCGETA

// zombie is SZOMB in sys/proc.h.
const zombie = 5

func ownExecutable() (string, error) { return os.Executable() }

// groupMembers returns the live processes of a group, except its leader, the watchdog.
func groupMembers(group int) []int {
	procs, _ := unix.SysctlKinfoProcSlice("kern.proc.pgrp", group)
	var pids []int
	for i := range procs {
		if p := &procs[i].Proc; int(p.P_pid) != group && p.P_stat != zombie {
			pids = append(pids, int(p.P_pid))
		}
	}
	return pids
}

// ledByChildren returns the groups whose leaders are children of the given processes.
func ledByChildren(parents []int) []int {
	procs, _ := unix.SysctlKinfoProcSlice("kern.proc.all")
	var groups []int
	for i := range procs {
		pid, e := int(procs[i].Proc.P_pid), &procs[i].Eproc
		if pid == int(e.Pgid) && slices.Contains(parents, int(e.Ppid)) {
			groups = append(groups, pid)
		}
	}
	return groups
}

func isWatchdog(pid int) bool {
	args, _ := unix.SysctlRaw("kern.procargs2", pid)
	return bytes.Contains(args, []byte("\x00"+WatchdogVerb+"\x00"))
}

// family returns a process's group and parent.
func family(pid int) (pgrp, parent int, ok bool) {
	p, err := unix.SysctlKinfoProc("kern.proc.pid", pid)
	if err != nil {
		return 0, 0, false
	}
	return int(p.Eproc.Pgid), int(p.Eproc.Ppid), true
}

// processName returns the name that ps shows.
func processName(pid int) string {
	p, err := unix.SysctlKinfoProc("kern.proc.pid", pid)
	if err != nil {
		return ""
	}
	return human.Printable(unix.ByteSliceToString(p.Proc.P_comm[:]))
}

// reapOrphans has nothing to do: launchd gets all orphans.
func reapOrphans(...int) {}
