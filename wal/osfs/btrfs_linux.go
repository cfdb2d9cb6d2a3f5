package osfs

import (
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"
)

// The attributes of chattr, from linux/fs.h.
const (
	noCopyOnWrite = 0x00800000              // FS_NOCOW_FL
	compression   = 0x00000004 | 0x00000400 // FS_COMPR_FL and FS_NOCOMP_FL
)

// OverwriteInPlace turns off copy-on-write for the files that are created in a data directory from now
// on, if it is on btrfs. Otherwise overwriting the log would need free space. It cannot convert existing
// files, but wal.Open replaces the log's active segment and its preallocated files. [Hazard] reports a
// failure.
func OverwriteInPlace(dir string) {
	if st, err := statfs(dir); err != nil || !isBtrfs(&st) {
		return
	}
	_ = setNoCopyOnWrite(dir)
	_ = setNoCopyOnWrite(filepath.Join(dir, "files")) // if it is missing, it will inherit the attribute
}

func isBtrfs(st *syscall.Statfs_t) bool { return uint32(st.Type) == unix.BTRFS_SUPER_MAGIC }

func setNoCopyOnWrite(dir string) error {
	flags, err := attributes(dir)
	if err != nil || flags&noCopyOnWrite != 0 {
		return err
	}
	// btrfs refuses the attribute unless those for compression were removed before.
	flags &^= compression
	if err := setAttributes(dir, flags); err != nil {
		return err
	}
	return setAttributes(dir, flags|noCopyOnWrite)
}

// btrfsHazard returns "" if OverwriteInPlace has succeeded.
func btrfsHazard(dir string) (string, error) {
	flags, err := attributes(dir)
	if err != nil || flags&noCopyOnWrite != 0 {
		return "", err
	}
	return "it is on btrfs, and the server could not turn off copy-on-write, so a full disk would stop renewals; " +
		"make the server's user the owner of the directory, or run 'chattr +C' on it, and restart the server", nil
}

func attributes(name string) (uint32, error) {
	f, err := os.Open(name)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	return unix.IoctlGetUint32(int(f.Fd()), unix.FS_IOC_GETFLAGS)
}

func setAttributes(name string, flags uint32) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	return unix.IoctlSetPointerInt(int(f.Fd()), unix.FS_IOC_SETFLAGS, int(flags))
}
