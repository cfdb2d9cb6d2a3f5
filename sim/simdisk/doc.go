// Package simdisk is an in-memory disk that provides exactly the durability guarantees of package
// vfs, and no more.
//
//	WriteAt --> cache --Sync--> medium           one pair per file
//	Create/Remove/Rename --> names --SyncDir--> durable names   per directory
//
//	Crash     the process dies: the cache and the names survive, open handles do not
//	PowerCut  the machine dies: each unsynced change survives or is lost at random
//
// # Contract
//
//  1. A Disk is used by one goroutine. All randomness comes from the source passed to New, and only
//     PowerCut and partially failed writes use it. The same calls therefore produce the same disk.
//  2. A power cut keeps an arbitrary subset of a directory's pending changes. A file's length ends
//     up anywhere between its synced and its current length. Each unsynced sector has its old
//     contents, its new contents or garbage. Synced sectors are occasionally corrupted too, if they
//     share a 4,096-byte block with an unsynced one. A removed file stays removed if its space is in use.
//  3. A failed sync leaves its sectors readable and marks them clean. Later syncs skip them, and
//     the next power cut treats them as unsynced.
//  4. StopAfter counts only mutating operations (see Ops), because a crash before a read is
//     equivalent to a crash after the preceding mutation.
//  5. New directories are durable immediately, as vfs.FS.MkdirAll guarantees.
package simdisk
