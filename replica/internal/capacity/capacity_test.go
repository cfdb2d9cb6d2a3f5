package capacity

import (
	"testing"

	"dlm/core"
	"dlm/wal"
)

func TestLedgerChargesAppendsAfterTheReport(t *testing.T) {
	var l Ledger
	l.Applied(5, []core.FileAppend{{Data: make([]byte, 100)}})
	l.Applied(7, []core.FileAppend{{Offset: 100, Data: make([]byte, 10)}})
	room := Amount{1 << 20, 50}
	for index, used := range map[uint64]Amount{4: {220 + wal.FileBytes, 2}, 5: {20, 0}, 6: {20, 0}, 7: {}, 9: {}} {
		l.Report(2, index, room, Amount{})
		if got, _ := l.Room(2, Amount{}); got != room.Minus(used) {
			t.Errorf("a report as of index %d leaves %v, want %v", index, got, room.Minus(used))
		}
	}
	l.Compact(5)
	l.Report(2, 6, room, Amount{})
	if got, _ := l.Room(2, Amount{1000, 50}); got != (Amount{1<<20 - 1020, 0}) {
		t.Errorf("pending appends leave %v", got)
	}
	if _, reported := l.Room(3, Amount{}); reported {
		t.Error("a member without a report has room")
	}
}

func TestLedgerChargesCompactedAppendsOnce(t *testing.T) {
	var l Ledger
	l.Applied(5, []core.FileAppend{{Data: make([]byte, 1000)}})
	l.Applied(6, []core.FileAppend{{Data: make([]byte, 10)}})
	l.Compact(5)
	room, compacted, later := Amount{1 << 20, 50}, InFiles(1000, 1), InLogAndFiles(10, 1)
	for _, c := range []struct {
		name          string
		index         uint64
		missing, used Amount
	}{
		{"lacks a compacted append", 4, InFiles(1010, 2), compacted.Plus(later)},
		{"has downloaded a part of it", 4, InFiles(310, 1), InFiles(300, 0).Plus(later)},
		{"has more than the leader", 4, Amount{}, later},
		{"lacks only the later append", 5, InFiles(10, 1), later},
	} {
		l.Report(2, c.index, room, c.missing)
		if got, _ := l.Room(2, Amount{}); got != room.Minus(c.used) {
			t.Errorf("a member that %s has %v, want %v", c.name, got, room.Minus(c.used))
		}
	}
}

func TestOnlyNewFilesNeedInodes(t *testing.T) {
	if room := (Amount{Bytes: 1}); room.Lacks(true) != Inodes || room.Lacks(false) != None {
		t.Errorf("without inodes a new file lacks %v, and an existing one %v", room.Lacks(true), room.Lacks(false))
	}
}
