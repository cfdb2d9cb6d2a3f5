package transport

import (
	"errors"
	"syscall"
	"time"
)

// exitWindow is how long an exiting process may keep its listener after its connections have ended.
const exitWindow = 100 * time.Millisecond

// exitDetector tells that a peer's process has exited: its connection ends, and its port then refuses
// the next one. Nothing else is conclusive, because a connection can break on the way, and one to a
// frozen process stays open.
type exitDetector struct {
	endpoint string    // of the connection that ended; empty once there is nothing more to learn
	since    time.Time // when it ended
}

// observe judges a failed dial. It reports whether the process has exited, or else whether to dial again
// at once.
func (d *exitDetector) observe(endpoint string, err error, now time.Time) (exited, retry bool) {
	if endpoint == "" || endpoint != d.endpoint {
		return false, false
	}
	exited = errors.Is(err, syscall.ECONNREFUSED)
	if retry = !exited && now.Sub(d.since) <= exitWindow; !retry {
		d.endpoint = ""
	}
	return exited, retry
}
