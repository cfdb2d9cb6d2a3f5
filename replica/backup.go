package replica

import (
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/replica/backup"
	"dlm/replica/internal/filequeue"
	"dlm/replica/internal/repair"
	"dlm/wal"
)

// backupState tracks the running backup. A backup is a copy of the lock table at one log index, and
// of every data file up to its length at that index. The table is copied at once, which is quick
// because sessions are left out. The data files follow in pieces, each when the caller asks for it.
//
//	StartBackup --> read index --> header and state
//	NextBackup  --> pieces of files (repeated)
//	NextBackup  --> Done
//
// A file may grow meanwhile, which does not change the part that is copied. It may also be deleted,
// but its bytes stay on disk until the backup has ended (backupState.keep).
type backupState struct {
	running *runningBackup
	parts   []BackupPart // for the next Flush
}

type runningBackup struct {
	id      uint64
	all     []core.FileRecord // the files in the backup that are not empty
	files   []core.FileRecord // those that remain to be read
	offset  uint64            // where to continue in files[0]
	begun   bool              // the lock table has been copied
	reading bool              // a backupRead is queued or running
}

// BackupPart is the result of one call of StartBackup or NextBackup. A part with Done, or with a
// Reason other than OK, ends the backup.
type BackupPart struct {
	ID     uint64
	Header *backup.Header // Header and State are set only in the first part
	State  []byte
	Data   []byte // the next bytes of the files
	Done   bool   // the backup is complete
	Reason dlmv1.Reason
	Detail string
	File   uint64 // with REASON_DAMAGED, the ID of the corrupt file
}

// These limit one backupRead. It is large enough to use the disk well, and small enough not to
// delay other file jobs for long.
const (
	backupJobBytes = 256 << 10
	backupJobFiles = 32
)

// backupRead is the file job that reads the next pieces of a backup's files.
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

// StartBackup begins a backup, under an ID that the caller chooses. Only one backup runs at a time.
func (n *Node) StartBackup(now time.Duration, id uint64) {
	n.observeClock(now)
	reason, detail := n.closedReason()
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

// NextBackup requests the next part. The caller must have received the previous one.
func (n *Node) NextBackup(now time.Duration, id uint64) {
	n.observeClock(now)
	b := n.backups.running
	if b == nil || b.id != id || !b.begun || b.reading {
		return
	}
	switch {
	case n.stopped:
		n.backups.refuse(dlmv1.Reason_REASON_UNAVAILABLE, "the server is stopping")
	case n.files.Full():
		n.backups.refuse(dlmv1.Reason_REASON_DISK_FULL, filequeue.FullDetail)
	case len(b.files) == 0:
		n.backups.running = nil
		n.backups.parts = append(n.backups.parts, BackupPart{ID: id, Done: true})
	default:
		b.reading = true
		n.files.Add(b.next())
	}
}

// EndBackup abandons a backup whose client has disconnected.
func (n *Node) EndBackup(id uint64) {
	if b := n.backups.running; b != nil && b.id == id {
		n.backups.running = nil
	}
}

// refuse ends the running backup, if there is one, with an error.
func (s *backupState) refuse(reason dlmv1.Reason, detail string) {
	s.fail(BackupPart{Reason: reason, Detail: detail})
}

// fail ends the running backup, if there is one, with this part.
func (s *backupState) fail(last BackupPart) {
	if b := s.running; b != nil {
		s.running, last.ID = nil, b.id
		s.parts = append(s.parts, last)
	}
}

// begin copies the lock table. It is called at the point at which a linearizable read would be
// served.
func (s *backupState) begin(id uint64, c *core.Core, member, term uint64) {
	b := s.running
	if b == nil || b.id != id {
		return // the backup was abandoned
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
		ClusterID: c.ClusterID(), MemberID: member,
		Index: c.Index(), Term: term, Stamp: c.Now(), LastToken: c.LastToken(),
		Sessions: st.GetSessions(), Locks: st.GetLocks(), Files: st.GetFiles(),
	}
	_, h.FileBytes = c.FileTotals()
	for l := range c.Leases() {
		if ttl := uint64(l.TTL); ttl > h.LongestTTL {
			h.LongestTTL, h.LongestSession = ttl, l.Session
		}
	}
	return h
}

// next returns the job that reads the next pieces, and advances past them.
func (b *runningBackup) next() *backupRead {
	r := &backupRead{id: b.id}
	for left := uint64(backupJobBytes); left > 0 && len(b.files) > 0 && len(r.pieces) < backupJobFiles; {
		f := b.files[0]
		bytes := min(left, f.Length-b.offset)
		r.pieces = append(r.pieces, backupPiece{f, b.offset, bytes})
		left -= bytes
		b.offset += bytes
		if b.offset == f.Length {
			b.files, b.offset = b.files[1:], 0
		}
	}
	return r
}

var _ filequeue.BackupJob = (*backupRead)(nil)

func (r *backupRead) Files() (ids []uint64) {
	for _, p := range r.pieces {
		ids = append(ids, p.record.ID)
	}
	return ids
}

// Run reads the pieces. It stops at the first corrupt one.
func (r *backupRead) Run(s *wal.Store) error {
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

// done passes the bytes to the caller, or starts a repair. Corruption that cannot be repaired ends
// the backup, but not the node.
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
			n.files.Add(r)
		}
	}
	if !n.files.Repair(&r.reader, corrupt.record, 0, resume) {
		n.backups.fail(BackupPart{Reason: dlmv1.Reason_REASON_DAMAGED, Detail: r.reader.Detail(), File: fault.File})
	}
}

// keep adds the running backup's files to those that a snapshot must not delete.
func (s *backupState) keep(live map[uint64]bool) {
	if s.running != nil {
		for _, f := range s.running.all {
			live[f.ID] = true
		}
	}
}
