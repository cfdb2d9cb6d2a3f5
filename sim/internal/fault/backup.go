package fault

import (
	"bytes"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/netsim"
	"dlm/replica"
	"dlm/replica/backup"
	"dlm/sim/internal/observe"
	"dlm/sim/simdisk"
	"dlm/wal"
)

// backups are those that the operator takes of one running server. Each is compared with the log when
// it is complete. At the end of the run, some are restored onto new disks.
type backups struct {
	server   *server
	rng      *netsim.RNG
	lastID   uint64
	running  *runningBackup
	complete [][]byte
}

type runningBackup struct {
	id, incarnation uint64
	encoder         backup.Encoder
	file            []byte
}

func (b *backups) begin() {
	if !b.server.Up() || b.current() != nil {
		return
	}
	b.lastID++
	b.running = &runningBackup{id: b.lastID, incarnation: b.server.Incarnation()}
	b.requestPart(b.running)
}

// current returns the backup in progress, or nil. A backup ends with its server's process.
func (b *backups) current() *runningBackup {
	if b.running != nil && b.running.incarnation != b.server.Incarnation() {
		b.server.in.Count("backup cut off by the end of the server")
		b.running = nil
	}
	return b.running
}

func (b *backups) requestPart(r *runningBackup) {
	b.server.Deliver(func(now time.Duration) {
		switch {
		case b.current() != r:
		case len(r.file) == 0:
			b.server.Replica.StartBackup(now, r.id)
		default:
			b.server.Replica.NextBackup(now, r.id)
		}
	})
}

func (s *server) BackupPart(part *replica.BackupPart) {
	b := &s.backups
	r := b.current()
	switch {
	case r == nil || r.id != part.ID:
		return
	case part.Reason != dlmv1.Reason_REASON_OK:
		b.running = nil
		b.refused(part)
		return
	case part.Done:
		b.running = nil
		b.verify(append(r.file, r.encoder.End()...))
		return
	case part.Header != nil:
		r.file = append(r.file, r.encoder.Begin(*part.Header, part.State)...)
	default:
		r.file = append(r.file, r.encoder.Files(part.Data)...)
	}
	s.After(b.rng.Tail(time.Millisecond, 2*time.Second), func() { b.requestPart(r) })
}

func (b *backups) refused(part *replica.BackupPart) {
	in := b.server.in
	in.Count("backup refused: " + part.Reason.String())
	switch part.Reason {
	case dlmv1.Reason_REASON_DAMAGED:
		in.readRefused(part.File, part.Detail)
	case dlmv1.Reason_REASON_NOT_LEADER, dlmv1.Reason_REASON_UNAVAILABLE, dlmv1.Reason_REASON_DISK_FULL:
	default:
		in.Fail("G5", "a backup is refused with %v: %s", part.Reason, part.Detail)
	}
}

func (b *backups) verify(file []byte) {
	in := b.server.in
	in.Checked("G5 backup")
	in.Count("backup made")
	r, contents, err := readBackup(file)
	if err != nil {
		in.Fail("G5", "a backup that was just made is refused: %v", err)
		return
	}
	in.HashEvent("backup", r.Header.Index, r.Header.Files, r.Header.FileBytes)
	if in.checks.CheckCopy("a backup", r.Header.Index, r.Files, contents) {
		b.complete = append(b.complete, file)
	}
}

func readBackup(file []byte) (*backup.Reader, map[string][]byte, error) {
	r, err := backup.NewReader(bytes.NewReader(file))
	if err != nil {
		return nil, nil, err
	}
	contents := map[string][]byte{}
	for {
		piece, err := r.Next()
		if err != nil {
			return r, contents, r.Verify()
		}
		contents[piece.File.Name] = append(contents[piece.File.Name], piece.Data...)
	}
}

// RestoreBackups restores each server's oldest and newest backup: with an interruption, and in full.
func (in *Injector) RestoreBackups() {
	for _, s := range in.servers {
		b := &s.backups
		for i, file := range b.complete {
			if i == 0 || i == len(b.complete)-1 {
				b.restoreInterrupted(file)
				b.restoreFully(file)
			}
		}
	}
}

// restore writes a new disk, whose power is cut after that many operations or at the end. -1 is no limit.
func (b *backups) restore(file []byte, operations int) (*simdisk.Disk, *backup.Reader, error) {
	d := simdisk.New(b.rng)
	r, err := backup.NewReader(bytes.NewReader(file))
	if err != nil {
		return d, r, err
	}
	identity := core.Rebirth{ClusterID: [16]byte{'n', 'e', 'w'}, WallMillis: uint64(b.server.in.Now().Milliseconds())}
	d.StopAfter(operations)
	_, err = backup.Restore(d.FS(), observe.DataDir, r, backup.Target{Rebirth: identity, MemberID: observe.FirstMember})
	d.PowerCut()
	return d, r, err
}

// restoreInterrupted requires that an unfinished restore is refused, complete, or leaves nothing.
func (b *backups) restoreInterrupted(file []byte) {
	d, r, err := b.restore(file, b.rng.IntN(30))
	if err == nil {
		return
	}
	in := b.server.in
	in.Checked("G5 unfinished restore")
	exists, refusal := wal.Exists(d.FS(), observe.DataDir)
	left := append(d.Names(observe.DataDir), d.Names(observe.FilesDir)...)
	switch {
	case refusal != nil:
	case exists:
		in.serveRestored(d, r)
	case len(left) > 0:
		in.Fail("G5", "a server would take what an interrupted restore has left for an empty directory: %v", left)
	}
}

func (b *backups) restoreFully(file []byte) {
	d, r, err := b.restore(file, -1)
	if err != nil {
		b.server.in.Fail("G5", "a backup cannot be restored: %v", err)
		return
	}
	b.server.in.serveRestored(d, r)
}

func (in *Injector) serveRestored(d *simdisk.Disk, r *backup.Reader) {
	table, store, ok := in.StartRestored(d)
	if !ok {
		return
	}
	if wrong := in.checks.Log.RestoredPoolsError(table.Pools(), r.Header.Index); wrong != "" {
		in.Fail("G5", "a restore has changed pools: it has %s", wrong)
	}
	in.checks.CheckRestored(table)
	contents := map[string][]byte{}
	for _, f := range r.Files {
		data, err := readThroughStore(store, f)
		if err != nil {
			in.Fail("G5", "file %q of a restored directory: %v", f.Name, err)
			return
		}
		contents[f.Name] = data
	}
	in.checks.CheckCopy("a restore", r.Header.Index, r.Files, contents)
}
