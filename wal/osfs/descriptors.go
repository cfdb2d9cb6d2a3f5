package osfs

import (
	"errors"
	"syscall"
	"time"
)

const (
	// The pause between attempts to get a file descriptor doubles from minBackoff up to maxBackoff.
	minBackoff = time.Millisecond
	maxBackoff = 250 * time.Millisecond
	// reportInterval is the time between calls of onWait during one wait.
	reportInterval = 10 * time.Second
)

// retryOpen repeats open while the process or the machine is out of file descriptors. The shortage
// is temporary, whereas a failed open would break the store and stop the server.
func (f osFS) retryOpen(open func() error) error {
	pause := minBackoff
	var waited time.Duration
	for {
		err := open()
		if !outOfDescriptors(err) {
			return err
		}
		if f.onWait != nil && (waited == 0 || waited >= reportInterval) {
			f.onWait(err)
			waited = 0
		}
		time.Sleep(pause)
		waited += pause
		pause = min(2*pause, maxBackoff)
	}
}

// outOfDescriptors reports whether err means that too many files are open.
func outOfDescriptors(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}
