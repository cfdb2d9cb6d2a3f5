package exit

import (
	"context"
	"errors"
	"fmt"

	"dlm/client"
)

// These are dlm's own exit codes. `dlm lock` also passes on its command's. Numbers are never reused.
const (
	Failed      = 1   // anything else
	Usage       = 2   // flags or arguments
	Lost        = 70  // the lock was lost, or the token is not the current hold
	NotAcquired = 71  // the lock was not free, or not within --wait
	Unreachable = 72  // no server answered, or servers of two clusters did
	Absent      = 73  // no such lock, session, file or pool
	Damaged     = 74  // stored data is corrupt
	Limit       = 75  // a limit of the cluster is reached, or a server's disk is full
	Refused     = 76  // permission denied, or authentication failed
	Signal      = 128 // + the number of the signal that ended the command, or dlm
)

// Error makes dlm exit with a code. If Err is nil, nothing is printed.
type Error struct {
	Code int
	Err  error
}

func (e *Error) Error() string { return fmt.Sprint(e.Err) }
func (e *Error) Unwrap() error { return e.Err }

// Errorf formats an error that makes dlm exit with the code.
func Errorf(code int, format string, args ...any) error {
	return &Error{code, fmt.Errorf(format, args...)}
}

// Usagef returns a usage error, for mistakes that cobra's own validation cannot find.
func Usagef(format string, args ...any) error {
	return Errorf(Usage, format, args...)
}

// unsafeLine marks the errors of Unsafef.
type unsafeLine struct{ error }

// Unsafef returns a usage error for a command line that could have a dangerous meaning. With --export,
// dlm then prints shell code that ends the calling script, because the script may not check dlm's exit
// code.
func Unsafef(format string, args ...any) error {
	return &Error{Usage, unsafeLine{fmt.Errorf(format, args...)}}
}

// IsUnsafe reports whether an error comes from Unsafef.
func IsUnsafe(err error) bool { return errors.As(err, new(unsafeLine)) }

// CodeOf returns the exit code for an error.
func CodeOf(err error) int {
	var exit *Error
	sig := (*SignalCause)(nil)
	switch {
	case errors.As(err, &exit):
		return exit.Code
	case errors.Is(err, client.ErrUnauthenticated), IsDenied(err):
		return Refused
	case errors.As(err, &sig):
		return Signal + int(sig.Sig)
	case errors.Is(err, client.ErrNotAcquired), errors.Is(err, client.ErrWaitTimeout), errors.Is(err, client.ErrInUse):
		return NotAcquired
	case errors.Is(err, client.ErrDiskFull): // ahead of the timeouts: a refused call is retried until one expires
		return Limit
	case errors.Is(err, client.ErrUnavailable), errors.Is(err, context.DeadlineExceeded):
		return Unreachable
	case errors.Is(err, client.ErrInvalid):
		return Usage
	case errors.Is(err, client.ErrLost):
		return Lost
	case errors.Is(err, client.ErrCluster):
		return Unreachable
	case errors.Is(err, client.ErrNotFound):
		return Absent
	case errors.Is(err, client.ErrDamaged):
		return Damaged
	case errors.Is(err, client.ErrLimit):
		return Limit
	}
	return Failed
}

// IsDenied reports whether an authenticated client lacks a permission.
func IsDenied(err error) bool { return errors.Is(err, client.ErrDenied) }
