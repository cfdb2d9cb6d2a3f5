//go:build !linux && !darwin

package supervise

import (
	"errors"
	"io"
	"net"
	"os"

	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/process/jobend"
)

// LookPath always fails, so that 'dlm lock' ends before it acquires anything.
func LookPath(string) (string, error) {
	return "", &exit.Error{
		Code: ExitCannotRun,
		Err: errors.New("'dlm lock' requires Linux or macOS: on this system it could not terminate the command " +
			"before the lock is lost. Use 'dlm acquire' and check the fencing token, or a client library"),
	}
}

// Run requires Linux or macOS.
func Run(c Command) (Result, error) {
	c.Nested.close()
	return Result{Code: NoCode}, errors.ErrUnsupported
}

func identify(int) (jobend.ID, bool) { return jobend.ID{}, false }

func watchLeftovers(int, uint64, func() []int) (remain func() bool) {
	return func() bool { return true }
}

// SocketID requires Linux or macOS.
func SocketID(net.Conn) uint64 { return 0 }

// Repeat requires Linux or macOS.
func (Interrupt) Repeat() {}

// Exec requires Linux or macOS.
func Exec(net.Conn, string, []string, []string) error { return errors.ErrUnsupported }

// Notify requires Linux or macOS.
func Notify(chan<- os.Signal) {}

// Watchdog requires Linux or macOS.
func Watchdog(io.Writer, func()) int { return exitUsage }
