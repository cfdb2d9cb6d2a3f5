package docs

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"dlm/client"
	"dlm/test/kit/testsize"
)

// The bash blocks of docs/cluster.md are one script that runs the operator's procedures on real
// processes. A client holds a lock throughout, until the script destroys the quorum.
func TestClusterBlocks(t *testing.T) {
	testsize.Slow(t)
	t.Parallel()
	dir := binaries(t)
	all := blocks(t, "docs/cluster.md", "bash")
	if len(all) < 7 {
		t.Fatalf("%d blocks", len(all))
	}
	script := strings.Join(all, "echo ---\n")
	ports := map[string]string{}
	script = regexp.MustCompile(`127\.0\.0\.1:\d+`).ReplaceAllStringFunc(script, func(address string) string {
		if ports[address] == "" {
			ports[address] = freePort(t)
		}
		return ports[address]
	})
	const formed = "dlm members --wait 1m --voters 3\n"
	const disaster = "stop a KILL; stop b KILL; rm"
	before, after, ok := strings.Cut(script, disaster)
	if !ok || !strings.Contains(before, formed) {
		t.Fatal("the script no longer has the steps that this test waits for")
	}
	before = strings.Replace(before, formed, formed+"touch grouped\n", 1)
	script = before + "touch safe; until [ -e told ]; do sleep 0.1; done\n" + disaster + after

	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	file := filepath.Join(dir, "script")
	text := "set -e -o pipefail\ntrap 'kill $(jobs -p) 2>/dev/null || true; wait' EXIT\n" + script
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(ctx, "bash", "-x", file)
	cmd.Dir, cmd.WaitDelay = dir, 3*time.Second
	cmd.Env = append(os.Environ(), "PATH="+filepath.Join(dir, "bin")+":"+os.Getenv("PATH"))
	out := &strings.Builder{}
	cmd.Stdout, cmd.Stderr = out, out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	fail := func(why string, err error) {
		t.Helper()
		cancel()
		<-ended
		t.Fatalf("%s: %v\n%s", why, err, out)
	}
	reached := func(name string) {
		t.Helper()
		for {
			if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
				return
			}
			select {
			case err := <-ended:
				t.Fatalf("before it was %s: %v\n%s", name, err, out)
			case <-time.After(20 * time.Millisecond):
			}
		}
	}

	reached("grouped")
	var servers []string
	for _, address := range ports {
		servers = append(servers, address)
	}
	cert := func(name string) string { return filepath.Join(dir, "certs", name) }
	c, err := client.Dial(strings.Join(servers, ","), client.WithTLS(cert("ca.crt"), cert("admin.crt"), cert("admin.key")))
	if err != nil {
		fail("a client", err)
	}
	defer c.Close()
	s, err := c.OpenSession(ctx)
	if err != nil {
		fail("a session", err)
	}
	held, err := s.Lock(ctx, "all the time")
	if err != nil {
		fail("a lock", err)
	}
	reached("safe")
	if !held.Held() {
		t.Error("a lock was lost while operators worked")
	}
	if err := held.Unlock(ctx); err != nil {
		t.Error(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "told"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	if err := <-ended; err != nil {
		logs, _ := exec.Command("bash", "-c", "tail -n 5 "+dir+"/*.log").CombinedOutput()
		t.Fatalf("%v\n%s\n%s", err, out, logs)
	}
	if !strings.Contains(out.String(), "\nrecovered\n") {
		t.Errorf("no lock after the recovery:\n%s", out)
	}
	if !strings.Contains(out.String(), "\nwritten before the backup") {
		t.Errorf("the file is missing after the restore:\n%s", out)
	}
}
