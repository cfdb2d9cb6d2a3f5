package supervise

import (
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"
)

// alarm is a timer that runs while the machine is suspended.
type alarm struct{ fd int }

func newAlarm() (alarm, error) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_BOOTTIME, unix.TFD_CLOEXEC)
	return alarm{fd}, err
}

// poll waits until the descriptor in fds, if any, is ready, or for at most limit unless that is 0.
func (a alarm) poll(fds []unix.PollFd, limit time.Duration) (ready bool, err error) {
	spec := unix.ItimerSpec{Value: unix.NsecToTimespec(int64(limit))}
	if err := unix.TimerfdSettime(a.fd, 0, &spec, nil); err != nil {
		return false, fmt.Errorf("timer: %w", err)
	}
	all := append([]unix.PollFd{{Fd: int32(a.fd), Events: unix.POLLIN}}, fds...)
	if _, err := unix.Poll(all, -1); err != nil && !errors.Is(err, unix.EINTR) {
		return false, fmt.Errorf("poll: %w", err)
	}
	return len(fds) > 0 && all[1].Revents != 0, nil
}
