// Package memnet connects a client and a server in one process, also in the virtual time of
// testing/synctest. Like sockets, and unlike net.Pipe, its connections buffer what is written.
//
// gRPC's bufconn does not suit, for two reasons. A deadline that was lifted can still fail a later
// read, which net/http takes for a hang-up. Each dial also starts timers that are already due, and the
// race detector can crash if two threads do that in one synctest bubble (golang/go#78156).
package memnet

import (
	"context"
	"net"
	"sync"
)

// A Listener accepts the connections that its own Dial makes.
type Listener struct {
	bufferSize int
	dialed     chan net.Conn
	closed     chan struct{}
	closeOnce  sync.Once
}

// Listen returns a listener whose connections buffer bufferSize bytes in each direction.
func Listen(bufferSize int) *Listener {
	return &Listener{bufferSize: bufferSize, dialed: make(chan net.Conn), closed: make(chan struct{})}
}

// Dial waits until Accept has taken the other end of the connection.
func (l *Listener) Dial(ctx context.Context) (net.Conn, error) {
	toServer, toClient := newStream(l.bufferSize), newStream(l.bufferSize)
	select {
	case l.dialed <- &conn{in: toServer, out: toClient}:
		return &conn{in: toClient, out: toServer}, nil
	case <-l.closed:
		return nil, net.ErrClosed
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Accept waits for a call of Dial.
func (l *Listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.dialed:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close ends the calls of Accept and Dial. Established connections stay open.
func (l *Listener) Close() error {
	l.closeOnce.Do(func() { close(l.closed) })
	return nil
}

// Addr returns the address that all listeners and connections share.
func (l *Listener) Addr() net.Addr { return address{} }

type address struct{}

func (address) Network() string { return "memory" }
func (address) String() string  { return "memory" }
