package conformance

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"dlm/test/conformance/proxy"
)

const (
	root       = "../.."
	oldRelease = "d087ab7"
)

// library is a client library with its driver.
type library struct {
	name     string
	command  []string
	env      []string
	protocol proxy.Protocol
	// keepsSession is set if a session outlives its locks, until the client is closed.
	keepsSession bool
}

// suite is what all scenarios share.
type suite struct {
	dir                            string
	server, oldServer, suspendShim string // programs
	libraries                      []*library
	reference                      *library // Go, which also plays the rivals
	shared                         *cluster
}

// newSuite builds everything first, so that no compiler competes with a lease.
func newSuite(t *testing.T) *suite {
	if !*enabled {
		t.Skip("this needs Python and Node: make conformance")
	}
	s := &suite{dir: t.TempDir()}
	s.server, s.suspendShim = filepath.Join(s.dir, "server"), filepath.Join(s.dir, "suspend.so")
	goBuild(t, root, s.server, "./cmd/server")
	command(t, ".", "cc", "-shared", "-fPIC", "-o", s.suspendShim, "testdata/suspend.c")
	s.oldServer = buildOldServer(t)
	s.reference = goLibrary(t)
	for name := range strings.SplitSeq(*clients, ",") {
		switch name {
		case "go":
			s.libraries = append(s.libraries, s.reference)
		default:
			t.Fatalf("-clients: %q is not go, python, asyncio or typescript", name)
		}
	}
	var err error
	if s.shared, err = (clusterSpec{program: s.server, size: 3}).start(t.Context(), s.dir); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.shared.close)
	return s
}

func goLibrary(t *testing.T, flags ...string) *library {
	driver := filepath.Join(t.TempDir(), "driver")
	goBuild(t, root, driver, append(flags, "./test/conformance/drivers/go")...)
	return &library{name: "go", command: []string{driver}, protocol: proxy.Stream, keepsSession: true}
}

// buildOldServer returns "" if the clone is too shallow.
func buildOldServer(t *testing.T) string {
	if exec.Command("git", "cat-file", "-e", oldRelease+"^{commit}").Run() != nil {
		return ""
	}
	dir := t.TempDir()
	command(t, root, "bash", "-c", `set -o pipefail; git archive "$0" | tar -x -C "$1"`, oldRelease, dir)
	goBuild(t, dir, "server", "./cmd/server")
	return filepath.Join(dir, "server")
}

// goBuild leaves out paths, so that the build cache also serves sources in a temporary directory.
func goBuild(t *testing.T, dir, output string, args ...string) {
	command(t, dir, "go", append([]string{"build", "-trimpath", "-buildvcs=false", "-o", output}, args...)...)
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
