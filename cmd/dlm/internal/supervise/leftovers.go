//go:build linux || darwin

package supervise

import (
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"dlm/internal/steady"
)

// This file ends the processes that outlive the command.

// leftoverGrace is the time between SIGTERM and SIGKILL for the leftovers of a finished command.
const leftoverGrace = 2 * time.Second

// leftoverPoll is how often dlm checks whether processes remain.
const leftoverPoll = 20 * time.Millisecond

// endLeftovers terminates the processes that remain in a finished command's group, which would
// otherwise run without the lock. Command.LeaveRunning spares them.
func (j *job) endLeftovers() {
	group := j.watchdog.group()
	left := groupMembers(group)
	if len(left) == 0 || j.leaveRunning {
		return
	}
	what := "1 process"
	if len(left) > 1 {
		what = fmt.Sprintf("%d processes", len(left))
	}
	fmt.Fprintf(j.stderr,
		"dlm: the command exited and left %s running (%s); terminating its process group. To keep processes "+
			"running without the lock, use setsid or --leave-running; nohup is not enough.\n",
		what, processName(left[0]))
	signalGroup(group, unix.SIGTERM)
	grace := steady.Now() + leftoverGrace
	for len(left) > 0 {
		if end, held := leaseEnd(j.locks); held {
			j.end = end
			_ = j.watchdog.send(j.watchdogDue())
		}
		if steady.Now() >= min(j.due().kill, grace) {
			findNested(left).kill()
			signalEach(left, unix.SIGKILL) // not the whole group: the watchdog is still needed
		}
		time.Sleep(leftoverPoll)
		left = groupMembers(group)
	}
}

// endDescendants returns when no descendant of a terminated command is left. They have had their
// SIGTERM.
func (j *job) endDescendants() {
	for {
		left, none := j.tree.alive()
		if none || j.cannotEnd(left) {
			return
		}
		untilKill := j.due().kill - steady.Now()
		switch {
		case j.killed:
			j.tree.kill()
			time.Sleep(leftoverPoll)
		case untilKill <= 0:
			j.kill()
		default:
			time.Sleep(min(leftoverPoll, untilKill))
		}
	}
}

// cannotEnd reports whether only another user's daemons are left, and the lease is over. They may
// never exit, and to wait for them no longer keeps the next holder out.
func (j *job) cannotEnd(left []int) bool {
	if !j.unkillable || steady.Now() < j.end {
		return false
	}
	return len(unkillable(left)) == len(left) && len(groupMembers(j.watchdog.group())) == 0
}
