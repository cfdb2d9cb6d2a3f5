package osfs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"strconv"

	"dlm/internal/lazy"
)

// explainDenied adds advice to a permission error, and names the owner of the file or of its nearest
// accessible ancestor. The usual cause is that root once ran the server and left files that the
// service's user cannot read.
func explainDenied(err error) error {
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
	for e != nil && name != filepath.Dir(name) { // the file does not exist yet, or its directory is inaccessible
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
	err = fmt.Errorf("%w: %s belongs to %s, this process runs as %s",
		err, name, userName(owner), userName(os.Geteuid()))
	if advice := ownershipAdvice(path, at.Op == "mkdir"); advice != "" {
		err = fmt.Errorf("%w: %s", err, advice)
	}
	return err
}

// ownershipAdvice suggests a command that gives the service access to path. An operator will run it
// as root, so it must not touch other users' files. It is recursive only if the directory certainly
// belongs to the service, or if the text asks the operator to confirm that.
func ownershipAdvice(path string, creatingDir bool) string {
	if !shellSafe().MatchString(path) { // the path would need shell quoting
		return ""
	}
	us := userName(os.Geteuid())
	dir := filepath.Dir(path)
	for _, d := range []string{dir, filepath.Dir(dir)} { // data files are in a subdirectory
		if _, err := os.Lstat(filepath.Join(d, LockName)); err != nil {
			continue
		}
		if info, err := os.Stat(d); err == nil && ownerOf(info) == os.Geteuid() {
			return fmt.Sprintf("to fix it, run 'chown -R %s %s' as root", us, d)
		}
		return conditionalChownAdvice(us, d)
	}
	if creatingDir {
		return fmt.Sprintf("to create the directory, run 'install -d -o %s %s' as root", us, path)
	}
	info, err := os.Stat(dir)
	if err != nil {
		return "" // an ancestor is inaccessible
	}
	switch inside, err := os.ReadDir(dir); {
	case err != nil && info.Mode().Perm() == 0o700 && !isHome(dir, ownerOf(info)): // the mode that MkdirAll sets
		return conditionalChownAdvice(us, dir)
	case err != nil:
		return ""
	case len(inside) == 0:
		return fmt.Sprintf("to fix it, run 'chown %s %s' as root", us, dir)
	}
	return fmt.Sprintf("the service needs its own directory: to create one, run 'install -d -o %s %s' as root",
		us, filepath.Join(dir, "dlm"))
}

func conditionalChownAdvice(us, dir string) string {
	return fmt.Sprintf("if this is the data directory of a service that should run as %s, run 'chown -R %s %s' as root",
		us, us, dir)
}

var shellSafe = lazy.Regexp(`^[\w/.,:@%+=-]+$`)

// ownerOf returns a file's user ID, or -1 if it is unknown.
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
