// Package backup defines the backup file format. It writes backups, reads them, and restores them
// into a data directory.
//
//	Node.Backup... parts --> Encoder --> backup file --> Reader --> Restore --> new data directory
//
// # File format
//
// A backup holds the state at one log index: limits, counters, file records, and each file's
// contents up to its length at that index. It omits sessions, holds and queues (core.Backup).
// Integers are little-endian.
//
//	 0       8       12    16              32       40      48     56      64
//	+-------+-------+-----+---------------+--------+-------+------+-------+------------+
//	| magic |version| CRC | cluster id 16 | member | index | term | stamp | last token |
//	+-------+-------+-----+---------------+--------+-------+------+-------+------------+
//	 72      80           88            96         104     112           120           128
//	+-------+------------+-------------+----------+-------+-------------+-------------+
//	| files | file bytes | state bytes | sessions | locks | longest TTL | its session |
//	+-------+------------+-------------+----------+-------+-------------+-------------+
//
//	 0        4      8     12
//	+--------+------+-----+----------------+
//	| length | kind | CRC | payload        |   frames, up to the end of the file
//	+--------+------+-----+----------------+
//
//	kind 1   the next bytes of the state (a core snapshot)
//	kind 2   the next bytes of the files, concatenated in order of their IDs
//	kind 3   the end: SHA-256 of everything before this frame
//
// The header's CRC covers its 128 bytes, with the CRC field set to zero. A frame's CRC-32C covers
// its file offset (8 bytes), length, kind and payload, which locates any corruption. The SHA-256
// covers the whole file. Nothing follows the end frame, and a file without one is truncated.
//
// Releases before 0.13 write zeros in the header's last two fields, and ignore them.
//
// A later version must keep this header, the frames' layout and the end frame. Released programs rely
// on them to check and keep a backup that they cannot decode (VerifyChecksums).
//
// # Contract
//
//  1. The Reader returns only verified data. It returns io.EOF only after it has checked every
//     frame, every file against its checksum in the lock table, the counts, and the SHA-256.
//  2. The Reader's memory use is bounded by the state plus one frame, whatever lengths the input
//     claims.
//  3. A server cannot start on Restore's output until Restore has read the whole backup.
package backup
