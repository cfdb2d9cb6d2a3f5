package supervise

import (
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"dlm/cmd/dlm/internal/process/jobend"
	"dlm/cmd/internal/human"
)

// SSTOP and SZOMB in sys/proc.h.
const (
	stopped = 4
	zombie  = 5
)

func ownExecutable() (string, error) { return os.Executable() }

func namelessFile() (*os.File, error) {
	f, err := os.CreateTemp("", "dlm-journal-")
	if err == nil {
		_ = os.Remove(f.Name())
	}
	return f, err
}

func idOf(p *unix.KinfoProc) jobend.ID {
	return jobend.ID{PID: int(p.Proc.P_pid), Started: uint64(p.Proc.P_starttime.Nano())}
}

// identify returns the ID of a live process.
func identify(pid int) (id jobend.ID, alive bool) {
	p, err := unix.SysctlKinfoProc("kern.proc.pid", pid)
	if err != nil || pid == 0 {
		return jobend.ID{}, false
	}
	return idOf(p), p.Proc.P_stat != zombie
}

func isWatchdog(pid int) bool { return slices.Contains(arguments(pid), WatchdogVerb) }

// arguments returns a process's arguments, among its path and its variables.
func arguments(pid int) []string {
	args, _ := unix.SysctlRaw("kern.procargs2", pid)
	return strings.Split(string(args), "\x00")
}

// programOf cannot see other processes' descriptors, so any `ssh -W` counts as a proxy.
func programOf(p *unix.KinfoProc) jobend.Program {
	return jobend.Program{
		Name:   unix.ByteSliceToString(p.Proc.P_comm[:]),
		Args:   func() []string { return arguments(int(p.Proc.P_pid)) },
		Relays: func() bool { return true },
	}
}

// hasResumed reports whether a process that had stopped is known to be stopped no longer.
func hasResumed(pid int) bool {
	p, err := unix.SysctlKinfoProc("kern.proc.pid", pid)
	return err == nil && p.Proc.P_stat != stopped
}

// watchLeftovers cannot see other processes' descriptors, so daemons count as leftovers.
func watchLeftovers(int, uint64, func() []int) (remain func() bool) {
	return func() bool { return true }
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
