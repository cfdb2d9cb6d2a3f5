package wholefile

import (
	"os"

	"golang.org/x/sys/unix"
)

// renameNew renames a file atomically, and fails if the target exists. SMB and FAT can do that; NFS and
// most of FUSE cannot.
func renameNew(from, to string) error {
	return os.NewSyscallError("renameat2", unix.Renameat2(unix.AT_FDCWD, from, unix.AT_FDCWD, to, unix.RENAME_NOREPLACE))
}
