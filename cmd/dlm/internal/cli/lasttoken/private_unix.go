//go:build unix

package lasttoken

import (
	"os"
	"syscall"
)

// isPrivate reports whether dir is a directory to which only this user has access.
func isPrivate(dir string) bool {
	info, err := os.Lstat(dir)
	if err != nil || !info.IsDir() || info.Mode().Perm() != 0o700 {
		return false
	}
	return int(info.Sys().(*syscall.Stat_t).Uid) == os.Geteuid()
}
