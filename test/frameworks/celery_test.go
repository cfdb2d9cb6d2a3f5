package frameworks

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"dlm/test/kit/rig"
)

// TestCelery runs the task of examples/python on three workers with two processes each. A run takes
// longer than the TTL, so a worker that is cut off overlaps with the next unless it checks its lock.
func TestCelery(t *testing.T) {
	skipUnlessEnabled(t)
	t.Parallel()
	root, err := filepath.Abs("../..")
	check(t, err)
	if out, err := exec.Command(filepath.Join(root, "scripts/pythonframeworks")).CombinedOutput(); err != nil {
		t.Fatalf("cannot install Celery: %v\n%s", err, out)
	}
	dir := t.TempDir()
	broker := filepath.Join(dir, "redis")
	celery := func(args ...string) *exec.Cmd {
		cmd := exec.Command(filepath.Join(root, "bin/tools/frameworks/bin/celery"), "-A", "tasks")
		cmd.Args = append(cmd.Args, args...)
		cmd.Dir = filepath.Join(root, "examples/python")
		cmd.Env = append(os.Environ(),
			"CELERY_BROKER_URL=redis+socket://"+broker, "PYTHONPATH="+filepath.Join(root, "sdk/python/src"))
		return cmd
	}
	runWithoutFaults(t, exec.Command("redis-server", "--port", "0", "--unixsocket", broker, "--dir", dir, "--save", ""))
	runWithoutFaults(t, celery("beat", "--schedule", filepath.Join(dir, "schedule")))
	deploy(t, application{
		jobs: []string{"settle"},
		command: func(number int) *exec.Cmd {
			// With more prefetching, a worker that is cut off can take every message until its run ends.
			return celery("worker", "--concurrency", "2", "--prefetch-multiplier", "1",
				"--hostname", fmt.Sprint("copy", number))
		},
	}).runUnderFaults()
}

// runWithoutFaults keeps a program running until the test ends.
func runWithoutFaults(t *testing.T, cmd *exec.Cmd) {
	var log bytes.Buffer
	cmd.Stdout, cmd.Stderr = &log, &log
	cmd.SysProcAttr = rig.DieWithParent()
	check(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("the log of %v:\n%s", cmd.Args, &log)
		}
	})
}
