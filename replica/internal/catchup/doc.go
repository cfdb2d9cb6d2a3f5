// Package catchup transfers a snapshot to a member that needs log entries which the leader has
// compacted. It also transfers the missing tail of each data file. Files only grow and their IDs are
// never reused, so a member's copy of a file is a prefix of the others', unless they were rolled back.
// Each file is therefore verified against the snapshot's checksum before Install (verify.go).
//
//	Download                                                     Source
//	Begin
//	Poll, Piece ...            the snapshot  -- pulls -->        Ask, Next, Reading.Run, Done
//	Decode, Load                             <-- pieces --
//	Poll, Piece, Writes ...    the files' tails
//	Install, Installed
//
// Neither side sends or writes anything itself. A pull is a request for ranges of many files, and a
// piece is its response. Several pulls are in flight at once (window.go), so the time depends on the
// bytes and not on the number of files or on the latency.
//
// The member takes part in Raft as usual meanwhile, and restarts from its data directory once the
// snapshot is installed. Until then the downloaded bytes are only staged (wal.Store.StageFile): a restart
// ignores them, and the member's own appends displace them. A download that does not fit on the disk is
// postponed, and then starts from the newest snapshot.
package catchup
