package wholecluster

import (
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"
)

// Linux's bounds on the retransmission timeout, and the keep-alives that the server asks for.
const (
	minRTO            = 200 * time.Millisecond
	maxRTO            = 120 * time.Second
	keepAliveIdle     = 20 * time.Second
	keepAliveInterval = 2 * time.Second
)

// conn is one end of a connection. What a partition drops is retransmitted with exponential
// backoff, so a connection stays silent for a while after the partition has healed.
//
// The send buffer has no limit and Write never blocks. A writer that blocked while another waited
// for its sync.Mutex would stop the bubble's clock.
type conn struct {
	waiter
	owner         *sockets
	peer          *conn
	local, remote string // IP addresses

	in      []segment // in flight or unread, in order of arrival
	unsent  []segment // waiting for a retransmission
	rto     time.Duration
	acked   time.Time // when the peer last acknowledged something, or the first unsent was written
	timer   *time.Timer
	writeBy time.Time

	accepted bool   // by a listener
	setUp    bool   // the server has paid for that
	preface  string // the first bytes that have arrived

	closed bool  // by the application
	err    error // why the kernel has dropped the connection
}

// segment is data, or the end of the stream: io.EOF for a FIN, ECONNRESET for an RST.
type segment struct {
	data    []byte
	end     error
	arrives time.Time
	paid    bool // the receiver has spent CPU time on it
}

func newConn(s *sockets, remote string) *conn {
	c := &conn{waiter: newWaiter(&s.net.mu), owner: s, local: s.host.ip, remote: remote, acked: time.Now()}
	c.timer = time.AfterFunc(keepAliveIdle, c.expire)
	if len(s.conns) == cap(s.conns) {
		s.conns = slices.Grow(s.open(), len(s.conns)/2)
	}
	s.conns = append(s.conns, c)
	return c
}

func (c *conn) Read(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	blocks := len(c.in) == 0 || !due(c.in[0].arrives)
	var turn time.Time // when a reader of members' messages that has blocked gets to run again
	for {
		switch {
		case c.closed:
			return 0, c.fail(net.ErrClosed)
		case due(c.deadline):
			return 0, c.fail(os.ErrDeadlineExceeded)
		case c.err != nil:
			return 0, c.fail(c.err)
		case len(c.in) == 0:
			c.wait(time.Time{})
		case !due(c.in[0].arrives):
			c.wait(c.in[0].arrives)
		case c.in[0].end != nil:
			return 0, c.fail(c.in[0].end)
		case !c.in[0].paid:
			c.payForRead()
		case blocks && c.preface == memberPreface:
			blocks, turn = false, c.owner.host.cpu.busyUntil
		case time.Now().Before(turn):
			c.wait(turn)
		default:
			n := copy(b, c.in[0].data)
			if c.in[0].data = c.in[0].data[n:]; len(c.in[0].data) == 0 {
				c.in = c.in[1:]
			}
			return n, nil
		}
	}
}

// memberPreface begins a connection that carries messages between members.
const memberPreface = "DLM\x02\r\n\r\n"

// payForRead charges for all segments that have arrived. One read and one write serve them all, and
// those are three quarters of a request's cost.
func (c *conn) payForRead() {
	cost, n := c.costOf(c.in[0].data), 1
	for n < len(c.in) && due(c.in[n].arrives) && c.in[n].end == nil {
		cost += c.costOf(c.in[n].data) / 4
		n++
	}
	done := c.owner.host.cpu.spend(cost)
	for i := range n {
		c.in[i].arrives, c.in[i].paid = done, true
	}
}

// costOf returns the CPU time that reading a segment takes. The first one is paid for by the accept.
func (c *conn) costOf(data []byte) time.Duration {
	if c.preface == "" {
		c.preface = string(data[:min(len(data), len(memberPreface))])
		return 0
	}
	if !c.accepted || c.preface == memberPreface {
		return 0
	}
	return c.owner.host.cpu.request
}

func (c *conn) Write(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.closed:
		return 0, net.ErrClosed
	case due(c.writeBy):
		return 0, os.ErrDeadlineExceeded
	case c.err != nil:
		return 0, c.err
	case c.resetSent() && due(c.in[len(c.in)-1].arrives):
		return 0, syscall.EPIPE
	case len(b) > 0:
		c.payForSetUp()
		c.send(segment{data: slices.Clone(b)})
	}
	return len(b), nil
}

// payForSetUp charges a server for a client's connection, once. A real server looks at the socket
// first, and spends nothing on a client that has left.
func (c *conn) payForSetUp() {
	if c.setUp || !c.accepted || c.preface == memberPreface {
		return
	}
	c.setUp = true
	hasLeft := slices.ContainsFunc(c.in, func(s segment) bool { return s.end != nil && due(s.arrives) })
	if cpu := &c.owner.host.cpu; !hasLeft {
		cpu.spend(cpu.setUp)
	}
}

// resetSent reports whether the peer has answered with an RST, which may still be in flight.
func (c *conn) resetSent() bool {
	return len(c.in) > 0 && c.in[len(c.in)-1].end == syscall.ECONNRESET
}

func (c *conn) send(s segment) {
	c.unsent = append(c.unsent, s)
	if len(c.unsent) == 1 && !c.transmit() {
		c.acked, c.rto = time.Now(), minRTO+c.owner.net.rtt
		c.timer.Reset(c.rto)
	}
}

// transmit sends the unsent segments, or a keep-alive probe. It reports whether they got through.
func (c *conn) transmit() bool {
	n := c.owner.net
	if n.route(c.owner.host, c.remote) == nil {
		return false
	}
	if c.peer.closed || c.peer.err != nil {
		c.deliver(segment{end: syscall.ECONNRESET}, n.delay()+n.delay())
	} else {
		for _, s := range c.unsent {
			c.peer.deliver(s, n.delay())
		}
	}
	c.unsent, c.acked = c.unsent[:0], time.Now()
	return true
}

func (c *conn) deliver(s segment, delay time.Duration) {
	if c.resetSent() {
		return
	}
	s.arrives = time.Now().Add(max(delay, time.Until(c.owner.host.stalled), time.Until(c.peer.owner.host.stalled)))
	if c.in = append(c.in, s); len(c.in) == 1 {
		c.signal()
	}
}

// expire is the retransmission timer while segments are unsent, and the keep-alive timer otherwise.
func (c *conn) expire() {
	c.mu.Lock()
	defer c.mu.Unlock()
	left := c.owner.host.timeout - time.Since(c.acked)
	switch {
	case c.err != nil || c.closed && len(c.unsent) == 0:
	case left <= 0:
		c.abort(syscall.ETIMEDOUT)
	case c.transmit():
		c.timer.Reset(keepAliveIdle)
	case len(c.unsent) == 0:
		c.timer.Reset(keepAliveInterval)
	default:
		c.rto = min(2*c.rto, maxRTO)
		c.timer.Reset(min(c.rto, left))
	}
}

// abort drops the connection without telling the peer.
func (c *conn) abort(why error) {
	c.err, c.in, c.unsent = why, nil, nil
	c.signal()
}

func (c *conn) Close() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.close()
	return nil
}

func (c *conn) close() {
	if c.closed {
		return
	}
	c.closed = true
	if c.err == nil {
		c.send(segment{end: io.EOF})
	}
	c.signal()
}

func (c *conn) LocalAddr() net.Addr               { return tcpAddr(c.local) }
func (c *conn) RemoteAddr() net.Addr              { return tcpAddr(c.remote) }
func (c *conn) SetReadDeadline(t time.Time) error { return c.setDeadline(t) }

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.writeBy = t
	return nil
}

func (c *conn) SetDeadline(t time.Time) error {
	_ = c.SetWriteDeadline(t)
	return c.SetReadDeadline(t)
}

// waiter blocks a Read or an Accept until something changes or its deadline passes.
type waiter struct {
	mu       *sync.Mutex // the network's
	changed  chan struct{}
	deadline time.Time
}

func newWaiter(mu *sync.Mutex) waiter { return waiter{mu: mu, changed: make(chan struct{}, 1)} }

func (w *waiter) signal() {
	select {
	case w.changed <- struct{}{}:
	default:
	}
}

// fail returns err, and wakes the next goroutine that waits so that it fails too.
func (w *waiter) fail(err error) error {
	w.signal()
	return err
}

// wait releases the mutex until a signal, the deadline, or the given time if that is not zero.
func (w *waiter) wait(until time.Time) {
	if until.IsZero() || !w.deadline.IsZero() && w.deadline.Before(until) {
		until = w.deadline
	}
	w.mu.Unlock()
	defer w.mu.Lock()
	if until.IsZero() {
		<-w.changed
		return
	}
	t := time.NewTimer(time.Until(until))
	defer t.Stop()
	select {
	case <-w.changed:
	case <-t.C:
	}
}

func (w *waiter) setDeadline(t time.Time) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.deadline = t
	w.signal()
	return nil
}

// due reports whether t is set and has come.
func due(t time.Time) bool { return !t.IsZero() && !t.After(time.Now()) }
