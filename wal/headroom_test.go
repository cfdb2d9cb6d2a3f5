package wal

import (
	"fmt"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// cyclingLog writes, compacts and preallocates as a server does on a disk that is short of space.
type cyclingLog struct {
	*world
	t     *testing.T
	index uint64
}

// unit stands for 1 MiB of a server, whose segments have 64.
const unit = 16 << 10

func newCyclingLog(t *testing.T, volume int64) *cyclingLog {
	l := &cyclingLog{world: newWorld(1, 1), t: t, index: 1}
	l.disk.SetSize(volume, 0)
	must(t, l.create())
	l.cutPowerAndOpen()
	l.preallocate()
	return l
}

func (l *cyclingLog) cutPowerAndOpen() {
	l.disk.PowerCut()
	s, rec, err := Open(l.disk.FS(), testDir, Options{SegmentBytes: 64 * unit})
	must(l.t, err)
	if last := rec.Snapshot.Index + uint64(len(rec.Entries)); last != l.index {
		l.t.Fatalf("the log ends at %d, want %d", last, l.index)
	}
	l.store = s
}

func (l *cyclingLog) preallocate() {
	for done := false; !done; {
		var err error
		done, err = l.store.PrepareSegment()
		must(l.t, err)
	}
}

// fillSegment appends until the log has moved to its next segment.
func (l *cyclingLog) fillSegment() {
	for closed := false; !closed; _, closed = l.store.NextCut() {
		l.index++
		e := entry(l.index, 1, strings.Repeat("x", 4*unit))
		must(l.t, l.store.Append(Batch{Entries: []*raftpb.Entry{e}}))
	}
}

func (l *cyclingLog) compact() {
	must(l.t, l.store.SaveSnapshot(Snapshot{Index: l.index, Term: 1, Voters: []uint64{7}}))
	retired, err := l.store.Cut(l.index)
	must(l.t, err)
	must(l.t, l.store.Discard(retired))
	l.preallocate()
}

// cycle goes through several segments, and then also loses power whenever none is preallocated.
func (l *cyclingLog) cycle() {
	for round := range 8 {
		l.fillSegment()
		if round >= 4 {
			l.cutPowerAndOpen()
		}
		l.compact()
	}
}

func TestLogGoesOnOnASmallVolume(t *testing.T) {
	for _, units := range []int64{64, 66, 80, 100, 130, 144, 150} {
		t.Run(fmt.Sprint(units), func(t *testing.T) { newCyclingLog(t, units*unit).cycle() })
	}
}

func TestLogGoesOnWhenAnotherProgramTakesTheHeadroom(t *testing.T) {
	for _, units := range []int64{1, 8, 16, 20} {
		t.Run(fmt.Sprint(units), func(t *testing.T) {
			l := newCyclingLog(t, 400*unit)
			l.disk.SetFree(units * unit)
			l.cycle()

			l.disk.SetFree(400 * unit)
			for range 2 {
				l.fillSegment()
				l.compact()
			}
			if size := l.store.log.active.header.size; size != 64*unit {
				t.Errorf("a segment has %d bytes, although there is space again", size)
			}
		})
	}
}

func TestSegmentGivesBackTheHeadroomThatFilesHaveUsed(t *testing.T) {
	l := newCyclingLog(t, 400*unit)
	l.disk.SetFree(8 * unit)
	must(t, l.store.WriteFile(1, 0, make([]byte, 5*unit)))
	l.fillSegment()
	l.cutPowerAndOpen()
}

// The append may be the very entry that has taken the preallocated segment.
func TestAppendFitsAfterTheLogHasMovedOn(t *testing.T) {
	l := newCyclingLog(t, 400*unit)
	l.disk.SetFree(8 * unit)
	l.fillSegment()
	must(t, l.store.WriteFile(1, 0, make([]byte, unit)))
	l.compact()
}
