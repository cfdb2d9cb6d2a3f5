package osfs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"dlm/wal/vfs"
)

// LostAndFound is in the root of a new ext4 file system: a data directory may be a mount point.
const LostAndFound = "lost+found"

// SiteName is the file in which a server records its site (the location that it runs in), even before
// it has any data.
const SiteName = "SITE"

// Owner is the user for whom an offline command creates files. An operator is often root, and the
// server is not. Each file gets its owner as it is created, so a command that fails or is killed
// later leaves nothing that the server cannot open. The zero value is this process's user.
type Owner struct{ uid, gid int }

// OwnerOf returns the user who runs the server on dir. That is the owner of its contents, because
// the directory itself may be a root-owned volume that a group can write to. If the directory is empty
// or missing and this process is root, the result is the owner of the nearest directory that exists,
// unless everybody may write there.
func OwnerOf(dir string) Owner {
	entries, _ := os.ReadDir(dir) // the next use of dir reports the error
	empty := true
	for _, e := range entries {
		info, err := e.Info()
		if err != nil || e.Name() == LockName || e.Name() == LostAndFound {
			continue
		}
		empty = false
		if ownerOf(info) > 0 {
			return otherOwner(info)
		}
	}
	dir, err := filepath.Abs(dir)
	if !empty || err != nil || os.Geteuid() != 0 {
		return Owner{}
	}
	info, err := os.Stat(dir)
	for errors.Is(err, fs.ErrNotExist) && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
		info, err = os.Stat(dir)
	}
	if err != nil || info.Mode().Perm()&0o002 != 0 {
		return Owner{}
	}
	return otherOwner(info)
}

// otherOwner returns a file's owner. It returns the zero Owner for this process's user, and for
// root, who can open any file.
func otherOwner(info fs.FileInfo) Owner {
	uid, gid := idsOf(info)
	if uid <= 0 || uid == os.Geteuid() {
		return Owner{}
	}
	return Owner{uid, gid}
}

// FS returns the file system of this machine, in which new files and directories belong to o.
func (o Owner) FS() vfs.FS { return osFS{owner: o} }

// Lock locks the directory exclusively. If it creates the lock file, that belongs to o.
func (o Owner) Lock(dir string) (unlock func() error, err error) {
	f, err := o.FS().Create(filepath.Join(dir, LockName))
	if err == nil {
		err = f.Close()
	}
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	return Lock(dir)
}

// Give makes o the owner of a directory, but not of its contents.
func (o Owner) Give(dir string) error {
	return o.give(dir, func(uid, gid int) error { return os.Chown(dir, uid, gid) })
}

// giveNew makes o the owner of a new file or directory, and removes it if that fails.
func (o Owner) giveNew(name string, chown func(uid, gid int) error) error {
	if err := o.give(name, chown); err != nil {
		return errors.Join(err, os.Remove(name))
	}
	return nil
}

func (o Owner) give(name string, chown func(uid, gid int) error) error {
	if o == (Owner{}) {
		return nil
	}
	err := chown(o.uid, o.gid)
	if err == nil {
		return nil
	}
	// Some file systems refuse chown, and show one owner for all files.
	if info, e := os.Lstat(name); e == nil && ownerOf(info) == o.uid {
		return nil
	}
	return fmt.Errorf("%w: the data directory belongs to %s, who could not open %s; run this command as that user",
		withoutName(err), userName(o.uid), name)
}
