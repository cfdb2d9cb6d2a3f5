package grpcserver

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"dlm/grpcserver/offline"
	"dlm/test/kit/testsize"
	"dlm/wal/osfs"
)

// mountBtrfs returns the root of a new file system. It is detached, so it cannot outlive the process.
func mountBtrfs(t *testing.T) string {
	cmd := exec.Command("sh", "-ec", `PATH=$PATH:/usr/sbin
		truncate -s 2G image; mkfs.btrfs -q image; mkdir root; mount -o loop image root`)
	cmd.Dir = t.TempDir()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Skipf("SKIPPED: this needs root, loop devices and btrfs-progs: %v: %s", err, out)
	}
	root, err := os.Open(cmd.Dir + "/root")
	check(t, unix.Unmount(cmd.Dir+"/root", unix.MNT_DETACH))
	check(t, err)
	t.Cleanup(func() { _ = root.Close() })
	return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), root.Fd())
}

// wantInPlace requires that the files which match each pattern have no copy-on-write.
func wantInPlace(t *testing.T, dir string, patterns ...string) {
	t.Helper()
	out, err := exec.Command("sh", "-ec", `cd "$0"; lsattr -d `+strings.Join(patterns, " "), dir).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for line := range strings.Lines(string(out)) {
		if !strings.Contains(strings.Fields(line)[0], "C") {
			t.Errorf("%s has copy-on-write: %s", filepath.Base(dir), line)
		}
	}
}

func TestBtrfsGetsNoCopyOnWrite(t *testing.T) {
	testsize.Slow(t)
	root := mountBtrfs(t)
	write := func(dir, file string) {
		m := startMemberOn(t, dir)
		defer m.stop()
		s, err := dialAll(t, m).OpenSession(t.Context())
		check(t, err)
		lock, err := s.Lock(t.Context(), file)
		check(t, err)
		_, err = lock.Append(t.Context(), file, []byte("data"))
		check(t, err)
		check(t, s.Close(t.Context()))
	}
	write(root+"/new", "a")
	wantInPlace(t, root+"/new", "segment-*", "files/*")

	// A copy stands for an older directory. It also inherits compression, which excludes the attribute.
	check(t, exec.Command("chattr", "+c", root+"/.").Run())
	old := root + "/old"
	check(t, os.CopyFS(old, os.DirFS(root+"/new")))
	if why, err := osfs.Hazard(old); err != nil || !strings.Contains(why, "copy-on-write") {
		t.Errorf("the hazard of a directory with copy-on-write: %q, %v", why, err)
	}
	write(old, "b")
	wantInPlace(t, old, "$(ls segment-* | tail -n 1)", "files/*2")
	if why, err := osfs.Hazard(old); err != nil || why != "" {
		t.Errorf("the hazard after a start: %q, %v", why, err)
	}

	var backup bytes.Buffer
	_, err := offline.BackupStopped(t.Context(), old, func(b []byte) error { _, err := backup.Write(b); return err })
	check(t, err)
	_, err = offline.Restore(root+"/restored", &backup, offline.Restoration{})
	check(t, err)
	wantInPlace(t, root+"/restored", "segment-*", "files/*")
}
