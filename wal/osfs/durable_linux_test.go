package osfs

// No crash of a process or a file system empties a disk's cache. So these tests judge what osfs asks
// of the kernel: each operation runs in a child process under strace.

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"dlm/wal/vfs"
)

const tracedVariable = "OSFS_TEST_TRACED"

// durableOperations promise that all their changes are durable. Each begins in a directory with one
// empty file, which is named "file" and is open as f.
var durableOperations = map[string]func(fs vfs.FS, f vfs.File) error{
	"write and sync": func(_ vfs.FS, f vfs.File) error {
		_, err := f.WriteAt(sectors(1, 'a'), 0)
		return errors.Join(err, f.Sync())
	},
	"truncate and sync": func(_ vfs.FS, f vfs.File) error { return errors.Join(f.Truncate(9), f.Sync()) },
	"whole sectors":     func(_ vfs.FS, f vfs.File) error { return f.WriteSynced(sectors(2, 'a'), 0) },
	"part of a sector":  func(_ vfs.FS, f vfs.File) error { return f.WriteSynced([]byte("a"), 0) },
	"across sectors":    func(_ vfs.FS, f vfs.File) error { return f.WriteSynced(sectors(1, 'a'), 7) },
	"large write": func(_ vfs.FS, f vfs.File) error {
		return f.WriteSynced(make([]byte, maxDirectBytes+vfs.SectorSize), 0)
	},
	"create":     func(fs vfs.FS, _ vfs.File) error { return errors.Join(closed(fs.Create("new")), fs.SyncDir(".")) },
	"rename":     func(fs vfs.FS, _ vfs.File) error { return errors.Join(fs.Rename("file", "new"), fs.SyncDir(".")) },
	"remove":     func(fs vfs.FS, _ vfs.File) error { return errors.Join(fs.Remove("file"), fs.SyncDir(".")) },
	"mkdir":      func(fs vfs.FS, _ vfs.File) error { return fs.MkdirAll("a/b/c") },
	"many files": syncManyFiles,
}

func syncManyFiles(fs vfs.FS, _ vfs.File) error {
	var files []vfs.File
	for i := range maxConcurrentSyncs + 3 {
		f, err := fs.Create(fmt.Sprint(i))
		if err != nil {
			return err
		}
		if _, err := f.WriteAt([]byte("a"), 0); err != nil {
			return err
		}
		files = append(files, f)
	}
	if err := fs.SyncDir("."); err != nil {
		return err
	}
	return errors.Join(vfs.SyncAll(fs, files)...)
}

func TestMain(m *testing.M) {
	operation := durableOperations[os.Getenv(tracedVariable)]
	if operation == nil {
		os.Exit(m.Run())
	}
	runtime.LockOSThread() // strace counts the calls of each thread
	f, err := New().Open("file")
	if err == nil {
		err = operation(New(), f)
	}
	if err != nil {
		fmt.Print(err)
	}
	syscall.Exit(0) // os.Exit would write coverage files
}

// traced is the outcome of an operation.
type traced struct {
	dir     string
	failure string // the operation's error, or ""
	calls   string // those that succeeded
}

// trace runs an operation. Each fault is an argument for strace's inject.
func trace(t *testing.T, operation string, faults ...string) traced {
	t.Helper()
	if out, err := exec.Command("strace", "-z", "-e", "trace=none", "true").CombinedOutput(); err != nil {
		t.Skipf("SKIPPED: this needs strace 5.2, and permission to trace a child: %v %s", err, out)
	}
	dir, err := filepath.EvalSymlinks(t.TempDir())
	must(t, err)
	must(t, os.WriteFile(filepath.Join(dir, "file"), nil, 0o600))
	program, err := os.Executable()
	must(t, err)
	log := filepath.Join(t.TempDir(), "calls")
	args := []string{"-f", "-y", "-z", "-o", log, "-e", "trace=%file,%desc"}
	for _, fault := range faults {
		args = append(args, "-e", "inject="+fault)
	}
	cmd := exec.Command("strace", append(args, program)...)
	cmd.Dir, cmd.Stderr = dir, t.Output()
	cmd.Env = append(os.Environ(), tracedVariable+"="+operation)
	failure, err := cmd.Output()
	must(t, err)
	calls, err := os.ReadFile(log)
	must(t, err)
	return traced{dir, string(failure), string(calls)}
}

var (
	openCall  = regexp.MustCompile(`openat\(.*", (O_[\w|]+).* = (\d+)<(.*)>`)
	writeCall = regexp.MustCompile(`(pwrite64|ftruncate)\w*\((\d+)<(.*?)>`)
	nameCall  = regexp.MustCompile(`(?:mkdir|rename|unlink)at2?\(.*?"(.*?)"`)
	syncCall  = regexp.MustCompile(`f(?:data)?sync\(\d+<(.*?)>`)
	syncFlag  = regexp.MustCompile(`O_D?SYNC`)
)

// changes returns the changed files and directories, each with whether it still needs a sync.
func (r traced) changes() (dirty map[string]bool) {
	dirty = map[string]bool{}
	writesThrough := map[string]bool{} // by descriptor
	for line := range strings.Lines(r.calls) {
		if m := openCall.FindStringSubmatch(line); m != nil {
			flags, fd, path := m[1], m[2], m[3]
			writesThrough[fd] = syncFlag.MatchString(flags)
			if strings.Contains(flags, "O_CREAT") {
				dirty[filepath.Dir(path)] = true
			}
		}
		if m := writeCall.FindStringSubmatch(line); m != nil {
			call, fd, path := m[1], m[2], m[3]
			durable := call == "pwrite64" && writesThrough[fd]
			dirty[path] = dirty[path] || !durable
		}
		if m := nameCall.FindStringSubmatch(line); m != nil {
			dirty[filepath.Join(r.dir, filepath.Dir(m[1]))] = true
		}
		if m := syncCall.FindStringSubmatch(line); m != nil && dirty[m[1]] {
			dirty[m[1]] = false
		}
	}
	return dirty
}

func (r traced) requireDurable(t *testing.T) {
	t.Helper()
	if r.failure != "" {
		t.Fatal(r.failure)
	}
	dirty := r.changes()
	if len(dirty) == 0 {
		t.Fatalf("no call has changed anything:\n%s", r.calls)
	}
	for _, path := range slices.Sorted(maps.Keys(dirty)) {
		if dirty[path] {
			t.Fatalf("%s was changed, and not synced afterwards:\n%s", path, r.calls)
		}
	}
}

func TestKernelIsAskedToSync(t *testing.T) {
	for name := range durableOperations {
		t.Run(name, func(t *testing.T) { trace(t, name).requireDurable(t) })
	}
}

func TestKernelErrorsAreReported(t *testing.T) {
	for _, c := range []struct{ operation, fault string }{
		{"write and sync", "fdatasync"},
		{"whole sectors", "pwrite64:when=1"}, // a second attempt would hide the failure
		{"part of a sector", "pwrite64"},
		{"part of a sector", "fdatasync"},
		{"many files", "fdatasync"},
		{"rename", "fsync"},
		{"mkdir", "fsync:when=1"},
		{"mkdir", "fsync:when=3"},
		{"mkdir", "mkdirat:when=3"},
	} {
		got := trace(t, c.operation, c.fault+":error=EIO").failure
		if !strings.Contains(got, syscall.EIO.Error()) {
			t.Errorf("%s with a failing %s: got the error %q", c.operation, c.fault, got)
		}
	}
}

func TestInterruptedSyncIsRepeated(t *testing.T) {
	trace(t, "write and sync", "fdatasync:error=EINTR:when=1").requireDurable(t)
}

func TestUnfinishedDirectWriteIsRepeated(t *testing.T) {
	needDirectIO(t)
	for _, fault := range []string{"error=EINTR", "error=EINVAL", "error=EOPNOTSUPP", "retval=4096"} {
		t.Run(fault, func(t *testing.T) {
			r := trace(t, "whole sectors", "pwrite64:when=1:"+fault)
			r.requireDurable(t)
			got, err := os.ReadFile(filepath.Join(r.dir, "file"))
			must(t, err)
			if !bytes.Equal(got, sectors(2, 'a')) {
				t.Errorf("the file's %d bytes differ from what was written", len(got))
			}
		})
	}
}

// No sync follows a direct write, so the log's durability rests on these flags. This needs no strace.
func TestDirectWritesAreSynchronous(t *testing.T) {
	needDirectIO(t)
	f, err := New().Create(filepath.Join(t.TempDir(), "file"))
	must(t, err)
	defer f.Close()
	must(t, f.WriteSynced(sectors(1, 'a'), vfs.SectorSize))
	direct := f.(*file).direct
	if direct.state != directOpen {
		t.Fatal("a whole sector went through the page cache")
	}
	flags, err := unix.FcntlInt(uintptr(direct.fd), unix.F_GETFL, 0)
	must(t, err)
	for name, flag := range map[string]int{"O_DSYNC": unix.O_DSYNC, "O_DIRECT": unix.O_DIRECT} {
		if flags&flag == 0 {
			t.Errorf("the file is open without %s", name)
		}
	}
}

func needDirectIO(t *testing.T) {
	f, err := os.OpenFile(filepath.Join(t.TempDir(), "probe"), os.O_CREATE|os.O_WRONLY|unix.O_DIRECT, 0o600)
	if err != nil {
		t.Skip("SKIPPED: the temporary directory has no direct I/O: ", err)
	}
	must(t, f.Close())
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
