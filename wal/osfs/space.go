package osfs

import (
	"fmt"

	"dlm/wal/vfs"
)

// noSpace marks the errors of a full file system, of a quota that is used up,
// or of a file that may not be larger (ulimit -f, or the file system's own
// limit), for whoever does not know this system's error numbers.
func noSpace(err error) error {
	if isFull(err) {
		return fmt.Errorf("%w: %w", vfs.ErrNoSpace, err)
	}
	return err
}
