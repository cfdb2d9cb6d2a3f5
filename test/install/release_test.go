package install

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// stubTool logs its arguments, and fails if they contain $FAIL_AT.
const stubTool = `#!/bin/sh
echo "$0 $*" >>bin/calls
case "$*" in *"$FAIL_AT"*) exit 1 ;; esac
`

// stubProject is a repository with the project's scripts, whose make, go and CI are stubs.
type stubProject struct {
	t   *testing.T
	dir string
}

func newStubProject(t *testing.T) stubProject {
	p := stubProject{t, t.TempDir()}
	for _, name := range []string{"scripts/release", "scripts/goenv", "scripts/buf"} {
		text, err := os.ReadFile(filepath.Join("../..", name))
		if err != nil {
			t.Fatal(err)
		}
		p.write(name, string(text))
	}
	p.write("cmd/internal/origin/VERSION", "9.1.0\n")
	p.write("tools/go.mod", "require (\n\tgithub.com/bufbuild/buf v1.2.3 // indirect\n)\n")
	p.write(".gitignore", "bin\n")
	for _, name := range []string{"bin/make", "bin/go", ".ci/run"} {
		p.write(name, stubTool)
	}
	p.commit()
	return p
}

func (p stubProject) write(name, text string) {
	p.t.Helper()
	path := filepath.Join(p.dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		p.t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o755); err != nil {
		p.t.Fatal(err)
	}
}

func (p stubProject) commit() {
	p.t.Helper()
	p.run(0, "git init -q; git add .; git -c user.name=test -c user.email=test@example.com commit -q --allow-empty -m test")
}

// run requires an exit code of a script, and returns its output and the calls of the stubs.
func (p stubProject) run(wantCode int, script string) (out, calls string) {
	p.t.Helper()
	p.write("bin/calls", "")
	cmd := exec.Command("bash", "-c", "PATH=$PWD/bin:$PATH; export FAIL_AT=never GO=go; "+script)
	cmd.Dir = p.dir
	output, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != wantCode {
		p.t.Fatalf("%s: %v, want exit code %d\n%s", script, err, wantCode, output)
	}
	logged, err := os.ReadFile(filepath.Join(p.dir, "bin/calls"))
	if err != nil {
		p.t.Fatal(err)
	}
	return string(output), string(logged)
}

func TestReleaseResumes(t *testing.T) {
	p := newStubProject(t)
	_, first := p.run(1, "FAIL_AT=LEAD=1 scripts/release")
	if !strings.Contains(first, "STORAGE=1") || strings.Contains(first, "HTTP=1") {
		t.Errorf("it must stop at the failure, but called:\n%s", first)
	}

	out, second := p.run(0, "scripts/release")
	resumedWith, _, _ := strings.Cut(second, "\n")
	if !strings.HasSuffix(first, resumedWith+"\n") || !strings.Contains(out, "has passed all steps") {
		t.Errorf("it must resume with the failed command, but called:\n%s\n%s", second, out)
	}

	p.write("README.md", "new figures")
	_, third := p.run(0, "scripts/release")
	if third != "" {
		t.Errorf("it repeats:\n%s", third)
	}

	p.commit()
	out, next := p.run(0, "scripts/release sim")
	if next == "" || !strings.Contains(first, next) || !strings.Contains(out, "not yet passed") {
		t.Errorf("another commit must repeat the same seeds, but called:\n%s\n%s", next, out)
	}
}

func TestReleaseRefuses(t *testing.T) {
	for script, want := range map[string]string{
		"scripts/release mutant":                              "there is no step",
		"touch new.go; scripts/release":                       "new.go",
		"mkdir -p test/compat/libraries/9.1; scripts/release": "9.1 is released",
	} {
		out, calls := newStubProject(t).run(2, script)
		if calls != "" || !strings.Contains(out, want) {
			t.Errorf("%s: want %q and no call, got:\n%s%s", script, want, out, calls)
		}
	}
}

func TestBufIsBuiltUnlessThePinnedOneIsInstalled(t *testing.T) {
	p := newStubProject(t)
	p.write("bin/buf", "#!/bin/sh\necho 1.2.3\n")
	out, calls := p.run(0, "scripts/buf lint")
	if out != "1.2.3\n" || calls != "" {
		t.Errorf("with the pinned version:\n%s%s", out, calls)
	}

	p.write("bin/buf", "#!/bin/sh\necho 1.2.4\n")
	out, calls = p.run(1, "FAIL_AT=build scripts/buf lint")
	if !strings.Contains(out, "building it") || !strings.Contains(calls, "cmd/buf") {
		t.Errorf("with another version:\n%s%s", out, calls)
	}
}

func TestReleaseRunsTheSlowHarnesses(t *testing.T) {
	p := newStubProject(t)
	p.write("bin/make", stubTool+"echo $SAY\n")
	if out, _ := p.run(1, "SAY=SKIPPED scripts/release"); !strings.Contains(out, "the step disktest has failed") {
		t.Errorf("skipped disk tests must not pass:\n%s", out)
	}
	_, calls := p.run(0, "scripts/release")
	for _, target := range []string{"disktest", "memory", "oidctest", "kubetest"} {
		if !strings.Contains(calls, "make "+target+"\n") {
			t.Errorf("%s is not among the calls:\n%s", target, calls)
		}
	}
}

func TestReleaseRunsWhatNothingElseDoes(t *testing.T) {
	_, calls := newStubProject(t).run(0, "scripts/release proto plans")
	for _, want := range []string{"make proto FORCE=1\n", "^TestHoursAfterExpiry$ -args -seeds=1\n"} {
		if !strings.Contains(calls, want) {
			t.Errorf("%q is not among the calls:\n%s", want, calls)
		}
	}
}
