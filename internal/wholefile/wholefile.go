// Package wholefile gives a finished temporary file its final name, so that nobody finds part of a
// file under that name. It also works on network shares, FUSE mounts and FAT, which may lack hard
// links, fsync, or a rename that replaces a file.
package wholefile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"
)

// calls are the system calls that a file system may lack. Tests replace them.
type calls struct {
	link, renameNew, rename func(from, to string) error
}

var system = calls{os.Link, renameNew, os.Rename}

// Finish syncs and closes a file. Some file systems upload it only now.
func Finish(f *os.File) error {
	err := f.Sync()
	if lacking(err) {
		err = nil
	}
	return errors.Join(err, f.Close())
}

// Publish renames the closed file temp to name, in the same directory, and syncs that directory if
// it can be synced. Unless replace is set, it fails with [fs.ErrExist] if name exists. If it cannot
// rename temp, the caller removes it.
func Publish(temp, name string, replace bool) error { return system.publish(temp, name, replace) }

func (c calls) publish(temp, name string, replace bool) error {
	move := c.create
	if replace {
		move = c.replace
	}
	if err := move(temp, name); err != nil {
		return err
	}
	return syncDir(filepath.Dir(name))
}

// create renames temp to name, unless name exists. It tries the atomic methods first. File systems
// disagree on the error for a call that they lack, so any error except "exists" leads to the next
// method. A real fault makes that method fail too.
func (c calls) create(temp, name string) error {
	err := c.link(temp, name)
	if err == nil {
		return os.Remove(temp)
	}
	if errors.Is(err, fs.ErrExist) {
		return err
	}
	if err := c.renameNew(temp, name); err == nil || errors.Is(err, fs.ErrExist) {
		return err
	}
	return c.createClaimed(temp, name)
}

// createClaimed checks that name does not exist, and then renames temp to it. A claim file keeps other
// callers out in between. Creating name itself as the claim would leave an empty file there after a
// crash.
func (c calls) createClaimed(temp, name string) (err error) {
	claim := filepath.Join(filepath.Dir(name), "."+filepath.Base(name)+".claim")
	f, err := os.OpenFile(claim, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("another process is creating %s; if there is none, remove %s", name, claim)
	}
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.Remove(claim)) }()
	if err := f.Close(); err != nil {
		return err
	}
	if _, err := os.Lstat(name); err == nil {
		return &fs.PathError{Op: "create", Path: name, Err: fs.ErrExist}
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return c.rename(temp, name)
}

// replace moves the old file aside if the file system will not rename over it. A crash then leaves
// the old file as NAME.replaced.
func (c calls) replace(temp, name string) error {
	refusal := c.rename(temp, name)
	if !lacking(refusal) && !errors.Is(refusal, fs.ErrExist) && !errors.Is(refusal, fs.ErrPermission) {
		return refusal
	}
	if info, err := os.Lstat(name); err != nil || info.IsDir() {
		return refusal
	}
	aside := name + ".replaced"
	if _, err := os.Lstat(aside); err == nil {
		return fmt.Errorf("cannot replace %s, because an interrupted attempt left an older version in %s; remove that file", name, aside)
	}
	if c.rename(name, aside) != nil {
		return refusal
	}
	if err := c.rename(temp, name); err != nil {
		if c.rename(aside, name) != nil {
			return fmt.Errorf("%w; the old file is now %s", err, aside)
		}
		return err
	}
	return os.Remove(aside)
}

// syncDir syncs a directory, if possible. It skips a directory that may be written but not read, such
// as a drop box.
func syncDir(dir string) error {
	if runtime.GOOS == "windows" { // a directory that is open for reading cannot be flushed
		return nil
	}
	d, err := os.Open(dir)
	if errors.Is(err, fs.ErrPermission) {
		return nil
	}
	if err != nil {
		return err
	}
	return Finish(d)
}

// lacking reports whether err says that the file system does not have a call.
func lacking(err error) bool {
	return errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.EINVAL)
}
