package supervise

import (
	"fmt"
	"os"
	"os/exec"
	"testing"

	"golang.org/x/sys/unix"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// sleeper starts a process, and hands the input over to it.
func sleeper(t *testing.T, input *os.File) (pid int, stop func()) {
	t.Helper()
	cmd := exec.Command("sleep", "600")
	cmd.Stdin = input
	cmd.SysProcAttr = &unix.SysProcAttr{Setsid: true}
	must(t, cmd.Start())
	must(t, input.Close())
	stop = func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}
	t.Cleanup(stop)
	return cmd.Process.Pid, stop
}

// To wait for a nested step's background process costs no work for the machine's other processes.
func TestLeftoverIsSearchedForOnce(t *testing.T) {
	t.Parallel()
	fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	must(t, err)
	socket, err := os.Readlink(fmt.Sprint("/proc/self/fd/", fd))
	must(t, err)
	pid, stop := sleeper(t, os.NewFile(uintptr(fd), "socket"))
	searches := 0
	l := leftovers{step: process{session: pid}, socket: socket, suSessions: func() []int { return nil }}
	l.allPIDs = func() []int {
		searches++
		return []int{pid}
	}
	for range 10 {
		if !l.remain() || searches != 1 {
			t.Fatalf("found process %d in %d searches, want %d in one", l.pid, searches, pid)
		}
	}
	stop()
	if l.remain() {
		t.Error("the process remains after its exit")
	}
}
