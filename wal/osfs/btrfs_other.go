//go:build !linux

package osfs

// OverwriteInPlace does nothing, because only Linux has btrfs.
func OverwriteInPlace(string) {}
