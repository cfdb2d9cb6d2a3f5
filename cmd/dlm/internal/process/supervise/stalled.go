//go:build linux || darwin

package supervise

import (
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"dlm/cmd/dlm/internal/process/jobend"
	"dlm/internal/slew"
	"dlm/internal/steady"
)

// A read of /proc can block for ever: it may need a kernel lock, which the process holds while it waits
// for a stalled file system. So every read of /proc while a job runs must go through stopper.await,
// which keeps enforcing the lease meanwhile. Nothing in this file reads /proc or waits for output.

// The bounds of the pause between two checks of the lease during a read.
const (
	shortestCheck = 2 * time.Millisecond
	longestCheck  = 50 * time.Millisecond
)

// await runs read, and enforces the lease until it returns. The lock may be lost by then.
func (s *stopper) await(read func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		read()
	}()
	timer := time.NewTimer(shortestCheck)
	defer timer.Stop()
	for {
		select {
		case <-done:
			return
		case <-timer.C:
			timer.Reset(s.enforceLease())
		}
	}
}

// awaitValue returns read(pid), and enforces the lease while it waits.
func awaitValue[T any](s *stopper, read func(pid int) T, pid int) (value T) {
	s.await(func() { value = read(pid) })
	return value
}

// enforceLease handles renewals and losses while a read of /proc is blocked, and sends the signals that
// are due. It returns the pause until the next call.
func (s *stopper) enforceLease() time.Duration {
	s.duringRead.Lock()
	defer s.duringRead.Unlock()
	s.followLease()
	s.killGroupIfDue()
	d := s.machine.Stalled(steady.Now(), s.stillKnown())
	s.sendAll(d.Signals)
	return min(max(slew.Nap(d.Wake-steady.Now()), shortestCheck), longestCheck)
}

// pidTrust is how long dlm assumes, without a check, that a process ID still names the same process.
// Checks are further apart only if this process was suspended.
const pidTrust = 2 * slowestLook

// remember saves the latest list of the job's processes for stillKnown.
func (s *stopper) remember(processes []jobend.Process) {
	s.lastSeen, s.seenAt = slices.Clone(processes), steady.Now()
	if !slices.ContainsFunc(processes, func(p jobend.Process) bool { return p.PID == s.command }) {
		s.command = 0
	}
}

// stillKnown returns the processes of the last list that have not exited or moved. It is called repeatedly
// during a stall, so it drops an ID before the kernel reuses it.
func (s *stopper) stillKnown() []jobend.Process {
	now := steady.Now()
	if s.seenAt != 0 && now > s.seenAt+pidTrust {
		s.remember(nil)
	}
	s.lastSeen, s.seenAt = slices.DeleteFunc(s.lastSeen, hasMoved), now
	return s.withCommand(s.lastSeen)
}

// hasMoved reports whether p has exited, or has left its group or session.
func hasMoved(p jobend.Process) bool {
	now, exists := locate(p.ID)
	return !exists || now.Group != p.Group || now.Session != p.Session
}

// withCommand adds the command, which may have made a group of its own that no list has shown.
func (s *stopper) withCommand(processes []jobend.Process) []jobend.Process {
	if s.command == 0 {
		return processes
	}
	command, exists := locate(jobend.ID{PID: s.command})
	if !exists {
		s.reaped()
		return processes
	}
	return append(processes, command)
}

func locate(id jobend.ID) (p jobend.Process, exists bool) {
	group, groupErr := unix.Getpgid(id.PID)
	session, sessionErr := unix.Getsid(id.PID)
	return jobend.Process{ID: id, Group: group, Session: session}, groupErr == nil && sessionErr == nil
}

func (s *stopper) killGroupIfDue() {
	if s.machine.Lost() && s.machine.Killing(steady.Now()) {
		s.tree.killGroup()
	}
}
