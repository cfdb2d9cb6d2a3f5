package supervise

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// tree is the command's process group, and the groups of the commands under a nested dlm. macOS
// cannot tell which other processes descend from the command. See the Linux version for the methods.
type tree struct {
	group  int
	nested nested // as of the SIGTERM
}

func newTree(_, watchdog int) *tree { return &tree{group: watchdog} }

func (t *tree) track() {}

func (t *tree) onDLMExit() {}

func (t *tree) alive() (pids []int, none bool) {
	pids = groupMembers(t.group)
	return pids, len(pids) == 0
}

func (t *tree) terminate() {
	signalGroup(t.group, unix.SIGTERM)
	t.nested = findNested(groupMembers(t.group))
}

func (t *tree) killKnown() { t.nested.kill() }

func (t *tree) kill() (none bool) {
	pids, none := t.alive()
	findNested(pids).kill()
	signalEach(pids, syscall.SIGKILL)
	return none
}
