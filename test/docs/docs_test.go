// Package docs is a test only: what the documents say is so. Shell blocks are run, Go blocks are in the files that they name,
// console blocks show what the programs print, tables name what there is, links lead somewhere.
package docs

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"dlm/test/kit/children"
	"dlm/test/kit/gobuild"
	"dlm/test/kit/ports"
	"dlm/test/kit/rig"
)

const root = "../.."

// documents are those whose blocks are run here. docs/cli.md has a test beside its commands.
var documents = []string{
	"README.md", "docs/guarantees.md", "docs/fencing.md", "docs/client.md",
	"docs/operations.md", "docs/cluster.md", "docs/monitoring.md", "docs/recovery.md", "docs/upgrading.md",
	"docs/election.md",
}

func read(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(root, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// sources lists the project's files that match git's pathspecs.
func sources(t *testing.T, pathspecs ...string) []string {
	t.Helper()
	cmd := exec.Command(filepath.Join(root, "scripts/sources"), pathspecs...)
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	if err != nil || len(out) == 0 {
		t.Fatalf("found no files for %q: %v", pathspecs, err)
	}
	return strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00")
}

// readSource reads a file that sources has listed. A temporary file that has vanished since is empty.
func readSource(t *testing.T, name string) string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(root, name))
	if !errors.Is(err, os.ErrNotExist) {
		check(t, err)
	}
	return string(b)
}

// sourceLines returns the lines of the project's files that match a pattern.
func sourceLines(t *testing.T, pattern string, pathspecs ...string) string {
	t.Helper()
	wanted := regexp.MustCompile(pattern)
	var found strings.Builder
	for _, file := range sources(t, pathspecs...) {
		for line := range strings.Lines(readSource(t, file)) {
			if wanted.MatchString(line) {
				found.WriteString(line)
			}
		}
	}
	return found.String()
}

var block = regexp.MustCompile("(?ms)^```([a-z]*)\n(.*?)^```$")

// blocks are a document's blocks in a language, in order.
func blocks(t *testing.T, name, language string) (all []string) {
	for _, m := range block.FindAllStringSubmatch(read(t, name), -1) {
		if m[1] == language {
			all = append(all, m[2])
		}
	}
	return all
}

// TestGoBlocks: each begins with the name of a file, and stands in it word for word.
func TestGoBlocks(t *testing.T) {
	found := 0
	for _, name := range documents {
		for _, b := range blocks(t, name, "go") {
			first, code, _ := strings.Cut(b, "\n")
			file, ok := strings.CutPrefix(first, "// ")
			if !ok || !strings.HasSuffix(file, ".go") {
				t.Errorf("%s: a block does not begin with the file that it is from:\n%s", name, b)
				continue
			}
			found++
			if !strings.Contains(read(t, file), code) {
				t.Errorf("%s: this is not in %s:\n%s", name, file, code)
			}
		}
	}
	if found < 5 {
		t.Errorf("%d blocks found", found)
	}
}

// The Java blocks of the pools guide are quoted like Go blocks. The Java client's tests run those files.
func TestJavaBlocks(t *testing.T) {
	quotes := blocks(t, "docs/pools.md", "java")
	if len(quotes) == 0 {
		t.Fatal("docs/pools.md has no Java block")
	}
	for _, b := range quotes {
		first, code, _ := strings.Cut(b, "\n")
		if file := strings.TrimPrefix(first, "// "); !strings.Contains(read(t, file), code) {
			t.Errorf("docs/pools.md: this is not in %s:\n%s", file, code)
		}
	}
}

var programs = gobuild.Shared{Packages: []string{"dlm/cmd/server", "dlm/cmd/dlm"}}

func TestMain(m *testing.M) {
	_ = os.Setenv("DLM_CLUSTERS_FILE", os.DevNull) // not the files of this machine or user
	children.LeaveBuild()
	defer programs.Remove()
	m.Run()
}

// binaries returns a directory that is laid out like the project's, with the programs in bin.
func binaries(t *testing.T) (dir string) {
	t.Helper()
	built := programs.Dir(t)
	dir = t.TempDir()
	bin := filepath.Join(dir, "bin")
	check(t, os.Mkdir(bin, 0o755))
	// The default --connect-timeout is too short for a busy machine.
	wrapper := "#!/bin/sh\nexec '" + built + "/dlm' --connect-timeout 1m \"$@\"\n"
	check(t, rig.WriteProgram(filepath.Join(bin, "dlm"), []byte(wrapper)))
	for _, name := range []string{"server", "dlm-server"} { // it is installed as the latter
		check(t, os.Symlink(filepath.Join(built, "server"), filepath.Join(bin, name)))
	}
	return dir
}

// freePort reserves an address.
func freePort(t *testing.T) string {
	t.Helper()
	address, err := ports.Reserve()
	if err != nil {
		t.Fatal(err)
	}
	return address.String()
}

// process is a server process.
type process struct {
	*rig.Server
	addr string
}

// startProcess returns once the server serves.
func startProcess(t *testing.T, bin, data, addr string) process {
	t.Helper()
	s, err := rig.Start(exec.Command(filepath.Join(bin, "server"), "--listen", addr, "--data", data, "--log-format", "json"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Kill() })
	if _, err := s.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	return process{s, addr}
}

// shell runs a script that must succeed, each part of each pipe of it.
func shell(t *testing.T, dir, addr, script string) string {
	t.Helper()
	if strings.Contains(script, "grep -q") {
		t.Errorf("grep -q leaves as soon as it has found something: whoever writes to it then ends with SIGPIPE, or not\n%s", script)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	defer cancel()
	// From a file: as an argument it would stand in the list of processes, where pkill -f looks.
	file := filepath.Join(t.TempDir(), "script")
	if err := os.WriteFile(file, []byte("set -e -o pipefail\n"+script), 0o644); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(ctx, "bash", file)
	cmd.Dir, cmd.WaitDelay = dir, time.Minute
	cmd.Env = append(os.Environ(), "DLM_SERVER="+addr, "PATH="+filepath.Join(dir, "bin")+":"+os.Getenv("PATH"))
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Errorf("%s\n%v:\n%s", script, err, out)
	}
	return string(out)
}

// TestShellBlocks runs each document's blocks, one after the other, against a server of its own.
func TestShellBlocks(t *testing.T) {
	for _, name := range documents {
		scripts := blocks(t, name, "sh")
		if len(scripts) == 0 {
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := binaries(t)
			data := filepath.Join(t.TempDir(), "data")
			p := startProcess(t, filepath.Join(dir, "bin"), data, freePort(t))
			for _, script := range scripts {
				t.Logf("%s", shell(t, dir, p.addr, "DATA='"+data+"'\n"+script))
			}
		})
	}
}
