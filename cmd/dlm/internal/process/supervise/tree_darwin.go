package supervise

import (
	"os"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"dlm/cmd/dlm/internal/process/jobend"
)

// tree is the command's process group, and the commands under a nested dlm. macOS cannot tell which
// other processes descend from the command. See the Linux version for the methods.
type tree struct {
	group int
	// nested are the commands of nested dlms of the same lock, and the watchdogs of the others.
	nested map[jobend.ID]bool
	listed atomic.Bool
}

func newTree(_, watchdog int, _ ownedJob) *tree {
	return &tree{group: watchdog, nested: map[jobend.ID]bool{}}
}

func (t *tree) track() {}

func (t *tree) onDLMExit() {}

// reapOrphans has nothing to do: launchd gets all orphans.
func (t *tree) reapOrphans(...int) {}

func (t *tree) adoptedLeaders() []int { return nil }

// killGroup sends SIGKILL to the command's group. It does nothing before the processes were first listed,
// because that list recognizes nested commands by their parents. It also does nothing in the watchdog,
// which would die with the group, and so kills it last.
func (t *tree) killGroup() {
	if t.listed.Load() && t.group != os.Getpid() {
		_ = unix.Kill(-t.group, unix.SIGKILL)
	}
}

func (t *tree) include(id jobend.ID) { t.nested[id] = true }

func (t *tree) listRelated() (members []jobend.Process, complete bool) { return t.listAll(nil) }

// listAll needs no visitor, because the kernel lists all processes at once.
func (t *tree) listAll(func(jobend.Process)) (members []jobend.Process, complete bool) {
	all, err := unix.SysctlKinfoProcSlice("kern.proc.all")
	defer t.listed.Store(true)
	groups, found := map[int]bool{t.group: true}, map[int]bool{}
	for before := -1; before < len(members); {
		before = len(members)
		for i := range all {
			p := jobend.Process{ID: idOf(&all[i]), Parent: int(all[i].Eproc.Ppid), Group: int(all[i].Eproc.Pgid)}
			if found[p.PID] || p.PID == t.group || all[i].Proc.P_stat == zombie {
				continue
			}
			p.Watchdog = p.PID == p.Group && (found[p.Parent] || t.nested[p.ID]) && isWatchdog(p.PID)
			if !groups[p.Group] && !t.nested[p.ID] && !p.Watchdog {
				continue
			}
			if p.Watchdog {
				t.include(p.ID)
			}
			p.Session, _ = unix.Getsid(p.PID)
			p.Stopped = all[i].Proc.P_stat == stopped
			p.Ignored = jobend.SignalSet(all[i].Proc.P_sigignore)
			p.IgnoresStops = ignoresStops(p.Ignored)
			p.Helper = programOf(&all[i]).Helper()
			p.Foreign = isForeign(p.PID)
			found[p.PID], groups[p.PID] = true, p.PID == p.Group && t.nested[p.ID]
			members = append(members, p)
		}
	}
	return members, err == nil
}
