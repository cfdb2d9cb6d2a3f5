package main

import (
	"bytes"
	"cmp"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"

	"dlm/test/kit/gobuild"
)

var powerCuts = flag.Int("cuts", 0, "cut the power of an ext4 so often, and fail if that is impossible (default: 6, or skip)")

// TestPowerCutsOnExt4 runs the shipped server on the kernel's own file system. The device has no
// cache of its own, so the tests of wal/osfs check that writes ask to be flushed.
func TestPowerCutsOnExt4(t *testing.T) {
	if os.Geteuid() != 0 {
		cannotMount(t, errors.New("that needs root"))
	}
	server := filepath.Join(t.TempDir(), "server")
	gobuild.Build(t, server, "dlm/cmd/server")
	for name, flags := range map[string][]string{
		"defaults":           nil,
		"frequent snapshots": {"--snapshot-bytes", "96KiB"},
	} {
		t.Run(name, func(t *testing.T) {
			disk := mountExt4(t)
			t.Setenv("TMPDIR", disk.dir)
			var out bytes.Buffer
			err := run(t.Context(), config{
				rounds: cmp.Or(*powerCuts, 6), clients: 64, server: server, flags: flags,
				operations: 500, cutPower: disk.cutPower, out: &out,
			})
			t.Log(out.String())
			if err != nil {
				t.Fatal(err)
			}
			if disk.losses == 0 {
				t.Error("no power cut has lost an unsynced write, so the test proves nothing")
			}
		})
	}
}

// One client fills several segments in each round, so that the power fails in a reused one. That
// takes seconds, so it runs only with -cuts.
func TestPowerCutsOnExt4InReusedSegments(t *testing.T) {
	if *powerCuts == 0 {
		t.Skip("pass -cuts=N, as make test SUITE=disk does")
	}
	server := filepath.Join(t.TempDir(), "server")
	gobuild.Build(t, server, "dlm/cmd/server")
	disk := mountExt4(t)
	t.Setenv("TMPDIR", disk.dir)
	reused := 0
	cutPower := func() error {
		if endsInReusedSegment(t, disk.dir) {
			reused++
		}
		return disk.cutPower()
	}
	var out bytes.Buffer
	err := run(t.Context(), config{
		rounds: max(*powerCuts/4, 4), clients: 1, server: server, flags: []string{"--snapshot-bytes", "96KiB"},
		operations: 4000, cutPower: cutPower, out: &out,
	})
	t.Logf("%s%d power cuts were in a reused segment", &out, reused)
	if err != nil {
		t.Fatal(err)
	}
	if reused == 0 {
		t.Error("so the test proves nothing")
	}
}

// endsInReusedSegment reads the header of the last segment of the only store below a directory.
func endsInReusedSegment(t *testing.T, dir string) bool {
	const reusesAt = 120
	last := ""
	_ = filepath.WalkDir(dir, func(name string, _ os.DirEntry, _ error) error {
		if isSegment, _ := filepath.Match("segment-????????????????", filepath.Base(name)); isSegment {
			last = name
		}
		return nil
	})
	segment, err := os.ReadFile(last)
	if err != nil {
		t.Fatal(err)
	}
	return !bytes.Equal(segment[reusesAt:reusesAt+8], make([]byte, 8))
}

// ext4 is a file system in a loop device.
type ext4 struct {
	image, dir string
	losses     int // the power cuts that have lost an unsynced write
}

// mountExt4 mounts a new file system that only the calling goroutine and its child processes see.
// The kernel therefore removes the mount and its loop device even if the test is killed.
func mountExt4(t *testing.T) *ext4 {
	t.Setenv("PATH", os.Getenv("PATH")+":/usr/sbin:/sbin")
	if _, err := exec.LookPath("mkfs.ext4"); err != nil {
		cannotMount(t, err)
	}
	runtime.LockOSThread() // for good, so that the thread ends with this goroutine
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		cannotMount(t, err)
	}
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		cannotMount(t, err)
	}
	d := &ext4{image: filepath.Join(t.TempDir(), "image"), dir: t.TempDir()}
	if err := command("mkfs.ext4", "-q", "-N", "2048", "-J", "size=16", d.image, "1G"); err != nil {
		t.Fatal(err)
	}
	if err := d.mount(); err != nil {
		cannotMount(t, err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(d.dir, unix.MNT_DETACH); err != nil {
			t.Error(err)
		}
	})
	return d
}

// cannotMount skips the test, unless it was asked for with -cuts.
func cannotMount(t *testing.T, cause error) {
	t.Helper()
	if *powerCuts > 0 {
		t.Fatalf("cannot mount an ext4 in a loop device: %v", cause)
	}
	t.Skipf("cannot mount an ext4 in a loop device: %v", cause)
}

func (d *ext4) mount() error { return command("mount", "-o", "loop", d.image, d.dir) }

// cutPower discards everything that has not reached the device, and mounts the file system again.
func (d *ext4) cutPower() error {
	control := filepath.Join(d.dir, fmt.Sprint("unsynced-", rand.Uint64()))
	if err := os.WriteFile(control, []byte("unsynced"), 0o600); err != nil {
		return err
	}
	if err := d.shutDown(); err != nil {
		return err
	}
	if err := unix.Unmount(d.dir, 0); err != nil {
		return os.NewSyscallError("umount", err)
	}
	if err := d.mount(); err != nil {
		return err
	}
	if kept, _ := os.ReadFile(control); len(kept) == 0 {
		d.losses++
	}
	return nil
}

// shutDown stops the file system without flushing its data or its journal.
func (d *ext4) shutDown() error {
	const shutdown, noLogFlush = 0x8004587d, 2 // EXT4_IOC_SHUTDOWN, EXT4_GOING_FLAGS_NOLOGFLUSH
	root, err := os.Open(d.dir)
	if err != nil {
		return err
	}
	defer root.Close()
	var inner, outer unix.Stat_t
	if err := errors.Join(unix.Fstat(int(root.Fd()), &inner), unix.Stat(filepath.Dir(d.dir), &outer)); err != nil {
		return err
	}
	if inner.Dev == outer.Dev { // the call would stop the machine's own file system
		return fmt.Errorf("%s is not a mount point", d.dir)
	}
	return os.NewSyscallError("ioctl", unix.IoctlSetPointerInt(int(root.Fd()), shutdown, noLogFlush))
}

func command(name string, args ...string) error {
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", name, err, out)
	}
	return nil
}
