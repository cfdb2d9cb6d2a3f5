package processtest

import (
	"os/exec"
	"strings"
	"syscall"
	"testing"
)

// After any failure, the output of --export fails with dlm's exit code, so the script stops. The
// variables of an earlier acquire remain for the exit trap.
func TestFailedExportStopsScript(t *testing.T) {
	t.Parallel()
	const posix = `eval "$(dlm acquire %s)"`
	forms := []struct{ shell, name, take, or string }{
		{"dash", "set -e", "set -e; " + posix, ""},
		{"bash", "set -e", "set -e; " + posix, ""},
		{"zsh", "set -e", "set -e; " + posix, ""},
		{"dash", "or exit", posix, " || exit"},
		{"bash", "or exit", posix, " || exit"},
		{"zsh", "or exit", posix, " || exit"},
		{"dash", "in two steps", `e=$(dlm acquire %s) || exit; eval "$e"`, ""},
		{"fish", "or exit", "eval (dlm acquire %s)", "; or exit"},
		{"fish", "in two steps", "set e (dlm acquire %s); or exit; eval $e", ""},
		{"fish", "source", "dlm acquire %s | source", "; or exit"},
	}
	for _, f := range forms {
		t.Run(f.shell+" "+f.name, func(t *testing.T) {
			t.Parallel()
			if _, err := exec.LookPath(f.shell); err != nil {
				t.Skipf("skipped: no %s here", f.shell)
			}
			addr, _ := startServer(t)
			start(t, addr, "acquire", "taken", "--ttl", "1h").end(0, "")
			export := "--export"
			if f.shell == "fish" {
				export += "=fish"
			}
			take := func(args string) string { return strings.Replace(f.take, "%s", args+" "+export, 1) + f.or + "\n" }
			trap := "trap 'dlm release' EXIT\n"
			if f.shell == "fish" {
				trap = "function bye --on-event fish_exit; dlm release; end\n"
			}
			first := take(`"it's \\\\ first" --ttl 1h`)
			for _, c := range []struct {
				name, args string
				code       int
			}{
				{"the lock is taken", "taken --ttl 1m --try", exitNotAcquired},
				{"a flag is wrong", "second --trie", exitUsage},
				{"no name", "", exitUsage},
				{"no server", "second --ttl 1m --server 127.0.0.1:1 --connect-timeout 100ms", exitUnreachable},
				{"help", "second --help", exitUsage},
			} {
				code, out := runShell(t, addr, f.shell, first+trap+"dlm check\n"+take(c.args)+"echo works without the lock\n")
				if code != c.code || strings.Contains(out, "works without") {
					t.Errorf("%s: exit code %d, want %d:\n%s", c.name, code, c.code, out)
				}
				if !strings.Contains(out, "yes: token") || !strings.Contains(out, "released \"it's") {
					t.Errorf("%s: the first lock is not given back in the end:\n%s", c.name, out)
				}
			}
		})
	}
	for _, args := range []string{"acquire a --exprot", "aquire a --export", "acquire a --export=csh"} {
		addr, _ := startServer(t)
		if code, out := runShell(t, addr, "sh", `set -e; eval "$(dlm `+args+`)"; echo works without the lock`); code != exitUsage || strings.Contains(out, "works") {
			t.Errorf("%s: exit code %d:\n%s", args, code, out)
		}
	}
}

// Scripts that lack --ttl may not check the result either, and must not go on without their lock.
func TestRefusedExportEndsAnUncheckedScript(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	start(t, addr, "acquire", "taken", "--ttl", "1h").end(0, "")
	for _, f := range []struct{ shell, take, status string }{
		{"dash", `eval "$(dlm acquire %s --export)"`, "$?"},
		{"dash", `eval $(dlm acquire %s --export)`, "$?"},
		{"dash", `dlm acquire %s --export >lock.env; . ./lock.env`, "$?"},
		{"bash", `eval "$(dlm acquire %s --export)"`, "$?"},
		{"zsh", `eval "$(dlm acquire %s --export)"`, "$?"},
		{"fish", "eval (dlm acquire %s --export=fish)", "$status"},
		{"fish", "dlm acquire %s --export=fish | source", "$status"},
	} {
		t.Run(f.shell+" "+f.take, func(t *testing.T) {
			t.Parallel()
			if _, err := exec.LookPath(f.shell); err != nil {
				t.Skipf("skipped: no %s here", f.shell)
			}
			script := func(args string) string {
				return strings.Replace(f.take, "%s", args, 1) + "; echo goes on after " + f.status
			}
			code, out := runShell(t, addr, f.shell, script("a"))
			if code != exitUsage || strings.Contains(out, "goes on") || !strings.Contains(out, "--ttl 10m") {
				t.Errorf("a script: exit code %d:\n%s", code, out)
			}
			if _, out := runShell(t, addr, f.shell, script("a"), "-i"); !strings.Contains(out, "goes on after 2") {
				t.Errorf("an interactive shell:\n%s", out)
			}
			if _, out := runShell(t, addr, f.shell, script("taken --ttl 1m --try")); !strings.Contains(out, "goes on after 71") {
				t.Errorf("another failure:\n%s", out)
			}
		})
	}
}

func runShell(t *testing.T, addr, shell, script string, flags ...string) (code int, out string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), shell, append(flags, "-c", script)...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // an interactive shell would take the test's terminal
	cmd.Dir, cmd.Env = t.TempDir(), environment(addr, "HOME="+t.TempDir())
	b, err := cmd.CombinedOutput()
	if err != nil && cmd.ProcessState == nil {
		t.Fatal(err)
	}
	return cmd.ProcessState.ExitCode(), string(b)
}
