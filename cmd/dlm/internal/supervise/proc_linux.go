package supervise

import (
	"bufio"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"dlm/cmd/internal/human"
)

const getTermios = unix.TCGETS

// ownExecutable works even if an upgrade has replaced the file.
func ownExecutable() (string, error) { return "/proc/self/exe", nil }

// groupMembers returns the live processes of a group, except its leader, the watchdog.
func groupMembers(group int) []int {
	return processes(func(pid, pgrp, _ int) bool { return pgrp == group && pid != group })
}

// ledByChildren returns the groups whose leaders are children of the given processes.
func ledByChildren(parents []int) []int {
	return processes(func(pid, pgrp, parent int) bool { return pid == pgrp && slices.Contains(parents, parent) })
}

func isWatchdog(pid int) bool {
	args, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	return strings.HasSuffix(string(args), "\x00"+WatchdogVerb+"\x00")
}

// processes returns the live processes that match.
func processes(match func(pid, pgrp, parent int) bool) []int {
	dir, err := os.Open("/proc")
	if err != nil {
		return nil
	}
	defer dir.Close()
	names, _ := dir.Readdirnames(-1)
	var pids []int
	for _, name := range names {
		pid, err := strconv.Atoi(name)
		if err != nil {
			continue
		}
		if state, pgrp, parent, ok := stat(pid); ok && state != "Z" && state != "X" && match(pid, pgrp, parent) {
			pids = append(pids, pid)
		}
	}
	return pids
}

// stat reads /proc/PID/stat: "PID (name) STATE PPID PGRP ...", where the name may hold anything.
func stat(pid int) (state string, pgrp, parent int, ok bool) {
	f, err := os.Open(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return "", 0, 0, false
	}
	defer f.Close()
	line, _ := bufio.NewReader(f).ReadString(0)
	fields := strings.Fields(line[strings.LastIndexByte(line, ')')+1:])
	if len(fields) < 3 {
		return "", 0, 0, false
	}
	parent, err = strconv.Atoi(fields[1])
	pgrp, err2 := strconv.Atoi(fields[2])
	return fields[0], pgrp, parent, err == nil && err2 == nil
}

// family returns a process's group and parent.
func family(pid int) (pgrp, parent int, ok bool) {
	_, pgrp, parent, ok = stat(pid)
	return pgrp, parent, ok
}

// processName returns the name that ps shows.
func processName(pid int) string {
	name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid))
	return human.Printable(strings.TrimSpace(string(name)))
}
