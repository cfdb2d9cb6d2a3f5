package supervise

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"
)

// tree finds and signals the command and all its descendants, but never the watchdog. dlm and the
// watchdog have one each.
//
// A process can leave its group, its session and its parent. Two things still identify it:
//
//   - dlm is a child subreaper, so it becomes the parent of every orphan, even while it is stopped.
//   - Every descendant inherits a mark, which outlasts a killed dlm. The mark is the soft value of
//     RLIMIT_LOCKS, which Linux does not enforce. An environment variable or a file descriptor would
//     not do, because daemons overwrite the one and close the other.
//
// So a process escapes only if dlm was killed, and it had lost both its parent and its mark by then.
type tree struct {
	dlm      int
	watchdog process         // leads the command's group
	known    map[int]process // the members that the last scan found
	// dlmExited: dlm's children are moving to another parent, so a list of them would be incomplete.
	dlmExited bool
	allPIDs   func() []int
}

func newTree(dlm, watchdog int) *tree {
	t := &tree{dlm: dlm, allPIDs: allPIDs}
	t.watchdog, _ = stat(watchdog)
	t.watchdog.pid = watchdog
	return t
}

// track is called by dlm just before it starts the command.
func (t *tree) track() {
	_ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
	var limit unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_LOCKS, &limit) == nil {
		limit.Cur = t.mark()
		_ = unix.Setrlimit(unix.RLIMIT_LOCKS, &limit)
	}
}

// onDLMExit is called by the watchdog.
func (t *tree) onDLMExit() { t.dlmExited = true }

// mark identifies the watchdog, and so this run of the command. Process IDs have 22 bits.
func (t *tree) mark() uint64 { return 1<<62 | t.watchdog.started<<22 | uint64(t.watchdog.pid) }

var softLocksLimit = regexp.MustCompile(`Max file locks +(\d+)`)

// hasMark reads /proc, because prlimit is refused for another user's process.
func (t *tree) hasMark(pid int) (has, ok bool) {
	limits, _ := os.ReadFile(fmt.Sprintf("/proc/%d/limits", pid))
	found := softLocksLimit.FindSubmatch(limits)
	has = found != nil && string(found[1]) == strconv.FormatUint(t.mark(), 10)
	return has, len(limits) > 0
}

// examine reads a process, and says whether it is a member regardless of its relatives. ok is false
// if the process no longer exists.
func (t *tree) examine(pid int) (p process, member, ok bool) {
	p, ok = stat(pid)
	if !ok || !p.newerThan(t.watchdog) {
		return p, false, ok
	}
	known := t.known[pid].started == p.started
	if known || p.group == t.watchdog.pid || t.isChildOfDLM(p) {
		return p, true, true
	}
	member, ok = t.hasMark(pid)
	return p, member, ok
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
				complete = complete && isHidden(pid)
			case member:
				add(p)
			default:
				others[pid] = p
			}
		}
		addRelatives(members, others, add)
		// A process whose parent has disappeared has a new one.
		maps.DeleteFunc(others, func(_ int, p process) bool {
			return p.newerThan(t.watchdog) && others[p.parent].pid == 0
		})
	}
	t.known = members
	return complete
}

// isHidden reports whether a process that cannot be read is another user's, which /proc may hide.
func isHidden(pid int) bool { return unix.Kill(pid, 0) == unix.EPERM }

// addRelatives removes from others, and adds, the processes whose parent or leader is a member.
func addRelatives(members, others map[int]process, add func(process)) {
	isMember := func(pid int) bool { return members[pid].pid != 0 && !isReplaced(members[pid]) }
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

// alive returns live members. none is true if there are certainly no more.
//
// Signals are due while it runs, so its time must not grow with the machine's other processes. It reads
// those only if no descendant of dlm or of a known member is alive.
func (t *tree) alive() (pids []int, none bool) {
	roots := slices.Collect(maps.Keys(t.known))
	if !t.dlmExited {
		roots = append(roots, children(t.dlm)...)
	}
	related := withDescendants(roots)
	pids, _ = t.visitAlive(func() []int { return related }, func(process) {})
	if len(pids) > 0 {
		return pids, false
	}
	return t.visitAlive(t.allPIDs, func(process) {})
}

func (t *tree) visitAlive(list func() []int, visit func(process)) (pids []int, none bool) {
	complete := t.scan(list, visit)
	for pid, p := range t.known {
		if !p.dead {
			pids = append(pids, pid)
		}
	}
	slices.Sort(pids)
	return pids, complete && len(pids) == 0
}

// terminate sends SIGTERM to each member, and resumes it if it is stopped. It scans first, because
// the signal ends parents by which their children are recognized.
func (t *tree) terminate() {
	pids, _ := t.alive()
	signalGroup(t.watchdog.pid, unix.SIGTERM)
	pids = slices.DeleteFunc(pids, func(pid int) bool {
		group := t.known[pid].group
		return group == t.watchdog.pid || isWatchdog(group) // a nested dlm forwards the signal
	})
	signalEach(pids, unix.SIGTERM)
	signalEach(pids, unix.SIGCONT)
}

// killKnown kills the members that the last scan found. It is quick, whereas kill reads the list of
// all processes, which is slow on a busy machine.
func (t *tree) killKnown() {
	for pid, known := range t.known {
		p, ok := stat(pid)
		if ok && p.started == known.started {
			t.killMember(p)
		}
	}
}

// kill kills the members that it finds. The caller repeats it until none remains.
func (t *tree) kill() (none bool) {
	t.killNewest()
	_, none = t.visitAlive(t.allPIDs, t.killMember)
	return none
}

// newestPIDs is how many of the most recently assigned process IDs killNewest tries.
const newestPIDs = 32

// killNewest catches a member that forks and exits in less time than it takes to list all processes.
// That list grows long while dlm is stopped, because nobody reaps the orphans.
func (t *tree) killNewest() {
	load, _ := os.ReadFile("/proc/loadavg") // ends with the last ID that was assigned
	last, _ := strconv.Atoi(string(bytes.TrimSpace(load[bytes.LastIndexByte(load, ' ')+1:])))
	for pid := last; pid > max(last-newestPIDs, 1); pid-- {
		if unix.Tgkill(pid, pid, 0) != nil {
			continue // gone, or only a thread, which may be one of dlm's
		}
		if p, member, ok := t.examine(pid); ok && member {
			t.killMember(p)
		}
	}
}

// killMember also kills the member's group if that is in another session, which only a member can have
// created. No process can fork its way out of a signal to its group.
func (t *tree) killMember(p process) {
	if p.session != t.watchdog.session && p.group > 1 {
		_ = unix.Kill(-p.group, unix.SIGKILL)
	}
	_ = unix.Kill(p.pid, unix.SIGKILL)
}
