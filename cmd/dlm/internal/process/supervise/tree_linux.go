package supervise

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"

	"dlm/cmd/dlm/internal/process/jobend"
)

// tree finds the command and all its descendants, but never the watchdog. These processes are the tree's
// members. dlm and its watchdog process each have a tree.
//
// A process can leave its group, its session and its parent. Two things still identify it:
//
//   - dlm is a child subreaper, so it becomes the parent of every orphan, even while it is stopped.
//   - Every descendant inherits a mark, which outlasts a killed dlm. The mark is the soft value of
//     one of the markLimits. An environment variable or a file descriptor would
//     not do, because daemons overwrite the one and close the other.
//
// So a process escapes only if dlm was killed, and it had lost both its parent and its mark by then.
// owner_linux.go has the differences for a detached hold.
type tree struct {
	ownedJob
	dlm      int
	watchdog process         // leads the command's group
	known    map[int]process // the members that the last scan found
	// dlmExited: dlm's children are moving to another parent, so a list of them would be incomplete.
	dlmExited bool
	// orphansUnknown: dlm has exited, and no scan of all processes has looked for its orphans yet.
	orphansUnknown bool
	// adopts: this is dlm, and it is a subreaper.
	adopts  bool
	allPIDs func() []int
	// reapedLeaders are the adopted session leaders that have exited since the last list.
	reapedLeaders chan int
}

func newTree(dlm, watchdog int, owned ownedJob) *tree {
	t := &tree{ownedJob: owned, dlm: dlm, known: map[int]process{}, allPIDs: allPIDs}
	t.include(owned.owner.ID)
	t.watchdog, _ = stat(watchdog)
	t.watchdog.pid = watchdog
	return t
}

// track makes dlm a subreaper, and sets the mark that the command will inherit. dlm calls it just before
// it starts the command.
func (t *tree) track() {
	t.adopts = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) == nil
	if resource, limit, ok := limitForMark(); ok {
		limit.Cur = t.mark()
		_ = unix.Setrlimit(resource, &limit)
	}
}

// markLimits are the resource limits that can hold a mark without any effect. Linux does not enforce the
// first two, and as a value of the third, a mark allows more than 100,000 years of real-time CPU use.
var markLimits = []int{unix.RLIMIT_LOCKS, unix.RLIMIT_RSS, unix.RLIMIT_RTTIME}

const leastMark = 1 << 62

// limitForMark returns the first limit that the user has not set, and that has no mark of an enclosing
// dlm. Failing that, it returns the last one that can hold a mark.
func limitForMark() (resource int, limit unix.Rlimit, ok bool) {
	for _, r := range markLimits {
		var l unix.Rlimit
		if unix.Getrlimit(r, &l) != nil || l.Max != unix.RLIM_INFINITY {
			continue
		}
		if l.Cur == unix.RLIM_INFINITY {
			return r, l, true
		}
		if l.Cur >= leastMark || r != unix.RLIMIT_RTTIME {
			resource, limit, ok = r, l, true
		}
	}
	return resource, limit, ok
}

// include makes a process a member, even if it is no descendant.
func (t *tree) include(id jobend.ID) {
	if id.Started != 0 {
		t.known[id.PID] = process{pid: id.PID, started: id.Started}
	}
}

// onDLMExit records, in the watchdog, that dlm has exited.
func (t *tree) onDLMExit() { t.dlmExited, t.orphansUnknown = true, true }

// mark identifies the watchdog, and so this run of the command. Process IDs have 22 bits.
func (t *tree) mark() uint64 { return leastMark | t.watchdog.started<<22 | uint64(t.watchdog.pid) }

// hasMark reports whether a process has this tree's mark. ok is false if its limits cannot be read. It
// reads /proc, because prlimit is refused for another user's process.
func (t *tree) hasMark(pid int) (has, ok bool) {
	limits, _ := os.ReadFile(fmt.Sprintf("/proc/%d/limits", pid))
	return bytes.Contains(limits, fmt.Appendf(nil, " %d ", t.mark())), len(limits) > 0
}

// examine reads a process, and says whether it is a member regardless of its relatives. ok is false
// if the process no longer exists.
func (t *tree) examine(pid int) (p process, member, ok bool) {
	p, ok = stat(pid)
	if !ok || !p.newerThan(t.watchdog) {
		return p, ok && t.isOwner(p), ok
	}
	known := t.known[pid].started == p.started
	if known || p.group == t.watchdog.pid || t.isChildOfDLM(p) {
		return p, true, true
	}
	member, ok = t.hasMark(pid)
	return p, member || ok && t.isFromOwner(p), ok
}

func (t *tree) isChildOfDLM(p process) bool {
	if p.parent != t.dlm {
		return false
	}
	parent, ok := stat(t.dlm)
	return ok && !parent.newerThan(t.watchdog) // else dlm has exited, and its ID was reused
}

// maxPasses bounds a scan on a machine where processes come and go all the time.
const maxPasses = 8

// scan looks for members among the listed processes. It updates known, and calls visit for each member,
// including dead ones, as soon as it is found. It returns false if it may have missed a member.
//
// A process that has died since it was listed may have left a child that is not in the list, so that
// takes another pass over the new processes.
func (t *tree) scan(list func() []int, visit func(process)) (complete bool) {
	members, others := map[int]process{}, map[int]process{}
	add := func(p process) {
		members[p.pid] = p
		complete = complete && !p.dead
		visit(p)
	}
	for pass := 0; pass < maxPasses && !complete; pass++ {
		complete = true
		for _, pid := range slices.Backward(list()) { // the newest are the first to disappear
			if members[pid].pid != 0 || others[pid].pid != 0 {
				continue
			}
			switch p, member, ok := t.examine(pid); {
			case !ok:
				complete = complete && isForeign(pid) // /proc may hide such a process
			case member:
				add(p)
			default:
				others[pid] = p
			}
		}
		addRelatives(members, others, t.owner.PID, add)
		// A process whose parent has disappeared has a new one.
		maps.DeleteFunc(others, func(_ int, p process) bool {
			return p.newerThan(t.watchdog) && others[p.parent].pid == 0
		})
	}
	t.known = members
	return complete
}

// addRelatives finds the processes in others whose parent, group leader or session leader is a member.
// It removes each from others, and calls add for it. The owner of a detached hold does not count, because
// it has relatives from before the grant.
func addRelatives(members, others map[int]process, owner int, add func(process)) {
	isMember := func(pid int) bool { return pid != owner && members[pid].pid != 0 && !isReplaced(members[pid]) }
	for added := true; added; {
		added = false
		for pid, p := range others {
			if isMember(p.parent) || isMember(p.group) || isMember(p.session) {
				delete(others, pid)
				add(p)
				added = true
			}
		}
	}
}

// isReplaced reports whether a process has exited, and another one has its ID now.
func isReplaced(p process) bool {
	now, ok := stat(p.pid)
	return ok && now.started != p.started
}

// listRelated returns the live members that descend from dlm or from a known member. Signals may become
// due while it runs, so it avoids reading the machine's other processes. complete is true if there are
// certainly no other members.
func (t *tree) listRelated() (members []jobend.Process, complete bool) {
	kernelListsNoChildren := !t.dlmExited && !slices.Contains(children(t.dlm), t.watchdog.pid)
	if kernelListsNoChildren || t.orphansUnknown {
		return t.listAll(nil)
	}
	related := func() []int {
		roots := slices.Collect(maps.Keys(t.known))
		if !t.dlmExited {
			roots = append(roots, children(t.dlm)...)
		}
		return withDescendants(roots)
	}
	complete = t.scan(related, func(process) {})
	return t.describe(), complete && t.adopts
}

// listAll looks among all processes, which is slow on a busy machine. It calls visit, if not nil, for
// each member as soon as it is found, including dead ones.
func (t *tree) listAll(visit func(jobend.Process)) (members []jobend.Process, complete bool) {
	t.orphansUnknown = false
	found := func(process) {}
	if visit != nil {
		found = func(p process) {
			if !t.isSpared(p) {
				d := p.describe()
				d.Helper = p.program().Helper()
				visit(d)
			}
		}
		t.visitNewest(found)
	}
	complete = t.scan(t.allPIDs, found)
	return t.describe(), complete
}

func (t *tree) describe() (members []jobend.Process) {
	t.findSpared()
	suSessions := map[int]int{}
	for pid, p := range t.known { // including dead ones, because su is slow to reap a child that it has terminated
		if pid == p.session && t.known[p.parent].su {
			suSessions[p.parent] = pid
		}
	}
	for _, pid := range slices.Sorted(maps.Keys(t.known)) {
		if p := t.known[pid]; !p.dead && !t.spared[pid] {
			d := p.describe()
			d.Watchdog = pid == p.group && isWatchdog(pid)
			d.Helper = p.program().Helper()
			d.Ignored = p.ignored
			d.IgnoresStops = ignoresStops(p.ignored)
			d.Foreign = isForeign(pid)
			d.Stopped, d.SuSession = p.stopped, suSessions[pid]
			d.ChildOfSu = t.known[p.parent].su
			members = append(members, d)
		}
	}
	return members
}

// newestPIDs is how many of the most recently assigned process IDs visitNewest tries.
const newestPIDs = 32

// visitNewest catches a member that forks and exits in less time than it takes to list all processes.
// That list grows long while dlm is stopped, because nobody reaps the orphans.
func (t *tree) visitNewest(visit func(process)) {
	load, _ := os.ReadFile("/proc/loadavg") // ends with the last ID that was assigned
	last, _ := strconv.Atoi(string(bytes.TrimSpace(load[bytes.LastIndexByte(load, ' ')+1:])))
	for pid := last; pid > max(last-newestPIDs, 1); pid-- {
		if unix.Tgkill(pid, pid, 0) != nil {
			continue // gone, or only a thread, which may be one of dlm's
		}
		if p, member, ok := t.examine(pid); ok && member {
			visit(p)
		}
	}
}
