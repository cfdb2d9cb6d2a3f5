package osfs

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

var service = Owner{stranger, stranger}

// ownedDir makes a directory whose files have the given users.
func ownedDir(t *testing.T, uid int, mode os.FileMode, files map[string]int) string {
	dir := t.TempDir()
	if os.Geteuid() != 0 || os.Chown(dir, stranger, stranger) != nil {
		t.Skip("SKIPPED: only root can give files to other users")
	}
	must(t, os.Chown(dir, uid, uid))
	must(t, os.Chmod(dir, mode))
	for name, uid := range files {
		must(t, os.WriteFile(filepath.Join(dir, name), nil, 0o600))
		must(t, os.Chown(filepath.Join(dir, name), uid, uid))
	}
	return dir
}

func TestOwnerOf(t *testing.T) {
	for name, c := range map[string]struct {
		dir  string
		want Owner
	}{
		"a volume of root's": {ownedDir(t, 0, 0o770, map[string]int{LockName: 0, "a": 0, "b": stranger}), service},
		"root's data":        {ownedDir(t, stranger, 0o700, map[string]int{"a": 0}), Owner{}},
		"without data":       {ownedDir(t, stranger, 0o700, map[string]int{LockName: 0, LostAndFound: 0}), service},
		"missing":            {ownedDir(t, stranger, 0o700, nil) + "/a/b", service},
		"open to all":        {ownedDir(t, stranger, 0o777, nil), Owner{}},
	} {
		if got := OwnerOf(c.dir); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestOwnerGetsOnlyNewFiles(t *testing.T) {
	dir := ownedDir(t, 0, 0o700, map[string]int{"old": 0})
	must(t, service.FS().MkdirAll(dir+"/a/b"))
	must(t, closed(service.FS().Open(dir+"/old")))
	for range 2 { // the second finds the lock file
		unlock, err := service.Lock(dir)
		must(t, err)
		must(t, unlock())
	}
	for name, want := range map[string]int{"a": stranger, "a/b": stranger, LockName: stranger, "old": 0} {
		info, err := os.Stat(filepath.Join(dir, name))
		must(t, err)
		if got := ownerOf(info); got != want {
			t.Errorf("%s belongs to %d, want %d", name, got, want)
		}
	}
}

func TestRefusedChownLeavesNoUnusableFile(t *testing.T) {
	dir := ownedDir(t, 0, 0o700, map[string]int{"unusable": 0, "usable": stranger})
	for name, kept := range map[string]bool{"unusable": false, "usable": true} {
		path := filepath.Join(dir, name)
		err := service.giveNew(path, func(int, int) error { return syscall.EPERM })
		if _, missing := os.Stat(path); (err == nil) != kept || (missing == nil) != kept {
			t.Errorf("%s: got %v, and then %v", name, err, missing)
		}
	}
}
