//go:build unix

package wholefile

import (
	"os"
	"syscall"
)

// Inherit gives f the owner and group of the named file, which f will replace. If the group could read
// that file, it may read f too. Otherwise a service could not read a certificate that root has renewed.
// Inherit does as much of this as the user and the file system allow.
func Inherit(f *os.File, name string) {
	old, err := os.Stat(name)
	if err != nil {
		return
	}
	ids := old.Sys().(*syscall.Stat_t)
	if f.Chown(int(ids.Uid), int(ids.Gid)) != nil && f.Chown(-1, int(ids.Gid)) != nil {
		return
	}
	if info, err := f.Stat(); err == nil {
		_ = f.Chmod(info.Mode() | old.Mode()&0o040)
	}
}
