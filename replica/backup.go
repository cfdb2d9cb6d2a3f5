package replica

import (
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/replica/backup"
	"dlm/replica/internal/repair"
	"dlm/wal"
)

// A backup is a copy of the state at one log position and of the bytes of all files up to their lengths there. The state is
// copied at once; it holds no sessions, so that takes as long as there are files. The bytes follow piece by piece, each
// when the one before was taken, among the other jobs of the file goroutine.
//
//	StartBackup --> read index --> Begin, state ... NextBackup --> pieces ... NextBackup --> pieces ... NextBackup --> Done
//
// A file may grow meanwhile: of what is behind its length nothing is read, and what is before it does not change. It may
// be deleted: its bytes stay until the backup has ended, since no snapshot lets them go before (backupSide.keep).
type backupSide struct {
	running *runningBackup
	parts   []BackupPart // for the next Flush
}

type runningBackup struct {
	id      uint64
	files   []core.FileRecord // whose bytes are still to come, the first from offset on
	all     []core.FileRecord
	offset  uint64
	begun   bool
	reading bool
}

// BackupPart is what a backup's caller gets: one for StartBackup, and one for each NextBackup. After Done, or a Reason
// other than OK, the backup has ended.
type BackupPart struct {
	ID     uint64
	Header *backup.Header // of the first part; with State
	State  []byte
	Data   []byte // the next bytes of the files
	Done   bool   // there are no more
	Reason dlmv1.Reason
	Detail string
}

// What one job of the file goroutine reads: so much that a disk is kept busy, so little that nobody waits long behind it.
const (
	backupJobBytes = 256 << 10
	backupJobFiles = 32
)

// backupRead reads some pieces of files, in order.
type backupRead struct {
	id     uint64
	pieces []backupPiece
	data   []byte
	reader repair.Reader
}

type backupPiece struct {
	record        core.FileRecord
	offset, bytes uint64
}

// StartBackup begins a backup under an id of the caller's. One runs at a time.
func (n *Node) StartBackup(now time.Duration, id uint64) {
	n.observeClock(now)
	reason, detail := n.closedFor()
	if reason == dlmv1.Reason_REASON_OK && n.backups.running != nil {
		reason, detail = dlmv1.Reason_REASON_OVERLOADED, "another backup is in progress"
	}
	if reason != dlmv1.Reason_REASON_OK {
		n.backups.parts = append(n.backups.parts, BackupPart{ID: id, Reason: reason, Detail: detail})
		return
	}
	n.backups.running = &runningBackup{id: id}
	n.front.QueueBackup(id)
}

// NextBackup asks for the part after the one that the caller has got.
func (n *Node) NextBackup(now time.Duration, id uint64) {
	n.observeClock(now)
	b := n.backups.running
	if b == nil || b.id != id || !b.begun || b.reading {
		return
	}
	switch {
	case n.stopped:
		n.backups.refuse(dlmv1.Reason_REASON_UNAVAILABLE, "the server is stopping")
	case n.files.stuck:
		n.backups.refuse(dlmv1.Reason_REASON_DISK_FULL, stuckDetail)
	case len(b.files) == 0:
		n.backups.running = nil
		n.backups.parts = append(n.backups.parts, BackupPart{ID: id, Done: true})
	default:
		b.reading = true
		n.files.backup = b.next()
	}
}

// EndBackup forgets a backup whose caller has gone.
func (n *Node) EndBackup(id uint64) {
	if b := n.backups.running; b != nil && b.id == id {
		n.backups.running = nil
	}
}

// refuse ends the one that runs with a refusal.
func (s *backupSide) refuse(reason dlmv1.Reason, detail string) {
	if b := s.running; b != nil {
		s.running = nil
		s.parts = append(s.parts, BackupPart{ID: b.id, Reason: reason, Detail: detail})
	}
}

// begin takes the state. It is called when a read would be served.
func (s *backupSide) begin(id uint64, c *core.Core, member, term uint64) {
	b := s.running
	if b == nil || b.id != id {
		return // its caller has gone
	}
	c.EachFile(func(r core.FileRecord) {
		if r.Length > 0 {
			b.all = append(b.all, r)
		}
	})
	b.files, b.begun = b.all, true
	s.parts = append(s.parts, BackupPart{ID: id, Header: newHeader(c, member, term), State: c.Backup()})
}

func newHeader(c *core.Core, member, term uint64) *backup.Header {
	st := c.Read(&dlmv1.Read{Op: &dlmv1.Read_GetStatus{GetStatus: &dlmv1.GetStatus{}}}).GetStatus()
	h := &backup.Header{
		ClusterID: c.ClusterID(), MemberID: member, Index: c.Index(), Term: term, Stamp: c.Now(), LastToken: c.LastToken(),
		Sessions: st.GetSessions(), Locks: st.GetLocks(), Files: st.GetFiles(),
	}
	c.EachFile(func(r core.FileRecord) { h.FileBytes += r.Length })
	return h
}

// next is what is to be read now.
func (b *runningBackup) next() *backupRead {
	r := &backupRead{id: b.id}
	for room := uint64(backupJobBytes); room > 0 && len(b.files) > 0 && len(r.pieces) < backupJobFiles; {
		f := b.files[0]
		bytes := min(room, f.Length-b.offset)
		r.pieces = append(r.pieces, backupPiece{f, b.offset, bytes})
		room -= bytes
		if b.offset += bytes; b.offset == f.Length {
			b.files, b.offset = b.files[1:], 0
		}
	}
	return r
}

// run reads, up to the first corruption.
func (r *backupRead) run(s *wal.Store) error {
	r.data = nil
	for _, p := range r.pieces {
		data, err := r.reader.Read(s, repair.Sums(p.record), p.offset, p.bytes)
		if err != nil || r.reader.Fault() != nil {
			return err
		}
		r.data = append(r.data, data...)
	}
	return nil
}

// done hands on the bytes that were read. Corruption that cannot be repaired ends the backup and
// nothing else.
func (r *backupRead) done(n *Node) {
	b := n.backups.running
	if b == nil || b.id != r.id {
		return
	}
	fault := r.reader.Fault()
	if fault == nil {
		b.reading = false
		n.backups.parts = append(n.backups.parts, BackupPart{ID: b.id, Data: r.data})
		return
	}
	corrupt := r.pieces[slices.IndexFunc(r.pieces, func(p backupPiece) bool { return p.record.ID == fault.File })]
	resume := func() {
		if n.backups.running == b { // the read of a later backup must not be replaced
			r.putBack(&n.files)
		}
	}
	if !n.files.repairs.Begin(&r.reader, corrupt.record, 0, resume) {
		n.backups.refuse(dlmv1.Reason_REASON_DAMAGED, r.reader.Detail())
	}
}

func (r *backupRead) putBack(f *fileSide) { f.backup = r }

// keep adds the files whose bytes a backup still needs to those that a snapshot must not let go.
func (s *backupSide) keep(live map[uint64]bool) {
	if s.running != nil {
		for _, f := range s.running.all {
			live[f.ID] = true
		}
	}
}
