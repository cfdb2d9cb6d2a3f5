package osfs

import (
	"errors"
	"syscall"
)

// IsOutOfSpace reports whether an error of the operating system may end once other files are deleted.
func IsOutOfSpace(err error) bool { return isFull(err) && !errors.Is(err, syscall.EFBIG) }
