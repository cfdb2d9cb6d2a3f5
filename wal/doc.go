// Package wal stores a replica's durable state: the Raft log, the latest snapshot, and the contents
// of data files.
//
//	 log goroutine                file goroutine
//	Append, Cut, Seal       BeginSnapshot, WriteSnapshot,  WriteFile,      PrepareSegment,
//	      |                 FinishSnapshot, Discard        SyncFiles       Recycle
//	      |                         |                         |                 |
//	      v                         v                         v                 v
//	segment-1 segment-2 ...    snapshot-<index>          files/<id>,        next.tmp
//	[header|frame|frame|000]   [state at index]          files/<id>.crc     [000]
//	      ^                                                                     |
//	      +--------------------- becomes the next segment ----------------------+
//
// # Contract
//
//  1. One process owns the directory (osfs.Lock). One goroutine calls Append, Cut and Seal. One
//     goroutine, which may be the same, makes all other calls on the Store. Close comes last.
//  2. When Append returns nil, the whole batch is durable. If Append fails or the process dies
//     first, Open finds either the whole batch or none of it. It never finds a later batch without
//     this one.
//  3. Any error from a call that writes, except ErrFull, breaks the store: every later call returns
//     ErrBroken, and the process must stop. Only Open can determine what the disk holds. Errors
//     from ReadFile do not break the store, nor does ErrUnverified. ErrFull means that the call did
//     nothing, for lack of disk space.
//  4. Everything that Open returns is durable. Raft must not have seen anything else.
//  5. If a snapshot's state depends on data files, call SyncFiles before FinishSnapshot. Call Cut
//     after FinishSnapshot. The same applies to SaveSnapshot, which ends with FinishSnapshot.
//  6. After Open, call RecoverFile for each file in the snapshot's state before any other use of
//     that file. Replaying the log then rewrites the rest. A file that is not recovered this way
//     starts empty.
//  7. Missing, altered or unreadable data is reported as a *DamageError with the file, the offset
//     and advice. Corrupt data is never returned.
//  8. Call PrepareSegment repeatedly until it reports that it is done, both at startup and whenever
//     Room reports that no segment is ready. Otherwise Append creates the segment, and its caller
//     may wait while the segment is filled with zeros.
//
// Each data file has a sidecar (files/ID.crc). It holds a checksum for every 4 KiB block, and two
// slots with spare copies of the sectors that a power failure may corrupt.
//
// To follow a batch, read segment.go. For startup, read recover.go, scan.go and recover_copy.go. For
// data files, read files.go, sidecar.go, filerecovery.go, repair.go and removal.go. The layouts are
// in format.go and sidecar.go.
// fence.go marks a directory that must not serve, and setaside.go moves a store into a subdirectory.
//
// # The log
//
// A segment is a preallocated file with a header in its first sector. The header holds the owner's
// identity, the segment's number and salt, and Raft's hard state at the start of the segment. Each
// batch is one frame. A frame starts on a sector boundary (vfs.SectorSize, the unit that a power
// failure may corrupt), so writing it never touches a sector that is already durable. Its CRC
// covers the segment, offset and length, so a frame is valid only in its own place. A segment gets
// its final name only after its header and the rest are durable, so an invalid header always means
// corruption, never a crash. Segment numbers are not reused.
//
// The file goroutine preallocates the next segment under a temporary name, syncing each part. When
// the log needs a segment, it takes that file, writes the header and renames it. Only then is the
// temporary name free for the next one. A batch therefore needs no new disk space until both the
// active and the preallocated segment are full.
//
// While space is ample and entries are small, segments are short (Options.ShortBytes), so that Open
// has little to read and copy. Reserve files then hold the rest of the space of two full-size
// segments. They become the next segments when the disk fills (short.go).
//
// A new segment is filled with zeros. In steady work with small entries, the log instead reuses the
// short segments that it has dropped. Their old frames are stale: they are invalid under the new salt,
// and recovery treats them like zeros (reuse.go).
//
// Frames are stored in the order in which their batches were appended. After a leader change,
// entries replace earlier entries with the same index, so a reader must add them one by one, as
// Append did. A committed entry is never replaced: Append refuses to do so, and Open treats it as
// corruption.
//
// # Recovery (Open)
//
// A crash during Append can leave a torn write: a frame of which only some bytes reached the disk.
// Recovery may drop that frame, because Append never acknowledged it. It must not drop a frame that
// was synced and corrupted later. Both are invalid frames, so recovery tells them apart by what
// follows. Append syncs each batch before it writes the next, so only the last batch can be torn:
//
//	[header|valid|valid|000000000000000000]   clean end
//	[header|valid|valid|INVALID|0000000000]   torn write: the log ends after the second frame
//	[header|valid|valid|INVALID|valid|0000]   corruption: Open returns a *DamageError
//
// In a reused segment, stale frames take the place of those zeros.
//
// Open takes these steps:
//
//  1. It reads the newest snapshot, then the segment headers from the last one backwards until a
//     segment is missing. The lowest must begin at or before the snapshot (findChain).
//  2. It replays the frames in order (readChain, scan). In every segment but the last, all frames
//     must be valid up to the end recorded in the next segment's header. In the last segment, the
//     first invalid frame ends the log, unless a valid frame starts in any later sector (nextFrame).
//  3. It copies the last segment's valid frames to a new, zero-filled segment, packing many small
//     batches into each frame (copyLastSegment). A torn write is not copied, so it never has to be
//     erased in place. Open makes the copy even if nothing is torn: after a failed sync, frames may
//     exist only in the page cache. If the copy does not fit, Open copies only the last frame, and
//     closes the old segment before it (copyLastFrame).
//  4. It removes the old segment once the copy's name is durable (removeLeftovers). The copy records
//     which segment numbers it replaces, so the old segment is ignored if a crash leaves both.
//
// Inspect and InspectFile use the same checks as Open and RecoverFile (see scan.go, and examine in
// filerecovery.go).
//
// There is one exception to the detection of corruption: if the very last batch is synced and later
// corrupted, it looks like a torn write. Any later frame removes that ambiguity: another batch, an
// empty batch that is written only for this purpose (a sync marker), or the frame with which Seal
// records a graceful shutdown. Recovery writes such a frame after its copy. Only the last frame's
// header and payload are unprotected. Changes to end markers, seals and padding are harmless, and Open
// rejects every other change.
//
// A vote cannot wait for a later frame, because a member that forgot its vote could vote for
// another candidate in the same term. Adding a marker to the same write would not help: a power
// failure may keep the marker and tear the batch, which is not corruption. Such a batch
// (Batch.Twice) is therefore written as two frames with the same payload. If one is invalid,
// whether torn or corrupted later, the other counts. If both are invalid, they are treated like a
// single invalid frame. This needs no second sync. A membership change is written in the same way.
//
// # Format versions
//
// Segments and sidecars are written in version 2. Version 1 aligned frames, slots and headers to
// 512 bytes, so a write could corrupt durable data in the same sector. Version 1 files are read but
// never written. Open copies the last segment, as it always does, and the others are removed once a
// snapshot covers them. A data file gets a new sidecar before the first write to it, or before its
// last sector is repaired. Snapshots are also written in version 2, and read in both versions.
//
// # A full disk
//
// Space can run out when a file is created or grows. Writing a batch to an existing segment does
// neither, so it needs space only on a copy-on-write file system. The following calls return ErrFull
// and leave existing data intact:
//   - Append and Seal, when a copy-on-write file system refuses the write. The next frame overwrites
//     the partial one.
//   - Append and Seal, when they need a new segment and none is preallocated. The active segment is
//     untouched, and the unfinished file is removed.
//   - PrepareSegment and the calls that write a snapshot. The unfinished file is removed. The
//     previous snapshot and the log after it remain.
//   - WriteFile. Some bytes may have been written past the file's length. They are ignored, and a
//     retry writes the same bytes again.
//   - SyncFiles, when a slot has grown. The slot being written is invalid, and the other is intact.
//
// An error from Sync is never treated as lack of space, whatever its code. After such an error the
// disk's contents are unknown.
//
// Open removes temporary files before it copies the last segment, so the preallocated segment
// provides the space for recovery. If that segment was used up, Open makes a copy just large enough
// for the frames, or for the last one. Data files and new segments leave enough space for that copy:
// the headroom (headroom.go). So Open fails with ErrFull only if another program has filled the disk,
// or if the last batch was larger than a quarter of a segment.
//
// On a disk that lacks this headroom, new segments are shorter, down to a quarter of their size. So
// the log goes on in the space of the segments that it drops. Data files may use the headroom while a
// segment is preallocated, which is then shortened before its first use.
//
// # Crash points
//
// Each operation is listed with what a crash at each point leaves behind.
//
// Create makes the first segment. It then writes the snapshot under a temporary name, syncs it and
// renames it.
//   - Before the rename is durable: Exists may report false, and Create starts over. If only the
//     process died, Exists may report true, and Open makes the rename durable.
//   - Afterwards: the store exists.
//
// A restore (Restoration) puts a marker in the directory, writes the data files, creates the first
// segment and the snapshot, and removes the marker. Each step is durable before the next begins.
//   - Before the marker is durable: the directory holds at most the marker.
//   - While the marker exists: Open and Create refuse the directory.
//   - During its removal: the marker may reappear beside a complete store, but the restore has not
//     reported success.
//
// Append writes one frame, or two for Batch.Twice, and syncs.
//   - Before or during the write: the frame is invalid or missing, and recovery drops it.
//   - Between the write and the sync: the frame is valid, invalid or missing. If it is valid, Open
//     makes it durable and returns it. That is allowed, although the batch was not acknowledged.
//   - If the sync fails: the frame may look valid until the power fails. Open copies it elsewhere
//     before Raft can rely on it.
//
// PrepareSegment allocates files and writes zeros under temporary names, and syncs each part.
//   - At any point: Open removes the files. Nothing refers to them.
//
// Starting the next segment writes zeros (unless preallocated or reused) and the header under a temporary
// name, syncs, renames and syncs the directory. It then writes an end marker to the old segment and
// syncs that.
//   - Before the rename is durable: the old segment is the last, and the temporary file is removed.
//   - Before the end marker, or if it is torn: the new header records where the old segment's
//     frames end, and anything after that point is ignored.
//   - Afterwards: if the new segment goes missing, the marker reveals it.
//
// Cut renames segments to temporary names, lowest first, and syncs the directory. Discard truncates
// those files step by step and removes them.
//   - During Cut: any of the segments may reappear, intact. Segments below a gap are removed if the
//     snapshot covers them, which the caller has ensured.
//   - During Discard: Open removes the rest.
//   - After Recycle: Open removes the files that were kept. Their temporary names are durable before
//     a new header is written, so a torn header never has a segment's name.
//
// A snapshot is written in parts under a temporary name, with periodic syncs and the header last.
// FinishSnapshot syncs, renames and syncs the directory. It then removes the previous snapshot in
// the same way as Cut and Discard remove segments.
//   - Before the rename: Open removes the unfinished file.
//   - Before the rename is durable: either snapshot may be the newest. The segments and data files
//     still support both.
//   - Afterwards: Open removes what is left of the older snapshot.
//
// Open changes nothing until it has read and verified everything. It then removes temporary files.
// They are always ignored, so it does not matter which of those removals survive. It removes
// nothing else until every name that it saw is durable, nor the old segment until the copy's name
// is: a removal must not survive a crash that undoes the rename which allowed it.
//   - During the copy: the copy has a temporary name, and the old segment is intact.
//   - After the copy's name is durable: the copy replaces the old segment, which is never read
//     again. It does not matter what a power failure does to the old segment's unsynced pages.
//   - During the removals: the next Open repeats them.
//
// RemoveDeleted makes its marker durable, and then removes the files.
//   - Before the marker is durable: all files are intact, because one of them becomes the marker.
//   - Afterwards: RecoverFile accepts that files are missing. The next call removes the rest.
//
// WriteFile overwrites a sector whose first part may already be durable.
//   - If a power failure corrupts that sector, or the sector with the last CRCs: the sidecar's
//     slots hold both, as of the last SyncFiles (see sidecar.go).
//   - Otherwise: everything past the lengths in the snapshot is written again.
//
// StageFile writes in the same way. To discard staged bytes, the store cuts off whole sectors and
// syncs, and then treats the file as after Open.
//   - At any point: no snapshot lists the staged bytes, so they are ignored and written again.
//
// SyncFiles writes the two slots alternately, one per call, and syncs.
//   - During the write: the other slot is intact, and no data in place is older than that slot.
//
// The first write to a file after Open replaces its sidecar: it writes a new one under a temporary
// name, syncs, renames and syncs the directory.
//   - Before that is durable: neither the file nor the old sidecar has been overwritten, except
//     that a corrupt sector may have been repaired from a slot. A checksum that matches its block
//     is kept, because a slot may hold a copy of corrupt data.
//
// RepairFile overwrites corrupt blocks in place and syncs. For corrupt checksums it then replaces
// the sidecar, in the same way.
//   - Before that is durable: the blocks are repaired or still corrupt, and no other has changed.
//
// # Assumptions
//
// The store relies on the guarantees of package vfs. It also assumes that a failed directory sync
// leaves its changes pending, and that durable sectors change only through corruption.
package wal
