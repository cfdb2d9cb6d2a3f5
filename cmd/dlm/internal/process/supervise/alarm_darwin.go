package supervise

import (
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"
)

// wakeInterval bounds how long after a suspend the watchdog reads the clock, because poll's timeout
// does not run while the machine is suspended.
const wakeInterval = 20 * time.Millisecond

type alarm struct{}

func newAlarm() (alarm, error) { return alarm{}, nil }

// poll waits until the descriptor in fds, if any, is ready, or for at most limit unless that is 0.
// It may return earlier.
func (alarm) poll(fds []unix.PollFd, limit time.Duration) (ready bool, err error) {
	if limit == 0 || limit > wakeInterval {
		limit = wakeInterval
	}
	if len(fds) == 0 {
		time.Sleep(limit)
		return false, nil
	}
	if _, err := unix.Poll(fds, max(int(limit.Milliseconds()), 1)); err != nil && !errors.Is(err, unix.EINTR) {
		return false, fmt.Errorf("poll: %w", err)
	}
	return fds[0].Revents != 0, nil
}
