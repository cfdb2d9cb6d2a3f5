package wal

import (
	"errors"
	"path"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"dlm/wal/vfs"
)

// A sixty-fourth of the default sizes.
var (
	fullSizeOptions = Options{SegmentBytes: 1 << 20}
	shortOptions    = Options{SegmentBytes: 1 << 20, ShortBytes: 64 << 10}
)

// plainLog is a store that only gets entries.
type plainLog struct {
	*world
	t    *testing.T
	opt  Options
	last uint64
}

func newPlainLog(t *testing.T, opt Options) *plainLog {
	l := &plainLog{world: newWorld(1, 1), t: t, opt: opt, last: 1}
	l.ok(l.create())
	l.reopen()
	return l
}

func (l *plainLog) ok(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

// reopen cuts the power, and requires all entries.
func (l *plainLog) reopen() {
	l.t.Helper()
	l.disk.PowerCut()
	if m, wrapped := l.fs.(*meddler); wrapped {
		m.FS = l.disk.FS()
	}
	store, rec, err := Open(l.system(), testDir, l.opt)
	l.ok(err)
	if got := uint64(len(rec.Entries)) + 1; got != l.last {
		l.t.Fatalf("the log ends at %d, want %d", got, l.last)
	}
	l.store = store
}

// prepared preallocates what it can, and reports whether the next segment is ready.
func (l *plainLog) prepared() bool {
	l.t.Helper()
	for {
		done, err := l.store.PrepareSegment()
		if done || errors.Is(err, ErrFull) {
			return done
		}
		l.ok(err)
	}
}

// add reports whether an entry of so many bytes has fitted.
func (l *plainLog) add(bytes int) bool {
	l.t.Helper()
	err := l.store.Append(Batch{Entries: []*raftpb.Entry{entry(l.last+1, 1, strings.Repeat("x", bytes))}})
	if errors.Is(err, ErrFull) {
		return false
	}
	l.ok(err)
	l.last++
	return true
}

func (l *plainLog) work(entries, bytes int) {
	l.t.Helper()
	for range entries {
		if !l.add(bytes) {
			l.t.Fatalf("entry %d does not fit", l.last+1)
		}
		l.prepared()
	}
}

func (l *plainLog) wantActive(bytes int64) {
	l.t.Helper()
	if got := l.store.activeBytes.Load(); got != bytes {
		l.t.Fatalf("the active segment has %d bytes, want %d", got, bytes)
	}
}

// On a disk that another program has filled, the reserve takes as many batches as a new log with
// full-size segments. The caller learns in time that no further segment is coming.
func TestReserveLastsAsLongAsFullSizeSegments(t *testing.T) {
	exhaust := func(opt Options, before, bytes int) (fitted int) {
		l := newPlainLog(t, opt)
		l.work(before, 1)
		l.prepared()
		l.disk.SetFree(0)
		for ; l.add(bytes); fitted++ {
			if room, _ := l.store.Room(); l.prepared() && room < opt.SegmentBytes/2 {
				t.Fatalf("the next segment counts as ready with %d bytes left", room)
			}
		}
		l.disk.SetFree(-1)
		l.reopen()
		return fitted
	}
	for _, bytes := range []int{1, 144 << 10} {
		for _, before := range []int{0, 7, 100} {
			// The additional segments have a header and an end marker each.
			slack := int(4 * sectorSize / EntryRoom(bytes))
			got, want := exhaust(shortOptions, before, bytes), exhaust(fullSizeOptions, before, bytes)
			if got < want-slack {
				t.Errorf("after %d entries, %d of %d bytes fit, but %d with full-size segments", before, got, bytes, want)
			}
		}
	}
}

func TestLateSpareAndLargeBatchLeaveTheReserve(t *testing.T) {
	l := newPlainLog(t, shortOptions)
	l.work(1, 144<<10) // before anything is preallocated
	for range 100 {
		l.add(1)
	}
	l.wantActive(shortOptions.ShortBytes)
	l.add(144 << 10)
	if got := l.store.short.reserved(); got != 2 {
		t.Errorf("%d reserve files are left", got)
	}
	l.reopen()
}

func TestSegmentSizeFollowsTheEntries(t *testing.T) {
	l := newPlainLog(t, shortOptions)
	l.work(4, 20<<10)
	l.work(50, 1)
	l.wantActive(shortOptions.ShortBytes)
	l.work(30, 20<<10)
	l.wantActive(shortOptions.SegmentBytes)
	if got := l.store.short.reserved(); got != 0 {
		t.Errorf("%d reserve files take space beside full-size segments", got)
	}
	l.work(800, 1)
	l.wantActive(shortOptions.ShortBytes)
	l.reopen()
}

func TestSegmentsHaveFullSizeWithoutAReserve(t *testing.T) {
	for name, prevent := range map[string]func(*plainLog){
		"little space":  func(l *plainLog) { l.disk.SetFree(4 * l.opt.SegmentBytes) },
		"no allocation": func(l *plainLog) { l.fs = &meddler{} },
	} {
		t.Run(name, func(t *testing.T) {
			l := newPlainLog(t, shortOptions)
			prevent(l)
			l.reopen()
			l.wantActive(l.opt.SegmentBytes)
			l.work(300, 1)
			l.wantActive(l.opt.SegmentBytes)
			l.reopen()
		})
	}
}

func TestRestartsDoNotLengthenTheSegment(t *testing.T) {
	l := newPlainLog(t, shortOptions)
	for range 60 {
		l.work(1, 3000)
		l.reopen()
		if got := l.store.activeBytes.Load(); got > l.opt.ShortBytes+sectorSize {
			t.Fatalf("the copy has %d bytes", got)
		}
	}
}

// The appends in the log must reach their files before a snapshot can free any space.
func TestFilesBorrowHeadroomFromTheReserve(t *testing.T) {
	l := newPlainLog(t, shortOptions)
	l.prepared()
	l.disk.SetFree(int64(headroom(l.opt.SegmentBytes)))
	l.ok(l.store.WriteFile(1, 0, make([]byte, 200<<10)))
	for l.add(100 << 10) {
		l.prepared()
	}
	l.reopen()
}

func TestReserveIsDeletedOrEmptied(t *testing.T) {
	empty := func(fsys vfs.FS, name string) error {
		f, err := fsys.Open(name)
		if err != nil {
			return err
		}
		return errors.Join(f.Truncate(0), f.Close())
	}
	for _, clean := range []func(vfs.FS, string) error{vfs.FS.Remove, empty} {
		l := newPlainLog(t, shortOptions)
		l.prepared()
		found, err := list(l.system(), testDir)
		l.ok(err)
		for _, name := range found.temporaries {
			l.ok(clean(l.system(), path.Join(testDir, name)))
		}
		l.work(5, 1)
		l.disk.SetFree(0)
		l.work(500, 1)
		l.disk.SetFree(-1)
		l.reopen()
	}
}

// The disk stops at each operation in turn, while it fills and empties.
func TestCrashWithShortSegments(t *testing.T) {
	run := func(w *world) error {
		for step := range 60 {
			if step%30 == 15 {
				w.disk.SetFree(128 << 10)
			} else if step%30 == 0 {
				w.disk.SetFree(-1)
			}
			if err := w.step(); err != nil && !errors.Is(err, ErrFull) {
				return err
			}
		}
		return nil
	}
	stride := 1
	if testing.Short() {
		stride = 23
	}
	for n := 0; ; n += stride {
		w := newWorld(uint64(n), 1)
		w.options = Options{SegmentBytes: 64 << 10, ShortBytes: 16 << 10}
		if err := w.start(); err != nil {
			t.Fatal(err)
		}
		w.disk.StopAfter(n)
		err := run(w)
		if err == nil && w.store.short.names > 4 {
			return
		}
		if !faulty(err) {
			t.Fatalf("stopped after %d changes: %v", n, err)
		}
		w.restart(true)
		w.disk.SetFree(-1)
		if err := w.recoverUnderFire(func() bool { return n%2 == 0 }); err != nil {
			t.Fatalf("stopped after %d changes: %v", n, err)
		}
	}
}
