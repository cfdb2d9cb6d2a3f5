package disktest

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"dlm/client"
	"dlm/test/kit/rig"
)

// bytesIn returns the total size of the files that match a pattern.
func bytesIn(t *testing.T, dir, pattern string) (total int64) {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dir, pattern))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		if info, err := os.Stat(name); err == nil { // the server may have renamed it
			total += info.Size()
		}
	}
	return total
}

// wantCheapStart judges all that a process has read and written, once its log's reserve is complete.
func wantCheapStart(t *testing.T, s *rig.Server, dir string) {
	t.Helper()
	for end := time.Now().Add(time.Minute); bytesIn(t, dir, "*.tmp") < 128<<20; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("an idle server has reserved only %d bytes", bytesIn(t, dir, "*.tmp"))
		}
	}
	counts, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", s.Pid()))
	if err != nil {
		t.Skipf("SKIPPED: this kernel does not count I/O: %v", err)
	}
	var read, written int64
	if _, err := fmt.Sscanf(string(counts), "rchar: %d\nwchar: %d", &read, &written); err != nil {
		t.Fatal(err)
	}
	if read+written > 32<<20 {
		t.Errorf("a start has read %d bytes and written %d", read, written)
	}
}

// With default settings, starts are cheap, and the log's reserve outlasts a disk that is filled.
func TestStartIsCheapAndKeepsTheReserve(t *testing.T) {
	disk := mountDisk(t, 512)
	dir := filepath.Join(disk, "data")
	var s *rig.Server
	var session *client.Session
	restart := func() {
		var address string
		s, address = start(t, serverPath(t), dir)
		c := newWriter(t, rig.NewLedger(), address).c
		t.Cleanup(func() { c.Close() })
		var err error
		if session, err = c.OpenSession(t.Context(), client.WithTTL(time.Hour)); err != nil {
			t.Fatal(err)
		}
		wantCheapStart(t, s, dir)
	}
	logMiB := func(mib int) {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		for i := range mib * 128 {
			l, err := session.Lock(ctx, "a")
			if err == nil {
				err = l.Unlock(ctx)
			}
			if err != nil {
				t.Fatalf("pair %d: %v", i, err)
			}
		}
	}

	restart()
	logMiB(40)
	for i := 0; i < 150 && bytesIn(t, dir, "segment-*") > 8<<20; i++ { // a busy machine delays snapshots
		logMiB(1)
	}
	s.Kill()
	restart()
	fill(t, disk, 0)
	logMiB(111) // the last 16 MiB are for renewals and releases
}
