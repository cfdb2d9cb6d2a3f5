package replica_test

import (
	"fmt"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica"
)

// keeps reports whether the data file with an ID is on the member's disk.
func (m *member) keeps(id uint64) bool {
	f, err := m.disk.FS().Open(fmt.Sprintf("data/files/%016x", id))
	if err == nil {
		m.ok(f.Close())
	}
	return err == nil
}

// Nothing but the node's own timer wakes a single server.
func TestQuietServerFreesDeletedFiles(t *testing.T) {
	m := newMember(t, replica.Config{})
	s := m.open(1, 1)
	token := m.call(1, acquire(s, 1, "l")).GetToken()
	m.call(1, appendTo(s, 2, "f", "l", token, "data"))
	m.advance(time.Second)
	if !m.keeps(1) {
		t.Fatal("the file was not written")
	}
	op := &dlmv1.Delete{File: "f", Lock: "l", Token: token}
	m.reason(dlmv1.Reason_REASON_OK, &dlmv1.Request{Session: s, Instance: 1, Sequence: 3, Op: &dlmv1.Request_Delete{Delete: op}})
	m.reason(dlmv1.Reason_REASON_OK, &dlmv1.Request{Session: s, Instance: 1, Sequence: 4, Op: &dlmv1.Request_Close{Close: &dlmv1.Close{}}})
	for end := m.now + time.Minute; m.keeps(1); m.settle() {
		at, ok := m.node.NextTimer()
		if !ok || at > end {
			t.Fatalf("at %v the file is still there, and the next timer is at %v (%t)", m.now, at, ok)
		}
		m.now = max(m.now, at)
	}
}

// rest lets time pass, and keeps the session alive.
func (s *storing) rest(d time.Duration) {
	for end := s.now + d; s.now < end; {
		s.sequence++
		s.call(s.lead, 1, renewal(s.session, s.sequence, "l", s.token))
		s.advance(5 * time.Second)
	}
}

func (s *storing) caughtUp(id uint64) bool {
	return s.member(id).node.Applied() == s.member(s.lead).node.Applied()
}

func TestDeletingACorruptFileLetsAMemberCatchUp(t *testing.T) {
	s := newStoring(t)
	s.crash(s.small)
	s.mustAppend("corrupt", 40)
	s.advance(time.Second)
	s.corrupt(s.lead, "corrupt", 0)
	s.corrupt(s.other, "corrupt", 0)
	s.restart(s.small)
	s.rest(15 * time.Second)
	if s.caughtUp(s.small) {
		t.Fatal("the member has caught up despite the corrupt file")
	}
	s.delete("corrupt")
	s.rest(30 * time.Second)
	if !s.caughtUp(s.small) {
		t.Error("the member is still behind")
	}
	for _, id := range []uint64{s.lead, s.other, s.small} {
		if s.member(id).keeps(1) {
			t.Errorf("member %d keeps the file", id)
		}
	}
}

// The member replays both checkpoints at once, and is still busy with the first at the second.
func TestMemberThatMissedACheckpointFreesDeletedFiles(t *testing.T) {
	s := newStoring(t)
	s.mustAppend("first", 1)
	s.mustAppend("second", 1)
	s.rest(10 * time.Second)
	s.cut[s.small] = true
	for _, file := range []string{"first", "second"} {
		s.delete(file)
		s.rest(10 * time.Second)
	}
	s.cut[s.small] = false
	s.rest(time.Minute)
	if m := s.member(s.small); m.keeps(1) || m.keeps(2) {
		t.Errorf("the member keeps the first file: %t; the second: %t", m.keeps(1), m.keeps(2))
	}
}

// A download takes 35 s from its snapshot's first piece, and a file is deleted every 5 s.
func TestFrequentDeletionsStarveNoDownload(t *testing.T) {
	s := newStoring(t)
	s.crash(s.small)
	s.mustAppend("large", 40)
	var snapshot uint64
	var began time.Duration
	s.alter = editPeerMessages(t, func(m *dlmv1.PeerMessage) bool {
		pull := m.GetPiece().GetOf()
		if pull.GetFile() == 0 {
			return true
		}
		if pull.GetSnapshot() != snapshot {
			snapshot, began = pull.GetSnapshot(), s.now
		}
		return s.now >= began+35*time.Second
	})
	s.restart(s.small)
	for end := s.now + 3*time.Minute; !s.caughtUp(s.small); s.rest(5 * time.Second) {
		if s.now > end {
			t.Fatal("the member is still behind")
		}
		s.append("temporary", 1)
		s.delete("temporary")
	}
}
