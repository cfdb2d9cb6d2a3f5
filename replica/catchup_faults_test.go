package replica_test

import (
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica"
	"dlm/wal"
)

// The cluster has created and deleted a file with the ID of one that only member 1 has.
func TestShortDiskKeepsFilesOfAnotherHistory(t *testing.T) {
	for name, c := range map[string]struct {
		keptBytes int
		confirmed bool
	}{
		"the tables differ":              {9000, false},
		"the tables differ, confirmed":   {9000, true},
		"only the files' bytes disagree": {20_000, false},
	} {
		t.Run(name, func(t *testing.T) {
			g := newDownloadGroup(t)
			g.lose(change{"f", "x", 9000}, change{"lost", "x", 9000})
			g.leaveBehind(change{"f", "b", c.keptBytes}, change{"deleted", "b", 10}, change{file: "deleted"})
			if !c.confirmed {
				g.crash(5 - g.leader())
			}
			g.advance(3 * time.Second)
			m := g.member(1)
			m.disk.SetFree(600 << 10)
			g.restart(1)
			g.advance(5 * time.Second)
			if c.confirmed {
				g.wantFenced()
			} else if level := m.node.Disk().Level; m.err != nil || len(g.rejected) != 1 || level == replica.DiskOK {
				t.Errorf("at disk level %v, the member has rejected %v, and ends with %v", level, g.rejected, m.err)
			}
			if wal.FileMissing(m.disk.FS(), "data", 2) {
				t.Error("the only copy of the file is gone")
			}
		})
	}
}

func TestUnconfirmedDownloadFreesTheSpaceThatItNeeds(t *testing.T) {
	g := newDownloadGroup(t)
	g.change(change{"old", "x", 900_000})
	g.leaveBehind(change{file: "old"}, change{"f", "b", 900_000})
	g.crash(5 - g.leader())
	g.advance(3 * time.Second)
	g.member(1).disk.SetFree(600 << 10)
	g.restart(1)
	g.advance(5 * time.Second)
	g.wantCaughtUp()
}

func TestSecondPassClearsASoundMember(t *testing.T) {
	g := newDownloadGroup(t)
	g.leaveBehind(change{"f", "b", 9000})
	sent := 0
	g.spoil(6000, func(uint64) bool { sent++; return sent == 1 })
	g.restart(1)
	g.advance(3 * time.Second)
	if g.wantCaughtUp(); sent != 2 || len(g.rejected) > 0 {
		t.Errorf("the byte was sent %d times, and the rejected sources are %v", sent, g.rejected)
	}
}

// A delayed append reaches the first file while the download waits for the second.
func TestLogDisplacesAVerifiedFile(t *testing.T) {
	g := newDownloadGroup(t)
	g.crash(1)
	leader := g.leader()
	g.restart(1)
	g.advance(time.Second)
	var delayed [][]byte
	g.alter = func(to uint64, data []byte) []byte {
		if m := new(dlmv1.PeerMessage); to != 1 || m.UnmarshalVT(data) != nil || len(m.GetRaft()) == 0 {
			return data
		}
		delayed = append(delayed, append([]byte(nil), data...))
		return nil
	}
	g.change(change{"f", "b", 100})
	g.alter = nil
	g.leaveBehind(change{"f", "c", 9000}, change{"second", "d", 600_000})

	waits := false
	g.alter = editPeerMessages(t, func(m *dlmv1.PeerMessage) bool {
		isSecond := m.GetPiece().GetOf().GetFile() == 2
		waits = waits || isSecond
		return !isSecond
	})
	g.restart(1)
	for i := 0; i < 300 && !waits; i++ {
		g.advance(10 * time.Millisecond)
	}
	m := g.member(1)
	for _, data := range delayed {
		m.node.ReceivePeer(g.now, leader, data)
	}
	g.advance(20 * time.Millisecond)
	if f, _ := m.node.Core().File("f"); !waits || f.Length != 5100 {
		t.Fatalf("the log has extended the file to %d bytes; the download waits: %v", f.Length, waits)
	}
	g.alter = nil
	g.advance(10 * time.Second)
	g.wantCaughtUp()
}

func TestUnfinishedSecondPassIsReported(t *testing.T) {
	g := newDownloadGroup(t)
	g.leaveBehind(change{"f", "b", 9000})
	pieces := 0
	g.alter = editPeerMessages(t, func(m *dlmv1.PeerMessage) bool {
		if p := m.GetPiece(); p.GetOf().GetFile() == 1 {
			switch pieces++; pieces {
			case 1:
				p.Data[0]++
			case 2:
				p.Data, p.Gone = nil, true
			}
		}
		return true
	})
	g.restart(1)
	g.advance(5 * time.Second)
	if g.wantCaughtUp(); len(g.rejected) != 1 {
		t.Errorf("the rejected sources are %v", g.rejected)
	}
}

func TestNewFileIsFetchedOnceFromABadSource(t *testing.T) {
	g := newDownloadGroup(t)
	g.leaveBehind(change{"new", "b", 9000})
	pulled := 0
	g.alter = editPeerMessages(t, func(m *dlmv1.PeerMessage) bool {
		if p := m.GetPiece(); p.GetOf().GetFile() == 2 && len(g.rejected) == 0 {
			pulled += len(p.Data)
			p.Data[0]++
		}
		return true
	})
	g.restart(1)
	g.advance(3 * time.Second)
	if g.wantCaughtUp(); pulled != 9000 || len(g.rejected) != 1 {
		t.Errorf("%d bytes were fetched from the bad source, and the rejected sources are %v", pulled, g.rejected)
	}
}

func TestDeletingAFileThatNoSourceHasEndsTheWait(t *testing.T) {
	const compareEvery = 30 * time.Second
	g := &downloadGroup{datedGroup: newDatedGroupWith(t, 3, replica.Config{SnapshotBytes: 16 << 10, CompareEvery: compareEvery})}
	g.change(change{"f", "a", 5000})
	g.leaveBehind(change{"f", "b", 60_000})
	g.spoil(6000, func(uint64) bool { return true })
	g.restart(1)
	g.advance(5 * time.Second)
	if g.member(1).restarts > 0 {
		t.Fatal("the member has installed wrong bytes")
	}
	g.change(change{file: "f"})
	g.advance(compareEvery + 12*time.Second)
	g.wantCaughtUp()
}

// The files are downloaded and verified, but the snapshot does not fit. Then the disk gets space again.
func TestDownloadResumesAfterItsSnapshotDidNotFit(t *testing.T) {
	g := newDownloadGroup(t)
	g.leaveBehind(change{"f", "b", 9000})
	g.restart(1)
	m := g.member(1)
	m.disk.FillAfter(0, "data") // the data files are in another directory
	g.advance(time.Second)
	if space, err := m.st.Space(); err != nil || space.FileBytes != 14_000 || m.restarts > 0 {
		t.Fatalf("after %d downloads, the member has %d bytes: %v", m.restarts, space.FileBytes, err)
	}
	m.disk.SetFree(1 << 30)
	g.advance(30 * time.Second)
	g.wantCaughtUp()
}
