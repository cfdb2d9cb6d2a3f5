package disktest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"dlm/client"
	"dlm/test/kit/rig"
)

func smallDisk(t *testing.T) string { return mountDisk(t, 256) }

// mountDisk mounts a file system of so many MiB.
func mountDisk(t *testing.T, mib int) string {
	t.Helper()
	needRoot(t)
	dir := t.TempDir()
	if err := syscall.Mount("disktest", dir, "tmpfs", 0, fmt.Sprintf("size=%dm,mode=0700", mib)); err != nil {
		t.Skipf("SKIPPED: a small file system cannot be mounted here: %v", err)
	}
	t.Cleanup(func() {
		if err := syscall.Unmount(dir, syscall.MNT_DETACH); err != nil {
			t.Errorf("unmounting %s: %v", dir, err)
		}
	})
	return dir
}

// fill leaves so many bytes free.
func fill(t *testing.T, disk string, leave int64) (free func()) {
	t.Helper()
	var st syscall.Statfs_t
	f, err := os.Create(filepath.Join(disk, "filler"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for { // the server may take some at the same time
		if err := syscall.Statfs(disk, &st); err != nil {
			t.Fatal(err)
		}
		size := int64(st.Bavail)*st.Bsize - leave
		if size <= 0 {
			break
		}
		had, err := f.Seek(0, 2)
		if err != nil {
			t.Fatal(err)
		}
		if err := syscall.Fallocate(int(f.Fd()), 0, had, size); err != nil && !errors.Is(err, syscall.ENOSPC) {
			t.Fatal(err)
		}
	}
	return func() {
		if err := os.Remove(f.Name()); err != nil {
			t.Fatal(err)
		}
	}
}

// prepared returns when the log has preallocated a full-size segment, or its reserve.
func prepared(t *testing.T, s *rig.Server, dir string) {
	t.Helper()
	for end := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		if bytesIn(t, dir, "*.tmp") >= 64<<20 {
			return
		}
		if time.Now().After(end) || s.Ended() {
			t.Fatalf("the next segment is not made:\n%s", s.Log())
		}
	}
}

// waitFor returns when the server's log says so.
func waitFor(t *testing.T, s *rig.Server, text string) {
	t.Helper()
	for end := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		if strings.Contains(s.Log(), text) {
			return
		}
		if time.Now().After(end) || s.Ended() {
			t.Fatalf("the server does not say %q:\n%s", text, s.Log())
		}
	}
}

// The disk fills up under a running server: appends are refused and say why; locks, renewals and releases go on, over a kill
// and a restart on the full disk too; when there is room again, appends succeed without anybody's help.
func TestDiskFillsUp(t *testing.T) {
	disk := smallDisk(t)
	dir, ledger := filepath.Join(disk, "data"), rig.NewLedger()
	flags := []string{"--disk-reserve", "64MiB"}
	s, address := start(t, serverPath(t), dir, flags...)
	w := newWriter(t, ledger, address)
	defer func() { w.c.Close() }()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	if err := w.work(ctx, 20, 1000); err != nil {
		t.Fatal(err)
	}

	prepared(t, s, dir)
	free := fill(t, disk, 16<<20)
	session, err := w.c.OpenSession(ctx, client.WithTTL(time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	floor := ledger.Floor()
	l, err := session.Lock(ctx, "disk")
	if err != nil {
		t.Fatal(err)
	}
	if err := ledger.Granted("disk", l.Token(), floor); err != nil {
		t.Fatal(err)
	}
	refused := func() error {
		for patience := 2 * time.Second; ; patience *= 2 {
			short, cancel := context.WithTimeout(ctx, patience)
			err := w.append(short, l, 1000)
			cancel()
			unanswered := errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, client.ErrDiskFull)
			if !unanswered || ctx.Err() != nil {
				return err
			}
		}
	}
	// The first one may be let through: that has the disk looked at.
	for range 10 {
		if err = refused(); err != nil {
			break
		}
		time.Sleep(1100 * time.Millisecond)
	}
	if !errors.Is(err, client.ErrDiskFull) || !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("an append to a disk that is nearly full: %v", err)
	}
	t.Logf("an append: %v", err)
	waitFor(t, s, "the disk is nearly full: appends are refused until space is freed")
	other, err := session.Lock(ctx, "other")
	if err == nil {
		err = other.Unlock(ctx)
	}
	if err != nil {
		t.Fatalf("locking on a disk that is nearly full: %v", err)
	}

	// Not one byte is left, and the server is killed. What was made ahead for the log is room enough to start.
	prepared(t, s, dir)
	free()
	free = fill(t, disk, 0)
	// The hold is to expire after the restart.
	if err := l.Renew(ctx, 6*time.Second); err != nil && !errors.Is(err, client.ErrHoldLimit) {
		t.Fatal(err)
	}
	if !s.Kill() {
		t.Fatalf("the server ended by itself:\n%s", s.Log())
	}
	w.c.Close()
	s, address = start(t, serverPath(t), dir, flags...)
	w = newWriter(t, ledger, address)
	session, err = w.c.OpenSession(ctx, client.WithTTL(time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	floor = ledger.Floor()
	if l, err = session.Lock(ctx, "disk"); err != nil { // when the lease of the client that is gone has ended
		t.Fatal(err)
	}
	if err := ledger.Granted("disk", l.Token(), floor); err != nil {
		t.Fatal(err)
	}
	if err := refused(); !errors.Is(err, client.ErrDiskFull) {
		t.Fatalf("an append to a full disk: %v", err)
	}
	wantRenewals(ctx, t, w.c)
	if err := l.Context().Err(); err != nil {
		t.Fatalf("the lock was lost on the full disk: %v", context.Cause(l.Context()))
	}

	// An append that waits goes through when there is room.
	done := make(chan error, 1)
	go func() { done <- w.append(ctx, l, 1000) }()
	time.Sleep(200 * time.Millisecond)
	free()
	if err := <-done; err != nil {
		t.Fatalf("an append when there is room again: %v", err)
	}
	waitFor(t, s, "the disk has free space again: all requests are accepted")
	if err := l.Unlock(ctx); err != nil {
		t.Fatal(err)
	}
	if err := s.Stop(); err != nil {
		t.Fatal(err)
	}
	tally := check(t, dir, ledger, flags...)
	t.Logf("%d appends acknowledged, %d refused, of these %d kept", tally.Acked, tally.Unacked, tally.Kept)
}

// wantRenewals checks that a session outlives its TTL. A busy machine may delay a renewal for too
// long, so the TTL doubles after an expiry. Without renewals, every TTL expires.
func wantRenewals(ctx context.Context, t *testing.T, c *client.Client) {
	t.Helper()
	for ttl := 3 * time.Second; ; ttl *= 2 {
		s, err := c.OpenSession(ctx, client.WithTTL(ttl))
		if err == nil {
			time.Sleep(ttl + time.Second)
			_, err = s.Lock(ctx, "renewed")
		}
		if err == nil {
			return
		}
		if !errors.Is(err, client.ErrExpired) || ttl > 20*time.Second {
			t.Fatalf("a session with a TTL of %v on the full disk: %v", ttl, err)
		}
	}
}

// Without room for the log the server does not serve, and says why; when there is room it begins by itself.
func TestStartOnAFullDisk(t *testing.T) {
	disk := smallDisk(t)
	free := fill(t, disk, 1<<20)
	s, err := rig.StartServer(serverPath(t), filepath.Join(disk, "data"))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Kill()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	waitFor(t, s, "the disk and the log are full: all requests are refused until space is freed")
	if s.Served() {
		t.Error("it serves")
	}
	free()
	if _, err := s.Ready(ctx); err != nil {
		t.Fatal(err)
	}
	if err := s.Stop(); err != nil {
		t.Error(err)
	}
}

// Recovery frees the log's reserve, so the server must get that far without a block for its process ID.
func TestRestartWithoutRoomForTheProcessID(t *testing.T) {
	disk := mountDisk(t, 512)
	data := filepath.Join(disk, "data")
	serve := func() *rig.Server {
		s, err := rig.StartServer(serverPath(t), data)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { s.Kill() })
		if _, err := s.Ready(t.Context()); err != nil {
			t.Fatal(err)
		}
		return s
	}
	s := serve()
	for spares := []string(nil); len(spares) == 0 && !s.Ended(); time.Sleep(10 * time.Millisecond) {
		spares, _ = filepath.Glob(filepath.Join(data, "spare-*"))
	}
	s.Kill()
	if err := os.Truncate(filepath.Join(data, "LOCK"), 0); err != nil {
		t.Fatal(err)
	}
	free := fill(t, disk, 0)
	s = serve()
	free()
	want := fmt.Sprintln(s.Pid())
	for pid := []byte(nil); string(pid) != want; time.Sleep(10 * time.Millisecond) {
		if s.Ended() {
			t.Fatalf("the server has ended:\n%s", s.Log())
		}
		pid, _ = os.ReadFile(filepath.Join(data, "LOCK"))
	}
}
