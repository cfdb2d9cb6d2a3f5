package listener

import (
	"context"
	"net"
	"sync"
	"sync/atomic"

	grpcpeer "google.golang.org/grpc/peer"

	"dlm/grpcserver/internal/budget"
)

// ConnOf returns the connection of a request, a call or a stream, or nil.
func ConnOf(ctx context.Context) budget.Conn {
	if c, ok := ctx.Value(connKey{}).(*Conn); ok {
		return c
	}
	if p, ok := grpcpeer.FromContext(ctx); ok {
		return p.AuthInfo.(callerInfo).conn
	}
	return nil
}

// HangUp closes the connection that ConnOf returns.
func HangUp(ctx context.Context) {
	if c, ok := ConnOf(ctx).(*Conn); ok {
		_ = c.Close()
	}
}

// progress counts a connection's bytes and signals its end, so that Conn can implement budget.Conn.
type progress struct {
	bytes atomic.Int64 // that have passed Read and Write

	once      sync.Once
	open      context.Context
	setClosed context.CancelFunc
}

// init is lazy, because most connections never carry a large message.
func (p *progress) init() {
	p.once.Do(func() { p.open, p.setClosed = context.WithCancel(context.Background()) })
}

func (p *progress) close() {
	p.init()
	p.setClosed()
}

// AfterClose implements budget.Conn.
func (c *Conn) AfterClose(f func()) (stop func() bool) {
	c.progress.init()
	return context.AfterFunc(c.progress.open, f)
}

// Transferred implements budget.Conn. It prefers the kernel's count, because progress advances in rare
// steps: a write stays blocked until a third of the socket's buffer is free, which takes a slow reader
// many seconds.
func (c *Conn) Transferred() int64 {
	if bytes := kernelCount(tcpOf(c)); bytes > 0 {
		return bytes
	}
	return c.progress.bytes.Load()
}

// countedPiece is the most that one write may transfer before it is counted.
const countedPiece = 64 << 10

func (p *progress) read(from net.Conn, b []byte) (int, error) {
	n, err := from.Read(b)
	p.bytes.Add(int64(n))
	return n, err
}

func (p *progress) write(to net.Conn, b []byte) (written int, err error) {
	for written < len(b) && err == nil {
		var n int
		n, err = to.Write(b[written:min(written+countedPiece, len(b))])
		p.bytes.Add(int64(n))
		written += n
	}
	return written, err
}
