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

func TestReportBeforeCompactedEntriesPromisesNoRoom(t *testing.T) {
	var l Ledger
	room, files := Amount{1 << 20, 50}, InFiles(1<<20, 1)
	l.Report(2, 4, room, Amount{})
	l.Applied(5, []core.FileAppend{{Data: make([]byte, 1<<20)}})
	l.Compact(5)
	l.Report(2, 4, room, files)
	if got, reported := l.Room(2, Amount{}); reported {
		t.Errorf("a member that lacks a compacted append is promised %v", got)
	}
	l.Report(2, 4, room.Plus(files), files)
	if got, _ := l.Room(2, Amount{}); got != room {
		t.Errorf("a member with space for all files has %v, want %v", got, room)
	}
	l.Report(2, 4, Amount{}, files)
	if got, reported := l.Room(2, Amount{}); !reported || got != (Amount{}) {
		t.Errorf("a full member has %v (reported: %t)", got, reported)
	}
	l.Report(2, 5, room, files)
	if got, _ := l.Room(2, Amount{}); got != room {
		t.Errorf("a member that has caught up has %v, want %v", got, room)
	}
}

func TestOnlyNewFilesNeedInodes(t *testing.T) {
	if room := (Amount{Bytes: 1}); room.Lacks(true) != Inodes || room.Lacks(false) != None {
		t.Errorf("without inodes a new file lacks %v, and an existing one %v", room.Lacks(true), room.Lacks(false))
	}
}
