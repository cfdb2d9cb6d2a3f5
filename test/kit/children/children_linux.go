// Package children makes a test's child processes behave alike however the test was started, and ends
// those that remain.
package children

import (
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
)

// RestoreSignals gives later children the default action for the signals that this process ignores
// because it was started with & or nohup. A shell cannot trap a signal that it has inherited as ignored.
func RestoreSignals() {
	for _, sig := range []os.Signal{syscall.SIGHUP, syscall.SIGINT} {
		if signal.Ignored(sig) {
			signal.Notify(make(chan os.Signal, 1), sig) // exec resets a handled signal
		}
	}
}

// KillAllWith kills every process that was started with a variable, given as NAME=VALUE. Unlike a
// process group or a session, that also covers daemons. The value must be unique to the caller.
//
// It stops them all first, so that none reacts to the death of another, as a watchdog would.
func KillAllWith(variable string) {
	var stopped []int
	for found := true; found; { // a process may fork before it stops
		found = false
		files, _ := filepath.Glob("/proc/[0-9]*/environ")
		for _, file := range files {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(file)))
			if slices.Contains(stopped, pid) {
				continue
			}
			env, _ := os.ReadFile(file)
			if slices.Contains(strings.Split(string(env), "\x00"), variable) {
				_ = syscall.Kill(pid, syscall.SIGSTOP)
				stopped, found = append(stopped, pid), true
			}
		}
	}
	slices.Sort(stopped)
	for _, pid := range slices.Backward(stopped) { // the death of a parent would continue its orphaned groups
		_ = syscall.Kill(pid, syscall.SIGKILL)
	}
}
