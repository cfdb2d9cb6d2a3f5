package replica_test

import (
	"bytes"
	"testing"

	"dlm/replica"
	"dlm/replica/backup"
	"dlm/wal"
)

// A member can vote in many terms without receiving an entry. That must not make its backup look recent.
func TestVoteDoesNotRaiseTheTermOfABackup(t *testing.T) {
	g := newGroup(t, 3, replica.Config{})
	id := g.leader()
	g.open(id, 1, 1)
	m := g.member(id)
	want := m.node.Term()
	g.crash(id)
	store, rec, err := wal.Open(m.disk.FS(), "data", wal.Options{SegmentBytes: 128 << 10})
	m.ok(err)
	rec.HardState.Term = new(want + 5)
	survivor, err := replica.Survive(rec)
	m.ok(err)
	var file bytes.Buffer
	m.ok(survivor.Backup(store, func(b []byte) error {
		_, err := file.Write(b)
		return err
	}))
	if h, err := backup.ParseHeader(file.Bytes()); err != nil || h.Term != want {
		t.Errorf("got term %d and %v, want the last entry's term %d", h.Term, err, want)
	}
}
