//go:build !linux

package supervise

import (
	"errors"
	"io"
	"net"
	"os"
)

// LookPath always fails, so that 'dlm lock' ends before it acquires anything.
func LookPath(string) (string, error) {
	return "", &StartError{ExitCannotRun, errors.New("'dlm lock' requires Linux: on other systems it cannot terminate the command in time")}
}

// Run requires Linux.
func Run(Command) (code int, lost, err error) { return 0, nil, errors.ErrUnsupported }

// Exec requires Linux.
func Exec(net.Conn, string, []string, []string) error { return errors.ErrUnsupported }

// Notify requires Linux.
func Notify(chan<- os.Signal) {}

// Watchdog requires Linux.
func Watchdog(io.Writer, func()) int { return exitUsage }
