package docs

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"dlm/test/kit/gobuild"
)

// checkout copies the project's files as they are into a fresh directory.
func checkout(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	cmd := exec.Command("bash", "-c", `set -o pipefail
		scripts/sources | tar -c --null --ignore-failed-read -T - | tar -x -C "$0"`, dir)
	cmd.Dir = root
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return dir
}

// makeRun is `make run` in the checkout, on an address of its own. It returns when the server serves.
func makeRun(t *testing.T, dir, listen, admin string) {
	t.Helper()
	cmd := exec.Command("make", "run", "LISTEN="+listen, "ADMIN="+admin)
	cmd.Dir, cmd.SysProcAttr = dir, &syscall.SysProcAttr{Setpgid: true}
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		_ = cmd.Wait()
		_ = log.Close()
	})
	for deadline := time.Now().Add(5 * time.Minute); ; time.Sleep(20 * time.Millisecond) {
		c, err := net.Dial("tcp", listen)
		if err == nil {
			_ = c.Close()
			return
		}
		if time.Now().After(deadline) {
			said, _ := os.ReadFile(log.Name())
			t.Fatalf("make run does not serve: %v\n%s", err, said)
		}
	}
}

// TestReadme does what the README and the tutorial say, from a fresh checkout on: a job under a lock, a
// crash survived, a stolen lock noticed, a fenced append refused.
func TestReadme(t *testing.T) {
	t.Parallel()
	gobuild.Command{}.Track(t, programs.Packages...)
	dir := checkout(t)
	listen, admin := freePort(t), freePort(t)
	makeRun(t, dir, listen, admin)
	term := newTerminal(t, dir, listen)
	// The default --connect-timeout is too short for a busy machine.
	term.run("shopt -s expand_aliases; alias dlm='dlm --connect-timeout 1m'")
	term.after = func(command string) {
		if strings.Contains(command, "kill -9") {
			term.run("flock data/LOCK true")
			makeRun(t, dir, listen, admin)
		}
	}
	for _, page := range []string{"README.md", "docs/tutorial.md"} {
		term.follow(page, blocks(t, page, "console"))
	}
}
