//go:build !linux

package supervise

import (
	"errors"
	"os"
)

var errNeedsLinux = errors.New("only on Linux can dlm find the processes that a script starts later")

// FindOwner requires Linux.
func FindOwner(bool) (Owner, error) { return Owner{}, errNeedsLinux }

// IsCalledBy requires Linux.
func IsCalledBy(int) bool { return false }

// StartDetached requires Linux.
func StartDetached(Owner) (*os.Process, *os.File, error) { return nil, nil, errNeedsLinux }

// NewDetached requires Linux.
func NewDetached() (*Detached, *os.File, error) { return nil, nil, errNeedsLinux }

// OriginalEnvironment requires Linux.
func OriginalEnvironment() []string { return nil }
