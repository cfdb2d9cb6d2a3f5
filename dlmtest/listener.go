package dlmtest

import (
	"errors"
	"net"
	"sync"
	"time"
)

// listener corrects the read deadlines of bufconn. Its timer can fire after the deadline was lifted,
// and then fails a later read. net/http sets and lifts a deadline after each request, and takes such
// a failure for a hang-up.
type listener struct{ net.Listener }

func (l listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &accepted{Conn: c}, nil
}

type accepted struct {
	net.Conn
	mu       sync.Mutex
	deadline time.Time // of reads
}

func (c *accepted) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

func (c *accepted) SetReadDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.deadline = t
	return c.Conn.SetReadDeadline(t)
}

func (c *accepted) Read(b []byte) (int, error) {
	for {
		n, err := c.Conn.Read(b)
		if e, ok := err.(net.Error); n > 0 || !ok || !e.Timeout() || !c.rearm() {
			return n, err
		}
	}
}

// rearm clears a timeout and returns true, unless the current deadline has really passed.
func (c *accepted) rearm() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return (c.deadline.IsZero() || time.Now().Before(c.deadline)) && c.Conn.SetReadDeadline(c.deadline) == nil
}
