package wal

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"dlm/wal/vfs"
)

// framesPerSegment is how many small frames fill a short segment of shortOptions.
const framesPerSegment = 14

// writeCounter counts the bytes that are written to segments and to their temporary files.
type writeCounter struct {
	vfs.FS
	bytes int64
}

type countedFile struct {
	vfs.File
	counter *writeCounter
}

func (c *writeCounter) wrap(name string, f vfs.File, err error) (vfs.File, error) {
	if err != nil || strings.Contains(name, snapshotPrefix) {
		return f, err
	}
	return countedFile{f, c}, nil
}

func (c *writeCounter) Create(name string) (vfs.File, error) {
	f, err := c.FS.Create(name)
	return c.wrap(name, f, err)
}

func (c *writeCounter) Open(name string) (vfs.File, error) {
	f, err := c.FS.Open(name)
	return c.wrap(name, f, err)
}

func (f countedFile) Allocate(size int64) error { return vfs.Allocate(f.File, size) }

func (f countedFile) WriteAt(p []byte, offset int64) (int, error) {
	f.counter.bytes += int64(len(p))
	return f.File.WriteAt(p, offset)
}

func (f countedFile) WriteSynced(p []byte, offset int64) error {
	f.counter.bytes += int64(len(p))
	return f.File.WriteSynced(p, offset)
}

// steadyLog is a store that gets small entries, and is compacted whenever a segment ends.
type steadyLog struct {
	*plainLog
	covered uint64 // by the snapshot
}

func newSteadyLog(t *testing.T) *steadyLog {
	return &steadyLog{plainLog: newPlainLog(t, shortOptions), covered: 1}
}

func (l *steadyLog) compact() {
	l.t.Helper()
	if l.covered < l.last {
		l.ok(l.store.SaveSnapshot(Snapshot{Index: l.last, Term: 1, Voters: []uint64{7}}))
		l.covered = l.last
	}
	retired, err := l.store.Cut(l.last)
	l.ok(err)
	rest, err := l.store.Recycle(retired)
	l.ok(err)
	l.ok(l.store.Discard(rest))
}

func (l *steadyLog) run(entries int) {
	l.t.Helper()
	for range entries {
		l.work(1, 100)
		if _, canCut := l.store.NextCut(); canCut {
			l.compact()
		}
	}
}

// runIntoReusedSegment returns when a reused segment has so many frames.
func (l *steadyLog) runIntoReusedSegment(frames int64) {
	l.t.Helper()
	for range 20 * framesPerSegment {
		l.run(1)
		if a := l.store.log.active; a.header.reuses != 0 && a.end == (1+frames)*sectorSize {
			return
		}
	}
	l.t.Fatal("no segment is reused")
}

func (l *steadyLog) activeName() string {
	return segmentName(testDir, l.store.log.active.header.number)
}

// recover cuts the power. It requires all entries, and that Inspect agrees.
func (l *steadyLog) recover() Report {
	l.t.Helper()
	l.disk.PowerCut()
	copied := *l.world
	copied.disk = l.disk.Clone(rand.NewPCG(1, 1))
	agree(l.t, "after a power cut", &copied)
	store, rec, err := Open(l.disk.FS(), testDir, l.opt)
	l.ok(err)
	if got := rec.Snapshot.Index + uint64(len(rec.Entries)); got != l.last {
		l.t.Fatalf("the log ends at %d, want %d", got, l.last)
	}
	l.store, l.fs = store, nil
	if reuses := store.log.active.header.reuses; reuses != 0 {
		l.t.Fatalf("recovery's copy claims the stale frames of segment %d", reuses)
	}
	return rec.Report
}

func (l *steadyLog) overwrite(offset int64, b []byte) {
	l.t.Helper()
	f, err := l.disk.FS().Open(l.activeName())
	l.ok(err)
	l.ok(errors.Join(f.WriteSynced(b, offset), f.Close()))
}

func (l *steadyLog) usedFiles() int { return len(l.store.short.used) }

func TestSteadyLogWritesEachSectorOnce(t *testing.T) {
	l := newSteadyLog(t)
	counter := &writeCounter{FS: l.disk.FS()}
	var err error
	l.store, _, err = Open(counter, testDir, l.opt)
	l.ok(err)
	l.run(5 * framesPerSegment)
	counter.bytes = 0
	const segments = 20
	l.run(segments * framesPerSegment)
	if want := segments * l.opt.ShortBytes; counter.bytes != want {
		t.Errorf("%d segments took %d bytes of writes, want %d", segments, counter.bytes, want)
	}
}

// Each kind of frame in turn is the first stale one after the end of the log.
func TestStaleFramesAreNeitherReplayedNorTorn(t *testing.T) {
	vote := func(l *steadyLog) error { return l.store.Append(Batch{Twice: true}) }
	seal := func(l *steadyLog) error { return l.store.Seal() }
	for frames := int64(1); frames <= framesPerSegment; frames++ {
		for name, ending := range map[string]func(*steadyLog) error{"killed": nil, "sealed": seal, "voted": vote} {
			l := newSteadyLog(t)
			for range 8 { // every segment gets a seal and both copies of a vote
				l.runToSegment()
				l.ok(errors.Join(seal(l), vote(l)))
			}
			l.runIntoReusedSegment(frames)
			if ending != nil {
				l.ok(ending(l))
			}
			if report := l.recover(); report.TornBytes != 0 || report.Sealed != (name == "sealed") {
				t.Errorf("%s after %d frames: %+v", name, frames, report)
			}
		}
	}
}

// runToSegment returns when the next segment has begun.
func (l *steadyLog) runToSegment() {
	for number := l.store.log.active.header.number; l.store.log.active.header.number == number; {
		l.run(1)
	}
}

func TestTornWriteAmongStaleFrames(t *testing.T) {
	for _, sectors := range [][]int64{{0}, {0, 1}, {2}, {0, 3}} { // after the end of the log
		l := newSteadyLog(t)
		l.runIntoReusedSegment(3)
		for _, sector := range sectors {
			l.overwrite(l.store.log.active.end+sector*sectorSize, bytes.Repeat([]byte{0xff}, sectorSize))
		}
		if got, want := l.recover().TornBytes, int64(len(sectors))*sectorSize; got != want {
			t.Errorf("with the sectors %v written, %d bytes are torn, want %d", sectors, got, want)
		}
	}
}

// A write that the disk has lost leaves a stale frame, where it used to leave zeros.
func TestLostWriteInAReusedSegment(t *testing.T) {
	lose := func(write func(*steadyLog)) *steadyLog {
		l := newSteadyLog(t)
		l.runIntoReusedSegment(2)
		at := l.store.log.active.end
		stale := l.disk.Bytes(l.activeName())[at:][:sectorSize]
		write(l)
		l.overwrite(at, stale)
		return l
	}
	l := lose(func(l *steadyLog) { l.work(2, 100) })
	if _, _, err := Open(l.disk.FS(), testDir, l.opt); !errors.As(err, new(*DamageError)) {
		t.Errorf("a later frame follows the lost one, but Open returns %v", err)
	}

	l = lose(func(l *steadyLog) {
		l.last++
		l.ok(l.store.Append(Batch{Entries: []*raftpb.Entry{entry(l.last, 1, "twice")}, Twice: true}))
	})
	l.recover() // from the second copy
}

// A client predicts a later segment's salt, and puts a seal for it at the start of a sector.
func TestClientsBytesNeverPassForAFrame(t *testing.T) {
	for ahead := uint64(1); ahead <= 5; ahead++ {
		l := newSteadyLog(t)
		l.runIntoReusedSegment(4)
		a := l.store.log.active
		target := a.header.number + ahead
		forged := finishFrame(make([]byte, frameHeaderSize), frameSeal, saltOf(testID, target), a.end+sectorSize)
		data := strings.Repeat("x", sectorSize-frameHeaderSize-entryHeaderSize) + string(forged[:frameHeaderSize])
		l.last++
		l.ok(l.store.Append(Batch{Entries: []*raftpb.Entry{entry(l.last, 1, data)}}))
		if got := l.disk.Bytes(l.activeName())[a.end+sectorSize:]; !bytes.HasPrefix(got, forged[:frameHeaderSize]) {
			t.Fatal("the forged frame is not at the start of a sector")
		}
		for l.store.log.active.header.number < target {
			l.runToSegment()
		}
		l.recover()
	}
}

type refusesWrites struct{ vfs.File }

func (refusesWrites) WriteSynced([]byte, int64) error { return vfs.ErrNoSpace }

// In a sealed log, a flipped bit is refused if it is in a batch. In a stale frame it does no harm.
func TestFlippedBitInAReusedSegment(t *testing.T) {
	const frames = 5
	l := newSteadyLog(t)
	l.runIntoReusedSegment(frames)
	l.ok(l.store.Seal())
	for sector := int64(1); sector < l.opt.ShortBytes/sectorSize; sector++ {
		for at := range int64(frameHeaderSize) {
			disk := l.disk.Clone(rand.NewPCG(1, 1))
			l.ok(disk.Flip(l.activeName(), 8*(sector*sectorSize+at)+at%8))
			disk.PowerCut()
			_, rec, err := Open(disk.FS(), testDir, l.opt)
			if refused := errors.As(err, new(*DamageError)); refused != (sector <= frames) {
				t.Fatalf("byte %d of sector %d: %v", at, sector, err)
			}
			if err == nil && rec.Snapshot.Index+uint64(len(rec.Entries)) != l.last {
				t.Fatalf("byte %d of sector %d: %d entries", at, sector, len(rec.Entries))
			}
		}
	}
}

func TestWhichSegmentsAreReused(t *testing.T) {
	for name, c := range map[string]struct {
		fill func(*steadyLog)
		kept int
	}{
		"small frames": {func(l *steadyLog) { l.work(framesPerSegment, 100) }, 1},
		"many":         {func(l *steadyLog) { l.work(9*framesPerSegment, 100) }, maxUsed},
		"one frame of two sectors": {func(l *steadyLog) {
			l.work(1, sectorSize)
			l.work(framesPerSegment-2, 100)
		}, 0},
		"closed early": {func(l *steadyLog) {
			l.work(framesPerSegment-2, 100)
			l.ok(l.store.Append(Batch{Twice: true}))
		}, 0},
		"without its end marker": {func(l *steadyLog) {
			l.work(framesPerSegment-1, 100)
			l.store.log.active.file = refusesWrites{l.store.log.active.file}
			l.work(1, 100)
		}, 0},
		"of an earlier run": {func(l *steadyLog) {
			l.work(2*framesPerSegment, 100)
			l.recover()
			l.work(framesPerSegment/2, 100) // closes the copy
		}, 0},
	} {
		l := newSteadyLog(t)
		l.runToSegment() // drops the first segment, which recovery has made
		c.fill(l)
		l.compact()
		if _, canCut := l.store.NextCut(); canCut || l.usedFiles() != c.kept {
			t.Errorf("%s: %d files are kept, want %d", name, l.usedFiles(), c.kept)
		}
	}
}

func TestUsedFilesGiveWayWhenSpaceIsShort(t *testing.T) {
	withUsedFiles := func() *steadyLog {
		l := newSteadyLog(t)
		l.work(6*framesPerSegment, 100)
		room, _ := l.store.Room()
		l.compact()
		if after, _ := l.store.Room(); l.usedFiles() != maxUsed || after != room {
			t.Fatalf("%d files are kept, and the log's room went from %d to %d", l.usedFiles(), room, after)
		}
		return l
	}
	l := withUsedFiles()
	l.disk.SetFree(0)
	space, err := l.store.Space()
	l.ok(err)
	if want := uint64(maxUsed * l.opt.ShortBytes); space.Free != want {
		t.Errorf("a measurement of the full disk frees %d bytes, want %d", space.Free, want)
	}

	l = withUsedFiles()
	l.disk.SetSize(1<<30, ampleInodes)
	_, err = l.store.Space()
	if l.ok(err); l.usedFiles() != 0 {
		t.Errorf("inodes are short, but %d files are kept", l.usedFiles())
	}

	l = withUsedFiles()
	l.disk.SetFree(0)
	l.work(framesPerSegment, 100)
	if l.usedFiles() != 0 {
		t.Errorf("the next segment does not fit, but %d files are kept", l.usedFiles())
	}
	l.compact()
	if l.usedFiles() != 0 {
		t.Errorf("on a full disk, a compaction keeps %d files", l.usedFiles())
	}
}

func TestReusedSpareIsNoRoom(t *testing.T) {
	l := newSteadyLog(t)
	l.runIntoReusedSegment(framesPerSegment)
	h := l.store.short
	if room, ready := l.store.Room(); !ready || h.spare.Load().reuses == 0 || room != 2*(h.reserveBytes()-2*sectorSize) {
		t.Errorf("the room is %d bytes, want only that of the reserve; ready: %v", room, ready)
	}
}

func TestUsedFileIsDeleted(t *testing.T) {
	l := newSteadyLog(t)
	l.work(6*framesPerSegment, 100)
	l.compact()
	l.ok(l.disk.FS().Remove(l.store.short.used[0].name + temporary))
	l.runIntoReusedSegment(1)
	l.recover()
}

// The disk stops at each operation in turn, and then the power fails.
func TestCrashWhileSegmentsAreReused(t *testing.T) {
	seeds := uint64(8)
	if testing.Short() {
		seeds = 2
	}
	for n := range 4 * (framesPerSegment + 12) {
		for seed := range seeds {
			l := newSteadyLog(t)
			l.runToSegment() // no used file is kept yet
			l.run(framesPerSegment - 1)
			l.disk.StopAfter(n)
			if err := l.runUntilStopped(); !faulty(err) {
				t.Fatal(err)
			}
			disk := l.disk.Clone(rand.NewPCG(seed, uint64(n)))
			disk.PowerCut()
			_, rec, err := Open(disk.FS(), testDir, l.opt)
			if err == nil {
				// The last batch was not acknowledged, so it may be missing.
				if got := rec.Snapshot.Index + uint64(len(rec.Entries)); got != l.last && got != l.last+1 {
					err = fmt.Errorf("the log ends at %d, want %d", got, l.last)
				}
			}
			if err != nil {
				t.Fatalf("stopped after %d changes, seed %d: %v", n, seed, err)
			}
		}
	}
}

// runUntilStopped compacts before it prepares, so that a dropped segment is reused at once.
func (l *steadyLog) runUntilStopped() error {
	for {
		if err := l.store.Append(Batch{Entries: []*raftpb.Entry{entry(l.last+1, 1, "x")}}); err != nil {
			return err
		}
		l.last++
		if _, canCut := l.store.NextCut(); !canCut {
			continue
		}
		if err := l.store.SaveSnapshot(Snapshot{Index: l.last, Term: 1, Voters: []uint64{7}}); err != nil {
			return err
		}
		retired, err := l.store.Cut(l.last)
		if err == nil {
			_, err = l.store.Recycle(retired)
		}
		for done := false; err == nil && !done; {
			done, err = l.store.PrepareSegment()
		}
		if err != nil {
			return err
		}
	}
}
