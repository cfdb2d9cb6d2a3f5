package osfs

import (
	"fmt"

	"dlm/wal/vfs"
)

// wrapNoSpace wraps vfs.ErrNoSpace around the system's errors for a full file system, an exhausted
// quota and a file size limit (ulimit -f, or the file system's own).
func wrapNoSpace(err error) error {
	if isFull(err) {
		return fmt.Errorf("%w: %w", vfs.ErrNoSpace, err)
	}
	return err
}
