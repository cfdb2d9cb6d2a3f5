//go:build unix

package osfs

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

const (
	asStranger = "OSFS_TEST_AS_STRANGER"
	stranger   = 65534 // nobody
)

// A permission error names the directory's owner and a fix. No suggested command takes over files
// that may belong to another user.
func TestPermissionAdvice(t *testing.T) {
	if dir := os.Getenv(asStranger); dir != "" {
		in := func(name string) string { return filepath.Join(dir, name) }
		lock := func(name string) error { _, err := Lock(in(name)); return err }
		_, open := New().Open(in("used/segment"))
		_, create := New().Create(in("used/files/new"))
		_, left := New().Open(in("ours/segment"))
		const handOver = "if this is the data directory of a service that should run as nobody, run 'chown -R nobody "
		for _, c := range []struct {
			what        string
			err         error
			whose, says string
		}{
			{"used by root", lock("used"), "used/LOCK", handOver + in("used") + "' as root"},
			{"a file there", open, "used/segment", handOver + in("used") + "' as root"},
			{"a directory in it", create, "used/files", handOver + in("used") + "' as root"},
			{"closed", lock("closed"), "closed", handOver + in("closed") + "' as root"},
			{"above it is closed", lock("closed/data"), "closed", ""},
			{"root used ours", left, "ours/segment", "to fix it, run 'chown -R nobody " + in("ours") + "' as root"},
			{"missing", New().MkdirAll(in("new/data")), "", "to create the directory, run 'install -d -o nobody " + in("new") + "' as root"},
			{"empty", lock("empty"), "empty", "to fix it, run 'chown nobody " + in("empty") + "' as root"},
			{"not ours", lock("."), "", "the service needs its own directory: to create one, run 'install -d -o nobody " + in("dlm") + "' as root"},
			{"in need of quotes", lock("a b"), "a b", ""},
		} {
			want := ": " + in(c.whose) + " belongs to root, this process runs as nobody"
			if c.says != "" {
				want += ": " + c.says
			}
			want = strings.ReplaceAll(want, "nobody", userName(stranger)) // where it has no name
			if !errors.Is(c.err, fs.ErrPermission) || !strings.HasSuffix(c.err.Error(), want) {
				t.Errorf("%s: %v\nwant %s", c.what, c.err, want)
			}
		}
		return
	}
	if os.Geteuid() != 0 {
		t.Skip("skipped: only root can make what belongs to root")
	}
	dir, err := os.MkdirTemp("", "osfs-denied-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	test := filepath.Join(dir, "test") // where the stranger can reach it
	if program, err := os.ReadFile(os.Args[0]); err != nil || os.WriteFile(test, program, 0o755) != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	for _, d := range []struct {
		name string
		mode os.FileMode
	}{{"used", 0o755}, {"used/files", 0o755}, {"closed", 0o700}, {"closed/data", 0o700}, {"ours", 0o755}, {"empty", 0o755}, {"a b", 0o755}} {
		if err := os.Mkdir(filepath.Join(dir, d.name), d.mode); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"used/LOCK", "used/segment", "closed/LOCK", "ours/LOCK", "ours/segment"} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Chown(filepath.Join(dir, "ours"), stranger, stranger); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(test, "-test.run", "^TestPermissionAdvice$")
	cmd.Dir, cmd.Env = dir, append(os.Environ(), asStranger+"="+dir)
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: stranger, Gid: stranger}}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
