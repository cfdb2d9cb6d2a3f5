package datadir

import "golang.org/x/sys/unix"

// exchange swaps two directories atomically, so a server that starts meanwhile finds one of them.
func exchange(a, b string) error {
	return unix.Renameat2(unix.AT_FDCWD, a, unix.AT_FDCWD, b, unix.RENAME_EXCHANGE)
}
