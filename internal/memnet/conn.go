package memnet

import (
	"bytes"
	"io"
	"net"
	"os"
	"sync"
	"time"
)

// conn is one end of a connection.
type conn struct{ in, out *stream }

func (c *conn) Read(b []byte) (int, error)  { return c.in.read(b) }
func (c *conn) Write(b []byte) (int, error) { return c.out.write(b) }
func (c *conn) LocalAddr() net.Addr         { return address{} }
func (c *conn) RemoteAddr() net.Addr        { return address{} }

// Close lets the other end read what was written before.
func (c *conn) Close() error {
	c.in.close(&c.in.reader)
	c.out.close(&c.out.writer)
	return nil
}

func (c *conn) SetDeadline(t time.Time) error {
	c.in.setDeadline(&c.in.reader, t)
	c.out.setDeadline(&c.out.writer, t)
	return nil
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.in.setDeadline(&c.in.reader, t)
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.out.setDeadline(&c.out.writer, t)
	return nil
}

// stream is one direction of a connection.
type stream struct {
	mu             sync.Mutex
	changed        sync.Cond
	capacity       int
	buffer         bytes.Buffer // at most capacity bytes
	reader, writer side
}

// side is the state of a stream's reader or writer.
type side struct {
	closed   bool
	deadline time.Time
	timer    *time.Timer // only wakes the waiters, so it does no harm if it fires after it was replaced
}

func (s *side) err() error {
	switch {
	case s.closed:
		return net.ErrClosed
	case s.deadline.IsZero(), time.Now().Before(s.deadline):
		return nil
	}
	return os.ErrDeadlineExceeded
}

func (s *side) stopTimer() {
	if s.timer != nil {
		s.timer.Stop()
	}
}

func newStream(capacity int) *stream {
	s := &stream{capacity: capacity}
	s.changed.L = &s.mu
	return s
}

func (s *stream) read(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		if err := s.reader.err(); err != nil {
			return 0, err
		}
		if s.buffer.Len() > 0 {
			s.changed.Broadcast()
			return s.buffer.Read(b)
		}
		if s.writer.closed {
			return 0, io.EOF
		}
		s.changed.Wait()
	}
}

func (s *stream) write(b []byte) (written int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		if err := s.writer.err(); err != nil {
			return written, err
		}
		if s.reader.closed {
			return written, io.ErrClosedPipe
		}
		n := min(len(b)-written, s.capacity-s.buffer.Len())
		if n > 0 {
			s.buffer.Write(b[written : written+n])
			written += n
			s.changed.Broadcast()
		}
		if written == len(b) {
			return written, nil
		}
		s.changed.Wait()
	}
}

func (s *stream) close(of *side) {
	s.mu.Lock()
	defer s.mu.Unlock()
	of.closed = true
	of.stopTimer()
	s.changed.Broadcast()
}

func (s *stream) setDeadline(of *side, deadline time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	of.deadline = deadline
	of.stopTimer()
	if left := time.Until(deadline); left > 0 {
		of.timer = time.AfterFunc(left, s.wake)
	}
	s.changed.Broadcast()
}

func (s *stream) wake() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.changed.Broadcast()
}
