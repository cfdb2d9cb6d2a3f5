// Package invariant has the error with which the lock table and its containers report a bug.
package invariant

import (
	"errors"
	"fmt"
)

// Err is core.ErrInvariant.
var Err = errors.New("core: broken invariant")

// Broken returns an error that wraps Err.
func Broken(format string, args ...any) error {
	return fmt.Errorf("%w: %s", Err, fmt.Sprintf(format, args...))
}
