package children

import (
	"bufio"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"testing"
)

func TestChildCanTrapASignalThatWasIgnored(t *testing.T) {
	trapped := func() bool {
		out, _ := exec.Command("sh", "-c", "trap 'echo trapped' INT; kill -INT $$").Output()
		return len(out) > 0
	}
	signal.Ignore(syscall.SIGINT)
	if trapped() {
		t.Fatal("the child has not inherited the ignored signal")
	}
	RestoreSignals()
	if !trapped() {
		t.Error("the child still ignores the signal")
	}
}

func TestKillAllWithEndsOrphans(t *testing.T) {
	variable := "CHILDREN_TEST=" + t.TempDir()
	output, inherited, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command("sh", "-c", "(echo started; while sleep 1; do :; done) &")
	cmd.Env, cmd.Stdout = append(os.Environ(), variable), inherited
	if err := cmd.Run(); err != nil {
		t.Fatal(err)
	}
	_ = inherited.Close()
	lines := bufio.NewReader(output)
	if _, err := lines.ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	KillAllWith(variable)
	if _, err := io.ReadAll(lines); err != nil { // it returns when the last writer has died
		t.Error(err)
	}
}
