package supervise

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"testing"

	"dlm/cmd/dlm/internal/process/jobend"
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
		addRelatives(map[int]process{c.member.pid: c.member}, map[int]process{other.pid: other}, 0, func(process) { added = true })
		if added == c.replaced {
			t.Errorf("%s: a process of its group is a member: %t", c.name, added)
		}
	}
}

// A machine with many processes must delay neither SIGTERM nor SIGKILL.
func TestSignalsDoNotWaitForOtherProcesses(t *testing.T) {
	t.Parallel()
	if _, err := os.Stat("/proc/thread-self/children"); err != nil {
		t.Skip("this kernel does not list children")
	}
	// The shell stands for dlm. Its first child is the watchdog, and its grandchild ignores SIGTERM.
	dlm := exec.Command("bash", "-c", `set -m
		sleep 3600 >&- & echo $!
		sh -c 'trap "" TERM; sleep 3600 & echo $!; wait' & wait`)
	out, err := dlm.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := dlm.Start(); err != nil {
		t.Fatal(err)
	}
	var watchdog, grandchild int
	if _, err := fmt.Fscan(out, &watchdog, &grandchild); err != nil {
		t.Fatal(err)
	}
	tree := newTree(dlm.Process.Pid, watchdog, ownedJob{})
	tree.allPIDs = func() []int {
		t.Error("it reads all processes of the machine")
		return allPIDs()
	}

	members, _ := tree.listRelated()
	if !slices.ContainsFunc(members, func(p jobend.Process) bool { return p.PID == grandchild }) {
		t.Errorf("the members %v lack the grandchild %d", members, grandchild)
		_ = syscall.Kill(grandchild, syscall.SIGKILL)
	}
	for _, p := range members {
		_ = syscall.Kill(p.PID, syscall.SIGKILL)
	}
	_ = syscall.Kill(watchdog, syscall.SIGKILL)
	_, _ = io.Copy(io.Discard, out) // ends when all have exited
	_ = dlm.Wait()
}
