package supervise

import (
	"os"
	"testing"
)

// The kernel reuses process IDs. A member that has exited still identifies its group and its session,
// but an unrelated process with the same ID does not.
func TestReusedIDMakesNoRelatives(t *testing.T) {
	t.Parallel()
	self, ok := stat(os.Getpid())
	if !ok {
		t.Fatal("cannot read this process")
	}
	const noSuchPID = 1 << 22
	for _, c := range []struct {
		name     string
		member   process
		replaced bool
	}{
		{"it runs", self, false},
		{"it has exited", process{pid: noSuchPID}, false},
		{"another process has its ID", process{pid: self.pid, started: self.started - 1}, true},
	} {
		if got := isReplaced(c.member); got != c.replaced {
			t.Errorf("%s: isReplaced is %t", c.name, got)
		}
		other, added := process{pid: noSuchPID + 1, group: c.member.pid}, false
		addRelatives(map[int]process{c.member.pid: c.member}, map[int]process{other.pid: other}, func(process) { added = true })
		if added == c.replaced {
			t.Errorf("%s: a process of its group is a member: %t", c.name, added)
		}
	}
}
