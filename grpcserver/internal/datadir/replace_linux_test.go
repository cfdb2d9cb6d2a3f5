package datadir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"
)

// A directory has taken the place of another one, and that cannot be made durable: both are there still.
func TestFailedSyncOfReplacementKeepsBothDirectories(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: only root can become somebody who may not read a directory")
	}
	parent := t.TempDir()
	a, b := filepath.Join(parent, "a"), filepath.Join(parent, "b")
	for _, dir := range []string{a, b} {
		if err := errors.Join(os.Mkdir(dir, 0o777), os.Chown(dir, 65534, 65534)); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, "was"), []byte(dir), 0o666); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(os.Chmod(parent, 0o333), os.Chmod(filepath.Dir(parent), 0o755)); err != nil {
		t.Fatal(err)
	}
	err := make(chan error)
	go func() {
		runtime.LockOSThread() // and never unlocked: the thread ends with the goroutine
		err <- errors.Join(syscall.Setfsuid(65534), Replace(a, b, b+".former"))
	}()
	if err := <-err; !errors.Is(err, fs.ErrPermission) {
		t.Errorf("it ends with %v", err)
	}
	for dir, want := range map[string]string{b: a, b + ".former": b} {
		if was, err := os.ReadFile(filepath.Join(dir, "was")); err != nil || string(was) != want {
			t.Errorf("%s has what was in %q, %v", dir, was, err)
		}
	}
}
