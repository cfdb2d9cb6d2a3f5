//go:build linux || darwin

package supervise

import (
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"dlm/cmd/dlm/internal/jobend"
	"dlm/internal/steady"
)

// stopper shows a machine the job's processes, and sends the signals that it asks for. dlm and the
// watchdog have one each.
type stopper struct {
	machine *jobend.Machine
	tree    *tree
	journal *journal
	group   int  // the command's
	listed  bool // the tree has been read
}

func newStopper(cfg jobend.Config, leaseEnd time.Duration, dlm, watchdog int, shared *os.File) stopper {
	cfg.Group = watchdog
	cfg.Session, _ = unix.Getsid(0)
	return stopper{machine: jobend.New(cfg, leaseEnd), tree: newTree(dlm, watchdog), journal: newJournal(shared), group: watchdog}
}

// decision is the machine's, with what has come of it.
type decision struct {
	jobend.Decision
	termedGroup bool   // the command's group has been sent SIGTERM
	summary     string // of Leftovers or Overdue, as they were before their signal
}

// step does what is due.
func (s *stopper) step() decision {
	if !s.machine.NeedsTable() {
		return decision{Decision: s.machine.Step(steady.Now(), nil)}
	}
	s.killGroupIfDue()
	s.readJournal()
	processes, complete := s.tree.listRelated()
	s.listed = true
	d := s.decide(processes)
	s.killGroupIfDue()
	mayHaveMissed := d.Release && (!complete || s.machine.Lost())
	if len(d.Overdue) == 0 && !mayHaveMissed {
		return d
	}
	processes, complete = s.tree.listAll(s.killIfDue)
	last := s.decide(processes)
	last.Release = last.Release && complete
	last.termedGroup = last.termedGroup || d.termedGroup
	if len(d.Overdue) > 0 {
		last.Overdue, last.summary = d.Overdue, d.summary
	}
	return last
}

// observe shows the machine the processes, and returns them.
func (s *stopper) observe() []jobend.Process {
	processes, _ := s.tree.listRelated()
	s.machine.Observe(steady.Now(), processes)
	return processes
}

// killGroupIfDue does not wait for a list of processes, unless there has been none: macOS recognizes
// nested commands by their parents. The watchdog dies with the group, so it leaves this to the end.
func (s *stopper) killGroupIfDue() {
	if s.listed && s.machine.Lost() && s.machine.Killing(steady.Now()) && s.group != os.Getpid() {
		_ = unix.Kill(-s.group, unix.SIGKILL)
	}
}

func (s *stopper) decide(processes []jobend.Process) decision {
	d := decision{Decision: s.machine.Step(steady.Now(), processes)}
	d.summary = summarize(append(d.Leftovers, d.Overdue...))
	for _, p := range d.UnderSu {
		s.journal.write(record{Kind: underSu, Group: int32(p.Session), PID: int32(p.PID), Started: p.Started})
	}
	for _, sig := range d.Signals {
		if sig.Kill || s.journal.claim(sig) || sig.Forwarded {
			send(sig)
			d.termedGroup = d.termedGroup || !sig.Kill && sig.Group == s.group
		}
	}
	return d
}

func (s *stopper) killIfDue(p jobend.Process) {
	if s.machine.Killing(steady.Now()) {
		for _, sig := range s.machine.Kill(p) {
			send(sig)
		}
	}
}

// started reports the command's process ID.
func (s *stopper) started(pid int) {
	s.journal.write(record{Kind: isCommand, PID: int32(pid)})
	s.machine.Started(pid)
}

// enter adds the command of a nested `dlm lock` to the job.
func (s *stopper) enter(id jobend.ID) {
	s.journal.write(record{Kind: isNested, PID: int32(id.PID), Started: id.Started})
	s.machine.Entered(id)
	s.tree.include(id)
}

// readJournal tells the machine what the other process knows and has done.
func (s *stopper) readJournal() {
	for _, r := range s.journal.news() {
		id := jobend.ID{PID: int(r.PID), Started: r.Started}
		switch r.Kind {
		case isCommand:
			s.machine.Started(id.PID)
		case isNested:
			s.machine.Entered(id)
			s.tree.include(id)
		case underSu:
			s.machine.FoundSuSession(int(r.Group))
			s.tree.include(id)
		case termed:
			s.machine.Termed(int(r.Group), id)
		}
	}
}

// send also resumes stopped processes that have to handle a SIGTERM.
func send(sig jobend.Signal) {
	target := sig.PID
	if target == 0 {
		target = -sig.Group
	}
	switch {
	case target == 0, target == -1: // kill(2) would take these for our own group, and for all processes
	case sig.Kill:
		_ = unix.Kill(target, unix.SIGKILL)
	case sig.Forwarded:
		_ = unix.Kill(target, unix.SIGTERM)
	default:
		_ = unix.Kill(target, unix.SIGTERM)
		_ = unix.Kill(target, unix.SIGCONT)
	}
}

func summarize(processes []jobend.Process) string {
	switch len(processes) {
	case 0:
		return ""
	case 1:
		return fmt.Sprintf("1 process running (%s)", processName(processes[0].PID))
	}
	return fmt.Sprintf("%d processes running (%s)", len(processes), processName(processes[0].PID))
}

// isForeign reports whether a process belongs to another user, as after sudo.
func isForeign(pid int) bool { return unix.Kill(pid, 0) == unix.EPERM }

// isSu reports whether a program of this name may start an ordinary command in a new session.
func isSu(name string) bool { return name == "su" || name == "runuser" }
