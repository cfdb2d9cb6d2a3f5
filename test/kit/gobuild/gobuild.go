// Package gobuild builds programs for tests.
//
// The go command reuses a test's result until the test's binary changes, or a file that the test's
// own process has opened. It does not see what a child `go build` reads, so this package also opens
// the program's sources. Only files opened while tests run count, so TestMain must build nothing.
package gobuild

import (
	"bytes"
	"os"
	"os/exec"
	"slices"
	"sync"
	"testing"
)

// Command says how to run the go command. The zero value inherits the settings of `go test`, and so
// reuses the packages that it has compiled.
type Command struct {
	Dir   string   // default: the test's package
	Env   []string // added to the environment
	Flags []string // build flags
}

// Build is `go build -o output packages...`.
func Build(t testing.TB, output string, packages ...string) {
	t.Helper()
	Command{}.Build(t, output, packages...)
}

// Build is `go build -o output packages...`.
func (c Command) Build(t testing.TB, output string, packages ...string) {
	t.Helper()
	c.Track(t, packages...)
	c.run(t, []string{"build", "-ldflags=-w", "-o", output}, packages) // -w links faster
}

func (c Command) run(t testing.TB, subcommand, packages []string) []byte {
	t.Helper()
	// Git would refuse to describe another user's clone.
	args := slices.Concat(subcommand, []string{"-buildvcs=false"}, c.Flags, packages)
	cmd := exec.Command("go", args...)
	cmd.Dir = c.Dir
	cmd.Env = append(cmd.Environ(), c.Env...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %v\n%s", cmd, err, &stderr)
	}
	return out
}

// Shared is programs that are built once for all tests of a package. TestMain must call Remove.
type Shared struct {
	Command  Command
	Packages []string

	mu    sync.Mutex
	dir   string
	built bool
}

// Dir returns the directory that has the programs.
func (s *Shared) Dir(t testing.TB) string {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.dir == "" {
		dir, err := os.MkdirTemp("", "dlm-programs-")
		check(t, err)
		s.dir = dir
	}
	if !s.built {
		s.Command.Build(t, s.dir, s.Packages...)
		s.built = true
	}
	return s.dir
}

// Remove deletes the programs, after the last test.
func (s *Shared) Remove() { _ = os.RemoveAll(s.dir) }

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
