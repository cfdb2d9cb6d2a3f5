package osfs

import (
	"fmt"
	"math"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// statfs asks the system about the file system of dir.
func statfs(dir string) (st syscall.Statfs_t, err error) {
	for {
		err = syscall.Statfs(dir, &st)
		if err == syscall.EINTR {
			continue
		}
		if err != nil {
			err = &os.PathError{Op: "statfs", Path: dir, Err: err}
		}
		return st, err
	}
}

func (osFS) Free(dir string) (uint64, error) {
	st, err := statfs(dir)
	return freeOf(&st), err
}

// freeOf is what is left for users other than root. A file system that has no blocks at all has no size to tell of (tmpfs with size=0,
// some of the network and of FUSE): there is as much room as its next write finds.
func freeOf(st *syscall.Statfs_t) uint64 {
	if st.Blocks == 0 {
		return math.MaxInt64
	}
	return st.Bavail * uint64(st.Frsize)
}

// Hazard says what speaks against keeping a data directory on the file system of dir, "" if nothing is known.
func Hazard(dir string) (string, error) {
	st, err := statfs(dir)
	return hazardOf(&st), err
}

func hazardOf(st *syscall.Statfs_t) string {
	const smb2 = 0xfe534d42
	kind := ""
	switch uint32(st.Type) {
	case unix.TMPFS_MAGIC, unix.RAMFS_MAGIC:
		return "it is on an in-memory file system, so a reboot loses all data"
	case unix.NFS_SUPER_MAGIC:
		kind = "NFS"
	case unix.SMB_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC, smb2:
		kind = "SMB"
	case unix.AFS_SUPER_MAGIC:
		kind = "AFS"
	case unix.CEPH_SUPER_MAGIC:
		kind = "CephFS"
	case unix.V9FS_MAGIC:
		kind = "9p"
	case unix.FUSE_SUPER_MAGIC:
		kind = "FUSE"
	default:
		return ""
	}
	return fmt.Sprintf("it is on %s, which can silently lose the directory lock, so two servers could grant the same locks; use a local disk, or a network block device attached to one machine", kind)
}
