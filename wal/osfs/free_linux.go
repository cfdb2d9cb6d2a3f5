package osfs

import (
	"fmt"
	"math"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// statfs returns the statistics of dir's file system.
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

// freeOf returns the bytes available to users other than root. A file system that reports no blocks
// (tmpfs with size=0, some network and FUSE file systems) counts as unlimited.
func freeOf(st *syscall.Statfs_t) uint64 {
	if st.Blocks == 0 {
		return math.MaxInt64
	}
	return st.Bavail * uint64(st.Frsize)
}

func (osFS) FreeInodes(dir string) (uint64, error) {
	st, err := statfs(dir)
	return freeInodesOf(&st), err
}

// freeInodesOf counts a file system that reports no inodes (btrfs, tmpfs with nr_inodes=0) as
// unlimited.
func freeInodesOf(st *syscall.Statfs_t) uint64 {
	if st.Files == 0 {
		return math.MaxInt64
	}
	return min(st.Ffree, math.MaxInt64)
}

// Hazard returns the reason why dir's file system is unsafe for a data directory, or "" if none is
// known.
func Hazard(dir string) (string, error) {
	st, err := statfs(dir)
	if isBtrfs(&st) {
		return btrfsHazard(dir)
	}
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
	return fmt.Sprintf("it is on %s, which can silently lose the directory lock, "+
		"so two servers could grant the same locks; "+
		"use a local disk, or a network block device attached to one machine", kind)
}
