package listener

import "math"

// FilesLimit returns how many handles Windows allows a process.
func FilesLimit() uint64 { return 1 << 24 }

// FileSizeLimit is unlimited on Windows.
func FileSizeLimit() uint64 { return math.MaxUint64 }

// peekEnded does not know, because a peek would block. The handshake finds out a little later.
func peekEnded(uintptr) bool { return false }
