package conformance

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"dlm/test/kit/gobuild"
)

const root = "../.."

// library is a client library with its driver.
type library struct {
	capability
	name    string
	command []string
	env     []string
	dir     string                  // where the command runs
	fake    bool                    // its clients are those of the library's in-memory fake
	shared  func() (*driver, error) // nil if each run starts its own
}

// finish gives the library a shared driver, which starts on first use and ends with the test.
func (l *library) finish(t *testing.T) *library {
	l.shared = sync.OnceValues(func() (*driver, error) {
		d, err := startDriver(l)
		if err == nil {
			t.Cleanup(d.kill)
		}
		return d, err
	})
	return l
}

// suite is what all scenarios share.
type suite struct {
	dir                       string
	sdk                       string // the directory with the libraries under test
	server                    string
	suspendShim, resolverShim string // libraries to preload
	previousServer            string // of the last release; "" if the clone is too shallow
	nodeProject               string // has the TypeScript library installed
	javaClassPath             string // the driver and the library
	esbuild                   string
	firstSeed, lastSeed       uint64
	libraries                 []*library
	variants                  []*library // fakes and patched programs, for the scenarios that name them
	reference                 *library   // Go, which also plays the rivals
	outside                   *library   // of -driver, or nil
	shared                    *cluster
}

// newSuite builds everything first, so that no compiler competes with a lease.
func newSuite(t *testing.T) *suite {
	if !*enabled {
		t.Skip("this needs Python, Node and Maven: make conformance")
	}
	s := &suite{dir: t.TempDir(), sdk: root + "/sdk"}
	if *released != "" {
		s.sdk = checkOut(t, *released) + "/sdk"
	}
	if _, err := fmt.Sscanf(*seeds, "%d-%d", &s.firstSeed, &s.lastSeed); err != nil || s.lastSeed < s.firstSeed {
		t.Fatalf("-seeds=%s: want A-B, such as 1-20 or 7-7", *seeds)
	}
	if *outside != "" {
		s.outside = outsideLibrary(t, *outside)
	} else if *uncited || *leastFeatures {
		t.Fatal("-uncited and -least-features need a DRIVER")
	}
	names := shippedClients()
	if len(names) > 0 || s.outside.has(callsLibc) {
		s.suspendShim, s.resolverShim = buildShim(t, "suspend"), buildShim(t, "resolver")
	}
	s.buildServers(t, len(names) > 0)
	s.reference = goLibrary(t, root)
	for _, name := range names {
		switch name {
		case "go":
			s.libraries = append(s.libraries, s.goUnderTest(t))
		case "python", "asyncio":
			s.libraries = append(s.libraries, pythonLibrary(t, name, copyOf(t, s.sdk+"/python/src/dlm")))
		case "gevent", "eventlet":
			s.variants = append(s.variants, s.greenLibrary(t, name))
		case "typescript":
			s.installTarball(t)
			s.libraries = append(s.libraries, nodeLibrary(t, s.nodeProject))
		case "java":
			s.addJava(t)
		case "bun", "deno":
			s.installTarball(t)
			s.variants = append(s.variants, s.runtimeLibrary(t, name))
		default:
			t.Fatalf("-clients: %q is not go, python, asyncio, gevent, eventlet, typescript, bun, deno or java", name)
		}
	}
	for _, l := range append(s.runtimes(), s.reference) {
		d, err := l.shared()
		must(t, err)
		declared, err := d.capabilities(t.Context())
		must(t, err)
		if *released != "" && l != s.reference {
			declared &^= unreleased
		}
		l.capability = declared
	}
	for _, l := range s.libraries {
		if l.has(hasFake) {
			fake := &library{capability: l.capability, name: l.name + "-fake", command: l.command, env: append([]string{"USE_FAKE=1"}, l.env...), fake: true}
			if l.name == "java" {
				fake.command = javaCommand(s.javaClassPath, "FakeDriver")
			}
			s.variants = append(s.variants, fake.finish(t))
		}
	}
	var err error
	if s.shared, err = (clusterSpec{program: s.server, size: 3}).start(t.Context(), s.dir); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.shared.close)
	return s
}

// shippedClients returns the names in -clients, whose default does not apply beside -driver.
func shippedClients() []string {
	wanted := *outside == ""
	flag.Visit(func(f *flag.Flag) { wanted = wanted || f.Name == "clients" })
	if !wanted {
		return nil
	}
	return strings.Split(*clients, ",")
}

// runtimes returns the libraries, and their variants other than the fakes.
func (s *suite) runtimes() []*library {
	return slices.DeleteFunc(slices.Concat(s.libraries, s.variants), func(l *library) bool { return l.fake })
}

func buildShim(t *testing.T, name string) string {
	shim := filepath.Join(t.TempDir(), name+".so")
	command(t, ".", "cc", "-shared", "-fPIC", "-o", shim, "testdata/"+name+".c")
	return shim
}

// goUnderTest returns the reference, unless -libraries replaces it.
func (s *suite) goUnderTest(t *testing.T) *library {
	if *released == "" {
		return s.reference
	}
	return goLibrary(t, filepath.Dir(s.sdk))
}

// goLibrary builds the driver and the library of a source tree.
func goLibrary(t *testing.T, tree string, flags ...string) *library {
	driver := filepath.Join(t.TempDir(), "driver")
	goBuild(t, tree, driver, "./test/conformance/drivers/go", flags...)
	env := []string{"GOMAXPROCS=2"} // so that the number of threads does not depend on the machine
	return (&library{name: "go", command: []string{driver}, env: env}).finish(t)
}

// interpreter is the path of Python itself. A version manager's wrapper would start slowly, and
// take the signals that are meant for the driver.
var interpreter = sync.OnceValues(func() ([]byte, error) {
	program := os.Getenv("PYTHON")
	if program == "" {
		if out, err := exec.Command(root + "/scripts/pythontools").CombinedOutput(); err != nil {
			return nil, fmt.Errorf("scripts/pythontools: %w\n%s", err, out)
		}
		program = root + "/bin/tools/python/bin/python"
	}
	return exec.Command(program, "-c", "import os, sys; print(end=os.path.abspath(sys.executable))").Output()
})

func pythonProgram(t *testing.T) string {
	path, err := interpreter()
	if err != nil {
		t.Fatalf("cannot run Python (set PYTHON to choose one): %v", err)
	}
	return string(path)
}

// pythonLibrary uses the package in dir. Without its site directory, Python finds no other one.
func pythonLibrary(t *testing.T, name, dir string) *library {
	driver := map[string]string{"python": "blocking.py", "asyncio": "asynchronous.py"}[name]
	return (&library{
		name:    name,
		command: []string{pythonProgram(t), "-S", filepath.Join(copyOf(t, "drivers/python"), driver)},
		env:     []string{"PYTHONPATH=" + filepath.Dir(dir), "PYTHONDONTWRITEBYTECODE="},
	}).finish(t)
}

// greenLibrary returns the blocking API in a program that gevent or eventlet has patched.
func (s *suite) greenLibrary(t *testing.T, name string) *library {
	if out, err := exec.Command(pythonProgram(t), "-c", "import "+name).CombinedOutput(); err != nil {
		t.Fatalf("%s\nset PYTHON to one that has %s, or leave it unset", out, name)
	}
	l := pythonLibrary(t, "python", copyOf(t, s.sdk+"/python/src/dlm"))
	l.name, l.command = name, []string{pythonProgram(t), filepath.Join(filepath.Dir(l.command[2]), "green.py"), name}
	return l
}

// nodeLibrary uses the package that is installed in a project.
func nodeLibrary(t *testing.T, project string) *library {
	command(t, ".", "cp", "drivers/typescript/driver.mjs", project)
	node := command(t, ".", "node", "--print", "process.execPath")
	return (&library{name: "typescript", command: []string{node, filepath.Join(project, "driver.mjs")}}).finish(t)
}

// runtimeLibrary runs the TypeScript library under Bun or Deno.
func (s *suite) runtimeLibrary(t *testing.T, name string) *library {
	command(t, root, "scripts/runtimes")
	l, program := nodeLibrary(t, s.nodeProject), absolute(t, root+"/bin/tools/runtimes/node_modules/.bin/"+name)
	flags := map[string][]string{"bun": {"--no-install"}, "deno": {"run", "--allow-all"}}[name]
	l.name, l.command = name, slices.Concat([]string{program}, flags, l.command[1:])
	l.env = []string{"DENO_DIR=" + t.TempDir(), "DENO_NO_UPDATE_CHECK=1", "DO_NOT_TRACK=1"}
	return l
}

// commitOf returns the commit of a release that test/compat/libraries has recorded.
func commitOf(t *testing.T, release string) string {
	commit, err := os.ReadFile(filepath.Join(root, "test/compat/libraries", release, "commit"))
	must(t, err)
	return strings.TrimSpace(string(commit))
}

// checkOut returns the source tree of a release.
func checkOut(t *testing.T, release string) string {
	dir := t.TempDir()
	command(t, root, "bash", "-c", `set -o pipefail; git archive "$0" | tar -x -C "$1"`, commitOf(t, release), dir)
	return dir
}

// buildServers builds the server under test, and if wanted that of the last release.
func (s *suite) buildServers(t *testing.T, withPrevious bool) {
	tree := root
	if *releasedServers != "" {
		tree = checkOut(t, *releasedServers)
	}
	s.server = buildServer(t, tree)
	if !withPrevious {
		return
	}
	last, commit, _ := strings.Cut(command(t, root, "scripts/lastrelease"), " ")
	if exec.Command("git", "cat-file", "-e", commit+"^{commit}").Run() == nil {
		s.previousServer = buildServer(t, checkOut(t, last))
	}
}

func buildServer(t *testing.T, tree string) string {
	server := filepath.Join(t.TempDir(), "server")
	goBuild(t, tree, server, "./cmd/server")
	return server
}

// goBuild leaves out paths, so that the build cache also serves sources in a temporary directory.
func goBuild(t *testing.T, dir, output, pkg string, flags ...string) {
	gobuild.Command{Dir: dir, Flags: append([]string{"-trimpath"}, flags...)}.Build(t, output, pkg)
}

// copyOf copies a directory under its own name, so that nothing is written into the checkout.
func copyOf(t *testing.T, dir string) string {
	copied := filepath.Join(t.TempDir(), filepath.Base(dir))
	must(t, os.CopyFS(copied, os.DirFS(dir)))
	return copied
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func absolute(t *testing.T, path string) string {
	path, err := filepath.Abs(path)
	must(t, err)
	return path
}

func command(t *testing.T, dir, program string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return strings.TrimSpace(string(out))
}
