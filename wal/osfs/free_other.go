//go:build !linux

package osfs

import (
	"math"
	"runtime"
)

// Free reports unlimited space, because free space is measured only on Linux.
func (osFS) Free(string) (uint64, error) { return math.MaxInt64, nil }

// Hazard objects to every directory, because crash recovery is tested only on Linux.
func Hazard(string) (string, error) {
	return "the server is not tested on " + runtime.GOOS +
		", and cannot tell there when the disk fills up; use it only for development", nil
}
