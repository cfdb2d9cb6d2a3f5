package install

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// stubTool logs its arguments. If they match the expression $FAIL_AT, it runs $THEN and fails.
const stubTool = `#!/bin/bash
echo "$0 $*" >>bin/calls
if [[ $* =~ $FAIL_AT ]]; then eval "$THEN"; exit 1; fi
`

// stubProject is a repository with the project's scripts, whose make, go and CI are stubs.
type stubProject struct {
	t   *testing.T
	dir string
}

func newStubProject(t *testing.T) stubProject {
	p := stubProject{t, t.TempDir()}
	for _, name := range []string{"scripts/release", "scripts/goenv", "scripts/buf", "scripts/lastrelease"} {
		text, err := os.ReadFile(filepath.Join("../..", name))
		if err != nil {
			t.Fatal(err)
		}
		p.write(name, string(text))
	}
	if err := os.CopyFS(filepath.Join(p.dir, "scripts/steps"), os.DirFS("../../scripts/steps")); err != nil {
		t.Fatal(err)
	}
	p.write("cmd/internal/origin/VERSION", "9.1.0\n")
	p.write("test/search/bases", "9.0.0 10000\n9.1.0 70000\n")
	p.write("README.md", "figures")
	p.write("bin/artifacts/SHA256SUMS", "")
	p.write("test/search/kept", "")
	p.write("tools/buf/go.mod", "require (\n\tgithub.com/bufbuild/buf v1.2.3 // indirect\n)\n")
	p.write(".gitignore", "bin\n")
	p.write("test/compat/libraries/8.10/commit", "1234567\n")
	for _, name := range []string{"bin/make", "bin/go", ".ci/run", ".ci/install", "scripts/idlejobs"} {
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
	cmd := exec.Command("bash", "-c", "PATH=$PWD/bin:$PATH; export FAIL_AT=never GO=go THEN= DEADLINE=; "+script)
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

// requireAll fails unless a text contains each of the parts.
func (p stubProject) requireAll(text string, parts ...string) {
	p.t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			p.t.Errorf("%q is missing from:\n%s", part, text)
		}
	}
}

func TestReleaseResumes(t *testing.T) {
	p := newStubProject(t)
	out, first := p.run(1, "FAIL_AT='conformance$|memory' scripts/release")
	_, report, _ := strings.Cut(out, "These have failed")
	p.requireAll(report, "conformance.failed.log", "memory.failed.log")
	p.requireAll(out, "make release: not yet passed in this clone: libraries memory\n")
	p.requireAll(first, "-libraries=8.10\n", "make test SUITE=kube\n")
	if regexp.MustCompile("make (sim|wholecluster|mutants|regressions|bench)").MatchString(first) {
		t.Errorf("a release must neither search nor measure, but called:\n%s", first)
	}

	out, second := p.run(0, "scripts/release; ls bin/release/*/artifacts")
	p.requireAll(out, "make release: 9.1.0 has passed all steps", "SHA256SUMS")
	p.requireAll(second, "make conformance\n", "make test SUITE=memory\n")
	if strings.Count(second, "\n") != 2 {
		t.Errorf("it must repeat only what failed, but called:\n%s", second)
	}

	p.write("README.md", "new figures")
	_, third := p.run(0, "scripts/release")
	if third != "" {
		t.Errorf("it repeats:\n%s", third)
	}

	p.commit()
	_, next := p.run(0, "scripts/release")
	if next != first {
		t.Errorf("another commit must repeat everything, but called:\n%s", next)
	}
}

func TestSearchContinuesAfterAFix(t *testing.T) {
	p := newStubProject(t)
	p.write("bin/sim", "#!/bin/sh\nmkdir -p sim/testdata/plans; echo \"$2\" >\"${3#-save=}\"; exit 1\n")
	p.write("bin/failures", `go test ./sim -v -seed=3000070005
    drawn_test.go:1: make wholecluster FAMILY=Jobs SEEDS=70017-70017
make wholecluster SEEDS=700-70018
`)
	const failing = "FAIL_AT='SEEDS=3000070001-|FAMILY=Jobs' THEN='cat bin/failures' scripts/release search"
	_, first := p.run(1, failing)
	p.requireAll(first, "make sim SEEDS=70001-71000\n", "FAMILY=Outages SEEDS=70001-70010 ", "JOBS=71001-71100 ", "make mutants")
	p.requireAll(first, "make chaos DURATION=10m\n")
	if !strings.HasSuffix(first, "make fuzz TIME=1m\n") {
		t.Errorf("the fuzzers must come last, but it called:\n%s", first)
	}

	p.run(1, failing)
	const command = "make wholecluster FAMILY=Jobs SEEDS=70017-70017 FLAGS=-keep-going\n"
	kept, _ := p.run(0, "cat sim/testdata/plans/seed-3000070005.json test/search/kept")
	if kept != "-seed=3000070005\n"+command {
		t.Errorf("each failure must be kept once, but there is:\n%s", kept)
	}

	p.commit()
	out, second := p.run(0, "scripts/release search")
	p.requireAll(out, "make search: 9.1.0 has passed all steps")
	p.requireAll(second, "SEEDS=3000070001-", "FAMILY=Jobs", "-record=bin/search/70000/mutants.killed")
	if strings.Count(second, "\n") != 3 {
		t.Errorf("it must repeat only what failed, and new mutants, but called:\n%s", second)
	}

	_, released := p.run(1, "FAIL_AT=70017 scripts/release kept")
	p.requireAll(released, command)
	p.write("test/search/kept", "")
	p.run(1, "scripts/release kept")
}

func TestReleaseSkipsOnlyWhatCIHasPassed(t *testing.T) {
	p := newStubProject(t)
	_, calls := p.run(0, "scripts/release libraries longtest")
	p.requireAll(calls, "SUITE=sdk java\n", "SUITE=slow race\n", "-libraries=8.10\n", "-servers=8.10\n", "make longtest\n")

	p.commit()
	_, calls = p.run(0, "scripts/release ci libraries longtest")
	if strings.Contains(calls, "SUITE=") {
		t.Errorf("it repeats a part of CI:\n%s", calls)
	}
}

func TestReleaseEndsStepsThatHang(t *testing.T) {
	p := newStubProject(t)
	out, _ := p.run(1, "FAIL_AT=. THEN='exec sleep 3600' DEADLINE=1s scripts/release memory oidc")
	p.requireAll(out, "memory.failed.log): it has missed its deadline", "oidc.failed.log): it has missed its deadline")
}

func TestReleasePassesAnInterruptOn(t *testing.T) {
	p := newStubProject(t)
	const interrupt = `trap "echo cleans up >>bin/calls; exit 0" TERM
		until grep -q "^State:.S" /proc/$PPID/status; do sleep 0.1; done # timeout is ready for signals
		kill $RELEASE
		while :; do sleep 0.1; done`
	_, calls := p.run(130, "FAIL_AT=. THEN='"+interrupt+"' RELEASE=$$ exec scripts/release memory oidc")
	if !strings.HasSuffix(calls, "cleans up\n") || strings.Contains(calls, "oidc") {
		t.Errorf("it must wait for the step and start no other, but called:\n%s", calls)
	}
	_, calls = p.run(0, "scripts/release memory")
	p.requireAll(calls, "make test SUITE=memory\n")
}

func TestReleaseNeedsAnUnchangedTree(t *testing.T) {
	p := newStubProject(t)
	out, calls := p.run(1, "FAIL_AT=proto THEN='touch new.pb.go; exit 0' scripts/release proto memory")
	if !strings.Contains(out, "new.pb.go") || strings.Count(calls, "\n") != 1 {
		t.Errorf("it must stop at a step that changes a file:\n%s%s", out, calls)
	}

	p.commit()
	p.write("README.md", "new figures")
	out, _ = p.run(1, "scripts/release artifacts")
	p.requireAll(out, "README.md")
}

func TestReleaseAcceptsTheStepsOfAllStages(t *testing.T) {
	p := newStubProject(t)
	out, _ := p.run(0, "scripts/release proto ci sim plans regressions chaos packages longtest libraries disk memory "+
		"deploy oidc framework kube mutants fuzz speed figures")
	p.requireAll(out, "make search: 9.1.0 has passed all steps", "make measure: 9.1.0 has passed all steps")
}

func TestReleaseRefuses(t *testing.T) {
	for script, want := range map[string]string{
		"scripts/release mutant":                              "there is no step",
		"DEADLINE=soon scripts/release":                       "want a time",
		"touch new.go; scripts/release":                       "new.go",
		"mkdir -p test/compat/libraries/9.1; scripts/release": "9.1 is released",
	} {
		out, calls := newStubProject(t).run(2, script)
		if calls != "" || !strings.Contains(out, want) {
			t.Errorf("%s: want %q and no call, got:\n%s%s", script, want, out, calls)
		}
	}
}

func TestReleaseNeedsABase(t *testing.T) {
	p := newStubProject(t)
	p.write("cmd/internal/origin/VERSION", "9.2.0\n")
	p.commit()
	out, _ := p.run(2, "scripts/release search")
	p.requireAll(out, "test/search/bases needs one line for 9.2.0")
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
	out, calls := p.run(1, "SAY=SKIPPED scripts/release")
	if !strings.Contains(out, "disk: FAILED") {
		t.Errorf("skipped disk tests must not pass:\n%s", out)
	}
	for _, suite := range []string{"cross", "disk", "memory", "oidc", "kube", "vm", "artifact", "platform"} {
		if !strings.Contains(calls, "make test SUITE="+suite+"\n") {
			t.Errorf("%s is not among the calls:\n%s", suite, calls)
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
