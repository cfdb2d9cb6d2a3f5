//go:build linux || darwin

package supervise

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"dlm/cmd/dlm/internal/process/jobend"
	"dlm/internal/steady"
)

// stopper passes the job's processes to a jobend.Machine, and sends the signals that the machine asks
// for. dlm and its watchdog process have one each, and keep each other informed through the journal.
type stopper struct {
	machine *jobend.Machine
	tree    *tree
	journal *journal
	group   int // the command's process group
	// wasEnding and wasLost are what the machine said at the last step that read the processes.
	wasEnding, wasLost bool

	// For enforceLease:
	followLease func()           // tells the machine of renewals and losses
	lastSeen    []jobend.Process // the last list of the job's processes
	seenAt      time.Duration    // when that list was last checked
	command     int              // the command's PID, or 0 once it has exited
	duringRead  sync.Mutex       // guards the machine while a read runs
}

func newStopper(cfg jobend.Config, leaseEnd time.Duration, dlm, watchdog int, shared *os.File, owned ownedJob) *stopper {
	cfg.Group = watchdog
	cfg.Session, _ = unix.Getsid(0)
	if owned.owner.Exists() {
		cfg.Owner, cfg.Session = owned.owner.Owner, owned.owner.Session
	}
	return &stopper{
		machine: jobend.New(cfg, leaseEnd), tree: newTree(dlm, watchdog, owned), journal: newJournal(shared), group: watchdog,
		followLease: func() {},
	}
}

// decision is the machine's Decision, with the results of carrying it out.
type decision struct {
	jobend.Decision
	termedGroup bool   // the command's group has been sent SIGTERM
	summary     string // of Awaited, Cancelled or Overdue, as they were before their signal
}

// step reads the job's processes if the machine needs them, and sends the signals that are due.
func (s *stopper) step() decision {
	if !s.machine.NeedsTable() {
		return decision{Decision: s.machine.Step(steady.Now(), nil)}
	}
	s.killGroupIfDue()
	s.readJournal()
	if !s.wasEnding || s.wasLost != s.machine.Lost() {
		s.wasEnding, s.wasLost = true, s.machine.Lost()
		s.tree.expectOrphans()
	}
	processes, complete := s.list(s.tree.listRelated)
	d := s.decide(processes)
	s.killGroupIfDue()
	mayHaveMissed := d.Release && (!complete || s.machine.Lost())
	if len(d.Overdue) == 0 && !mayHaveMissed {
		return d
	}
	processes, complete = s.list(func() ([]jobend.Process, bool) { return s.tree.listAll(s.killIfDue) })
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
	processes, _ := s.list(s.tree.listRelated)
	s.machine.Observe(steady.Now(), processes)
	return processes
}

// list reads the processes by one of the tree's methods.
func (s *stopper) list(read func() ([]jobend.Process, bool)) (processes []jobend.Process, complete bool) {
	s.await(func() { processes, complete = read() })
	s.remember(processes)
	for _, pid := range s.tree.adoptedLeaders() {
		s.machine.Adopted(pid)
	}
	return processes, complete
}

func (s *stopper) decide(processes []jobend.Process) decision {
	d := decision{Decision: s.machine.Step(steady.Now(), processes)}
	d.summary = s.summarize(slices.Concat(d.Awaited, d.Cancelled, d.Overdue))
	for _, p := range d.UnderSu {
		s.journal.write(record{Kind: underSu, Group: int32(p.Session), PID: int32(p.PID), Started: p.Started})
	}
	d.termedGroup = s.sendAll(d.Signals)
	return d
}

// sendAll sends the signals, except for SIGTERMs that the other process (dlm or the watchdog) has
// already sent. It reports whether it has sent SIGTERM to the command's group.
func (s *stopper) sendAll(signals []jobend.Signal) (termedGroup bool) {
	for _, sig := range signals {
		switch {
		case sig.Kill, sig.Hangup:
			send(sig)
		case s.journal.claim(sig) || sig.Forwarded:
			send(sig)
			termedGroup = termedGroup || sig.Group == s.group
		}
	}
	return termedGroup
}

func (s *stopper) killIfDue(p jobend.Process) {
	s.duringRead.Lock()
	defer s.duringRead.Unlock()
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
	s.command = pid
}

// reaped reports that the command's ID may be reused.
func (s *stopper) reaped() {
	s.journal.write(record{Kind: commandReaped})
	s.command = 0
}

// enter adds the command of a nested `dlm lock` to the job.
func (s *stopper) enter(id jobend.ID) {
	s.journal.write(record{Kind: isNested, PID: int32(id.PID), Started: id.Started})
	s.machine.Entered(id)
	s.tree.include(id)
}

// spare takes processes out of the job, because they wait for its release.
func (s *stopper) spare(ids []jobend.ID) {
	for _, id := range ids {
		s.journal.write(record{Kind: isWaiter, PID: int32(id.PID), Started: id.Started})
		s.forget(id)
	}
}

func (s *stopper) forget(id jobend.ID) {
	s.tree.addWaiter(id)
	s.lastSeen = slices.DeleteFunc(s.lastSeen, func(p jobend.Process) bool { return p.ID == id })
}

// readJournal tells the machine what the other process knows and has done.
func (s *stopper) readJournal() {
	for _, r := range s.journal.news() {
		id := jobend.ID{PID: int(r.PID), Started: r.Started}
		switch r.Kind {
		case isCommand:
			s.machine.Started(id.PID)
			s.command = id.PID
		case commandReaped:
			s.command = 0
		case isNested:
			s.machine.Entered(id)
			s.tree.include(id)
		case underSu:
			s.machine.FoundSuSession(int(r.Group))
			s.tree.include(id)
		case isWaiter:
			s.forget(id)
		case termed:
			s.machine.Termed(int(r.Group), id)
		}
	}
}

// send sends a signal. It follows a SIGTERM that is not merely forwarded with SIGCONT, so that a stopped
// process can handle it.
func send(sig jobend.Signal) {
	target := sig.PID
	if target == 0 {
		target = -sig.Group
	}
	switch {
	case target == 0, target == -1: // kill(2) would take these for our own group, and for all processes
	case sig.Kill:
		_ = unix.Kill(target, unix.SIGKILL)
	case sig.Hangup:
		_ = unix.Kill(target, unix.SIGHUP)
	case sig.Forwarded:
		_ = unix.Kill(target, unix.SIGTERM)
	default:
		_ = unix.Kill(target, unix.SIGTERM)
		_ = unix.Kill(target, unix.SIGCONT)
	}
}

// maxNamed is how many processes a message names.
const maxNamed = 3

func (s *stopper) summarize(processes []jobend.Process) string {
	var names []string
	for _, p := range processes[:min(len(processes), maxNamed)] {
		names = append(names, fmt.Sprintf("%s (pid %d)", awaitValue(s, processName, p.PID), p.PID))
	}
	if more := len(processes) - maxNamed; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(names, ", "), more)
	}
	return strings.Join(names, ", ")
}

// isForeign reports whether a process belongs to another user, as after sudo.
func isForeign(pid int) bool { return unix.Kill(pid, 0) == unix.EPERM }

// ignoresStops reports whether the ignored signals include SIGTSTP and SIGTTOU.
func ignoresStops(ignored jobend.SignalSet) bool {
	const stops = 1<<(unix.SIGTSTP-1) | 1<<(unix.SIGTTOU-1)
	return ignored&stops == stops
}

// isSu reports whether a program of this name may start an ordinary command in a new session.
func isSu(name string) bool { return name == "su" || name == "runuser" }
