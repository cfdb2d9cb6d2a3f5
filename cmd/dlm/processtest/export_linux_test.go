package processtest

import (
	"os/exec"
	"strings"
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
				{"the lock is taken", "taken --try", exitNotAcquired},
				{"a flag is wrong", "second --trie", exitUsage},
				{"no name", "", exitUsage},
				{"no server", "second --server 127.0.0.1:1 --connect-timeout 100ms", exitUnreachable},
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

func runShell(t *testing.T, addr, shell, script string) (code int, out string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), shell, "-c", script)
	cmd.Dir, cmd.Env = t.TempDir(), environment(addr, "HOME="+t.TempDir())
	b, err := cmd.CombinedOutput()
	if err != nil && cmd.ProcessState == nil {
		t.Fatal(err)
	}
	return cmd.ProcessState.ExitCode(), string(b)
}
