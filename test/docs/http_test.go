package docs

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestHTTPExamples runs the programs that docs/http.md links to. A server that is killed and comes back does not stop them; a lock that is
// revoked does, and they say why.
func TestHTTPExamples(t *testing.T) {
	dir := binaries(t)
	for _, c := range []struct{ program, file string }{{"python3", "lock.py"}, {"node", "lock.mjs"}, {"bash", "lock.sh"}} {
		t.Run(c.program, func(t *testing.T) {
			t.Parallel()
			for _, program := range []string{c.program, "curl"} {
				if _, err := exec.LookPath(program); err != nil {
					t.Skipf("SKIPPED: there is no %s here to run examples/http/%s", program, c.file)
				}
			}
			data, addr := filepath.Join(t.TempDir(), "data"), freePort(t)
			server := startProcess(t, filepath.Join(dir, "bin"), data, addr)
			e := runExample(t, c.program, c.file, addr)
			first := e.step("step 1 token ")
			server.Kill()
			startProcess(t, filepath.Join(dir, "bin"), data, addr)
			if last := e.step("step 5 token "); last != first {
				t.Errorf("the token was %s and is %s", first, last)
			}
			if err := e.cmd.Wait(); err != nil {
				t.Errorf("%v\n%s", err, e.errors)
			}

			e = runExample(t, c.program, c.file, addr)
			if next := e.step("step 1 token "); next == first {
				t.Errorf("token %s is granted twice", next)
			}
			shell(t, dir, addr, `curl -s -f -H 'Content-Type: application/json' -d '{"why": "call Ann"}' http://$DLM_SERVER/v1/locks/reports/revoke`)
			for e.out.Scan() {
				if strings.HasPrefix(e.out.Text(), "step 5") {
					t.Error("it goes on without its lock")
				}
			}
			if err := e.cmd.Wait(); err == nil || !strings.Contains(e.errors.String(), "call Ann") {
				t.Errorf("after a revoke: %v\n%s", err, e.errors)
			}
			if now := shell(t, dir, addr, `curl -s -f http://$DLM_SERVER/v1/locks/reports`); !strings.Contains(now, `"holders":[]`) {
				t.Errorf("it keeps the next one waiting: %s", now)
			}
		})
	}
}

// TestHTTPBlocks runs what docs/http.md has for the shell.
func TestHTTPBlocks(t *testing.T) {
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skip("SKIPPED: there is no curl here to run docs/http.md")
	}
	dir := binaries(t)
	p := startProcess(t, filepath.Join(dir, "bin"), filepath.Join(t.TempDir(), "data"), freePort(t))
	for _, script := range blocks(t, "docs/http.md", "sh") {
		t.Logf("%s", shell(t, dir, p.addr, script))
	}
}

type example struct {
	t      *testing.T
	cmd    *exec.Cmd
	out    *bufio.Scanner
	errors *strings.Builder
}

func runExample(t *testing.T, program, file, addr string) *example {
	t.Helper()
	e := &example{t: t, cmd: exec.Command(program, filepath.Join(root, "examples/http", file)), errors: &strings.Builder{}}
	e.cmd.Env = append(os.Environ(), "DLM_SERVER="+addr, "no_proxy=127.0.0.1", "NO_PROXY=127.0.0.1")
	e.cmd.Stderr = e.errors
	out, err := e.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	e.out = bufio.NewScanner(out)
	if err := e.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if e.cmd.ProcessState == nil {
			_ = e.cmd.Process.Kill()
			_ = e.cmd.Wait()
		}
	})
	return e
}

// step reads on to a line that begins so, and returns the rest of it.
func (e *example) step(begin string) string {
	e.t.Helper()
	for e.out.Scan() {
		if rest, ok := strings.CutPrefix(e.out.Text(), begin); ok {
			return rest
		}
	}
	_ = e.cmd.Wait()
	e.t.Fatalf("it ends before %q\n%s", begin, e.errors)
	return ""
}
