package osfs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"strconv"
)

// denied adds to a permission error whose the file is, or the nearest directory above it that can be looked at, and what mends that.
// Most often root has started the service once, and the service cannot read what that left behind.
func denied(err error) error {
	var at *fs.PathError
	if !errors.Is(err, fs.ErrPermission) || !errors.As(err, &at) {
		return err
	}
	path, e := filepath.Abs(at.Path)
	if e != nil {
		return err
	}
	name := path
	info, e := os.Stat(name)
	for e != nil && name != filepath.Dir(name) { // it was to be made, or is in a directory that does not let us in
		name = filepath.Dir(name)
		info, e = os.Stat(name)
	}
	if e != nil {
		return err
	}
	owner := ownerOf(info)
	if owner < 0 || owner == os.Geteuid() {
		return err
	}
	err = fmt.Errorf("%w: %s belongs to %s, this process runs as %s", err, name, userName(owner), userName(os.Geteuid()))
	if advice := mending(path, at.Op == "mkdir"); advice != "" {
		err = fmt.Errorf("%w: %s", err, advice)
	}
	return err
}

// mending says which command lets the service have path. Somebody will run it as root: it must not touch what may be another's. So only a
// directory that is surely the service's own, or is called so by the reader, changes hands with all that is in it.
func mending(path string, made bool) string {
	if !plain.MatchString(path) { // in a command it would have to be quoted
		return ""
	}
	us := userName(os.Geteuid())
	dir := filepath.Dir(path)
	for _, d := range []string{dir, filepath.Dir(dir)} { // some files are in a directory below
		if _, err := os.Lstat(filepath.Join(d, LockName)); err != nil {
			continue
		}
		if info, err := os.Stat(d); err == nil && ownerOf(info) == os.Geteuid() {
			return fmt.Sprintf("to fix it, run 'chown -R %s %s' as root", us, d)
		}
		return handOver(us, d)
	}
	if made {
		return fmt.Sprintf("to create the directory, run 'install -d -o %s %s' as root", us, path)
	}
	info, err := os.Stat(dir)
	if err != nil {
		return "" // a directory above it is closed to us
	}
	switch inside, err := os.ReadDir(dir); {
	case err != nil && info.Mode().Perm() == 0o700 && !isHome(dir, ownerOf(info)): // as the service makes it
		return handOver(us, dir)
	case err != nil:
		return ""
	case len(inside) == 0:
		return fmt.Sprintf("to fix it, run 'chown %s %s' as root", us, dir)
	}
	return fmt.Sprintf("the service needs its own directory: to create one, run 'install -d -o %s %s' as root", us, filepath.Join(dir, "dlm"))
}

func handOver(us, dir string) string {
	return fmt.Sprintf("if this is the data directory of a service that should run as %s, run 'chown -R %s %s' as root", us, us, dir)
}

var plain = regexp.MustCompile(`^[\w/.,:@%+=-]+$`)

// ownerOf is -1 if it is not known.
func ownerOf(info fs.FileInfo) int {
	uid, _ := idsOf(info)
	return uid
}

func isHome(dir string, owner int) bool {
	u, err := user.LookupId(strconv.Itoa(owner))
	return err == nil && u.HomeDir == dir
}

func userName(id int) string {
	text := strconv.Itoa(id)
	if u, err := user.LookupId(text); err == nil {
		return u.Username
	}
	return text
}
