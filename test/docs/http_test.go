package docs

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"dlm/test/kit/testsize"
)

var httpExamples = []struct{ program, file string }{{"python3", "lock.py"}, {"node", "lock.mjs"}, {"bash", "lock.sh"}}

func needsPrograms(t *testing.T, programs ...string) {
	t.Helper()
	for _, program := range programs {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("SKIPPED: there is no %s here to run the example", program)
		}
	}
}

// TestHTTPExamples runs the programs that docs/http.md links to. A server that is killed and comes back does not stop them; a lock that is
// revoked does, and they say why.
func TestHTTPExamples(t *testing.T) {
	dir := binaries(t)
	for _, c := range httpExamples {
		t.Run(c.program, func(t *testing.T) {
			t.Parallel()
			needsPrograms(t, c.program, "curl")
			data, addr := filepath.Join(t.TempDir(), "data"), freePort(t)
			server := startProcess(t, filepath.Join(dir, "bin"), data, addr)
			e := runExample(t, c.program, c.file, freePort(t)+","+addr) // the first server is down
			first := e.step("step 1 token ")
			server.Kill()
			startProcess(t, filepath.Join(dir, "bin"), data, addr)
			if last := e.step("step 5 token "); last != first {
				t.Errorf("the token was %s and is %s", first, last)
			}
			if err := e.cmd.Wait(); err != nil {
				t.Errorf("%v\n%s", err, e.errors)
			}

			proxy, resume := pauseRenewals(t, addr)
			e = runExample(t, c.program, c.file, proxy)
			if next := e.step("step 1 token "); next == first {
				t.Errorf("token %s is granted twice", next)
			}
			shell(t, dir, addr, `curl -s -f -H 'Content-Type: application/json' -d '{"why": "call Ann"}' http://$DLM_SERVER/v1/locks/reports/revoke`)
			resume()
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

// pauseRenewals starts a proxy that delays the fourth and later renewals until resume is called. An
// example renews before each step, so it cannot finish meanwhile.
func pauseRenewals(t *testing.T, server string) (addr string, resume func()) {
	paused, resume := context.WithCancel(t.Context())
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: server})
	var renewals atomic.Int64
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/locks/reports/renew" && renewals.Add(1) >= 4 {
			<-paused.Done()
		}
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)
	return proxy.Listener.Addr().String(), resume
}

// TestHTTPExamplesOnBadNetwork scripts the server. The examples must repeat an acquire unchanged until
// its sequence is refused, and must not work under a lease that expired while its response was late.
func TestHTTPExamplesOnBadNetwork(t *testing.T) {
	testsize.Slow(t)
	const token = "9007199254740993" // 2^53 + 1
	script := []struct {
		path, has string
		status    int // 0 drops the connection
		body      string
		delay     time.Duration
	}{
		{"sessions", "", 200, `{"session":"s","sequence":41,"held_ms":30000}`, 0},
		{"locks/reports/acquire", "41", 0, "", 0},
		{"locks/reports/acquire", "41", 504, "<html>", 0},
		{"locks/reports/acquire", "41", 202, `{"session":"s","sequence":41}`, 0},
		{"locks/reports/acquire", "41", 409, `{"reason":"too_old","message":"forgotten"}`, 0},
		{"sessions/renew", "", 200, `{"session":"s","sequence":42,"held_ms":30000}`, 0},
		{"locks/reports/acquire", "42", 200, `{"token":` + token + `,"held_ms":1000}`, 0},
		{"locks/reports/renew", token, 200, `{"token":` + token + `,"held_ms":1000}`, time.Second},
		{"sessions/close", "", 200, `{}`, 0},
	}
	for _, c := range httpExamples {
		t.Run(c.program, func(t *testing.T) {
			t.Parallel()
			needsPrograms(t, c.program, "curl")
			var requests, repeats atomic.Int64
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				body, _ := io.ReadAll(r.Body)
				isStep := func(n int) bool {
					return n >= 1 && n <= len(script) &&
						r.URL.Path == "/v1/"+script[n-1].path && strings.Contains(string(body), script[n-1].has)
				}
				n := int(requests.Add(1))
				// On a starved machine, the example's timeout can pass before it has read a response.
				if !isStep(n) && isStep(n-1) && repeats.Add(1) <= 3 {
					n = int(requests.Add(-1))
				}
				step := script[min(n, len(script))-1]
				if !isStep(n) {
					t.Errorf("request %d is %s %s, want %s with %q", n, r.URL.Path, body, step.path, step.has)
					http.Error(w, `{"reason":"invalid","message":"unexpected"}`, http.StatusBadRequest)
					return
				}
				if step.status == 0 {
					panic(http.ErrAbortHandler)
				}
				time.Sleep(step.delay)
				w.WriteHeader(step.status)
				_, _ = io.WriteString(w, step.body)
			}))
			defer server.Close()
			e := runExample(t, c.program, c.file, server.Listener.Addr().String())
			for e.out.Scan() {
				t.Errorf("it works without a lease: %s", e.out.Text())
			}
			if err := e.cmd.Wait(); err == nil || !strings.Contains(e.errors.String(), "may be lost") || int(requests.Load()) != len(script) {
				t.Errorf("after %d requests: %v\n%s", requests.Load(), err, e.errors)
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
