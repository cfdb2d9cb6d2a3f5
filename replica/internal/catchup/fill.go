package catchup

import (
	"slices"
	"time"

	"dlm/core"
	"dlm/replica/internal/capacity"
	"dlm/wal"
)

// This file has the second phase of a download. Once the snapshot has arrived, the member finds the
// bytes that its data files lack, fetches and verifies them, and stages them: they are written to the
// files, but do not count until the snapshot is installed.

// The approximate limits of what Writes returns at once, so that other work gets its turn on the disk.
const (
	writeBytes = 4 << 20
	writeFiles = 1024
)

// The least and the most time for which a source is avoided after a Contradiction.
const (
	minAvoidance = 10 * time.Second
	maxAvoidance = 10 * time.Minute
)

// offer is a source, and whether its snapshot may lack a majority's confirmation.
type offer struct {
	source     uint64
	unverified bool
}

// Compare reports whether the decoded snapshot's files could result from appends to those in the
// member's own table. If not, it rejects the source and abandons the download.
func (d *Download) Compare(now time.Duration, own *core.Core) bool {
	var contradicted *core.FileRecord
	d.table.EachFile(func(r core.FileRecord) {
		if _, consistent := ownPart(own, r); !consistent && contradicted == nil {
			contradicted = new(r)
		}
	})
	if contradicted != nil {
		d.reject(now, contradicted.Name, d.otherHistory())
		d.abandon()
	}
	return contradicted == nil
}

// AllowRemoval decides whether the member may remove the data files that the snapshot no longer lists,
// before the download is verified. If no majority has confirmed the snapshot, it may come from a
// diverged history, in which the same IDs meant other files. Removal is then allowed only if the disk
// is full, or an earlier download did not fit.
func (d *Download) AllowRemoval(diskFull bool) bool {
	d.keptDeleted = !d.confirmed() && !diskFull && !d.lacksSpace
	return !d.keptDeleted
}

// Load determines which bytes of the data files are missing, and starts to fetch them. It first
// compares the snapshot with the member's lock table again, because that may have advanced. All appends
// applied to that table must have reached their files. room is what the disk has left.
func (d *Download) Load(now time.Duration, own *core.Core, room capacity.Amount) {
	if !d.Compare(now, own) {
		return
	}
	d.transfers = map[uint64]*transfer{}
	bytes, newFiles := 0, 0
	d.table.EachFile(func(r core.FileRecord) {
		part, _ := ownPart(own, r)
		if part.length == r.Length {
			return
		}
		t := newTransfer(r, part, d.have[r.ID])
		d.transfers[r.ID], d.added = t, append(d.added, Added{r.ID, part.length, r.Length})
		if t.complete() {
			return
		}
		d.missing = append(d.missing, t.rest())
		bytes += int(t.rest().bytes)
		if t.got.length == 0 {
			newFiles++
		}
	})
	if room.Minus(capacity.InFiles(bytes, newFiles)).Lacks(true) == capacity.None {
		d.lacksSpace = false
	}
	d.totalBytes += uint64(bytes)
	d.phase, d.table = filling, nil
}

// otherHistory returns whose fault it is when the snapshot cannot follow from the member's own table.
// Unless a majority has confirmed the snapshot, it may be the source's table that is wrong.
func (d *Download) otherHistory() Cause {
	if !d.confirmed() {
		return Undecided
	}
	return OwnHistory
}

// confirmed reports whether a majority has confirmed the snapshot.
func (d *Download) confirmed() bool {
	soleVoter := slices.Equal(d.snap.Voters, []uint64{d.source}) && len(d.snap.ConfState().GetVotersOutgoing()) == 0
	return !d.unverified || soleVoter
}

// reject records a contradiction. The source is then avoided for ten times as long as the download has
// wasted.
func (d *Download) reject(now time.Duration, file string, cause Cause) {
	d.contradiction = &Contradiction{Source: d.source, File: file, Cause: cause}
	wasted := now - d.beganAt
	if cause == Unfinished {
		wasted = now - d.firstPassAt // the source may be correct
	}
	if d.avoidUntil == nil {
		d.avoidUntil = map[offer]time.Duration{}
	}
	d.avoidUntil[offer{d.source, d.unverified}] = now + min(max(minAvoidance, 10*wasted), maxAvoidance)
}

// rejectUnfinished is called when the source has sent too few bytes. It rejects the source if a file is
// being fetched again in full after a checksum mismatch (the second pass; see transfer). Otherwise the
// next attempt would fetch the same bytes from the same source.
func (d *Download) rejectUnfinished(now time.Duration) {
	for _, a := range d.added {
		if t := d.transfers[a.File]; t.secondPass && !t.complete() {
			d.reject(now, t.want.Name, Unfinished)
			return
		}
	}
}

// TakeContradiction returns, once, why Compare, Load or Writes has given up the source. It is usually nil.
func (d *Download) TakeContradiction() (c *Contradiction) {
	c, d.contradiction = d.contradiction, nil
	return c
}

// Writes verifies and returns the file bytes that have arrived in order, unless earlier ones are being
// written. The caller stages them and then calls Written.
func (d *Download) Writes(now time.Duration) (writes []Write) {
	if d.phase != filling || d.writing {
		return nil
	}
	usable := true // false once the source is rejected
	for bytes := uint64(0); usable && bytes < writeBytes && len(writes) < writeFiles && d.nextHasArrived(); {
		p := d.pulls[0]
		d.pulls, bytes = slices.Delete(d.pulls, 0, 1), bytes+p.bytes
		chunks := append([][]byte{p.piece.GetData()}, p.piece.GetMore()...)
		for i := 0; usable && i < len(p.spans); i++ {
			s, data := p.spans[i], []byte(nil)
			if i < len(chunks) {
				data = chunks[i]
			}
			writes, usable = d.take(now, writes, d.transfers[s.file], data)
			if usable && uint64(len(data)) != s.bytes {
				d.rejectUnfinished(now)
				usable = false
			}
		}
	}
	d.writing = len(writes) > 0
	if !usable {
		d.refuse()
	}
	return writes
}

// take adds a file's next bytes to the writes, and judges the file once it is complete. It returns
// false if it has rejected the source.
func (d *Download) take(now time.Duration, writes []Write, t *transfer, data []byte) (_ []Write, ok bool) {
	if !t.secondPass {
		d.firstPassAt = now
	}
	w := t.take(data)
	switch {
	case !t.complete(), t.matches() && !t.differs:
		if len(w.Data) > 0 {
			writes = join(writes, w)
		}
		return writes, true
	case !t.secondPass && !t.fromStart:
		t.got, t.secondPass = prefix{}, true
		d.missing = append(d.missing, t.rest())
		d.totalBytes += t.want.Length
		return append(writes, t.discard()), true
	case t.matches():
		d.reject(now, t.want.Name, d.otherHistory())
	default:
		d.reject(now, t.want.Name, BadSource)
	}
	return append(writes, t.discard()), false
}

// nextHasArrived reports whether the oldest pull has been answered.
func (d *Download) nextHasArrived() bool { return len(d.pulls) > 0 && d.pulls[0].piece != nil }

// Written reports that the writes which Writes returned are staged. If only the first few are, the
// caller passes those, and then calls Postpone or Overtaken.
func (d *Download) Written(writes []Write) {
	for _, w := range writes {
		d.have[w.File] = w.after
	}
	d.writing = false
	if d.refused {
		d.abandon()
	}
}

// Overtaken abandons the download, because the member's own log has changed one of its files.
func (d *Download) Overtaken(file uint64) {
	delete(d.have, file)
	d.abandon()
}

// Added is the range of a file that downloads have staged.
type Added struct{ File, Base, Length uint64 }

// Install returns the snapshot once all of its files are verified and written, and otherwise nil. The
// caller checks that the added bytes are still staged, makes the files durable, then the snapshot, and
// calls Installed.
func (d *Download) Install() (*wal.Snapshot, []Added) {
	if d.phase != filling || d.writing || len(d.pulls)+len(d.missing) > 0 {
		return nil, nil
	}
	d.writing = true
	return new(d.snap), d.added
}

// Installed reports that the snapshot is durable.
func (d *Download) Installed() { d.phase = installed }
