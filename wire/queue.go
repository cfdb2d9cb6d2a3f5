package wire

import (
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
)

// A TLS connection cannot resume a partial write, and holds a mutex while it writes. So Conn.StartSend,
// which must not block, can use TLS only if no write underneath it ever blocks. That includes the reply
// that the TLS reader writes to a key update. This file provides such a writer.

// Data is passed to TLS in pieces of pieceBytes. maxQueued bounds the sendQueue, and is well above the
// size of the TLS records of one piece.
const (
	pieceBytes = 32 << 10
	maxQueued  = 4 * pieceBytes
)

var errNotReading = errors.New("wire: the other side asks for new TLS keys, but does not read")

// sendQueue is the writer underneath TLS. Once enabled, it keeps what the socket does not take at once.
type sendQueue struct {
	socket  *socket
	enabled atomic.Bool

	mu     sync.Mutex
	queued []byte // while it is not empty, only flush uses the socket
}

func (q *sendQueue) Write(b []byte) (int, error) {
	if !q.enabled.Load() {
		return q.socket.Write(b)
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	rest := b
	if len(q.queued) == 0 {
		rest = b[q.socket.writeNow(b):]
	}
	if len(q.queued)+len(rest) > maxQueued {
		return 0, errNotReading
	}
	q.queued = append(q.queued, rest...)
	return len(b), nil
}

// rest removes the bytes that have been sent, and returns the others.
func (q *sendQueue) rest(sent int) []byte {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.queued = q.queued[sent:]
	if len(q.queued) == 0 {
		q.queued = nil
	}
	return q.queued
}

// flush blocks until the queue is empty. One goroutine may call it at a time.
func (q *sendQueue) flush() error {
	for b := q.rest(0); b != nil; b = q.rest(len(b)) {
		if _, err := q.socket.Write(b); err != nil {
			return err
		}
	}
	return nil
}

// secureSocket is a TLS connection on top of a sendQueue.
type secureSocket struct {
	tls   *tls.Conn
	queue *sendQueue
}

// secureSocketOf returns nil unless c is a TLS connection on an [Under] with a socket.
func secureSocketOf(c net.Conn) *secureSocket {
	secure, ok := c.(*tls.Conn)
	if !ok {
		return nil
	}
	under, ok := secure.NetConn().(*Under)
	if !ok || under.queue.socket == nil {
		return nil
	}
	under.queue.enabled.Store(true)
	return &secureSocket{secure, &under.queue}
}

func (s *secureSocket) Write(b []byte) (written int, err error) {
	for piece := range slices.Chunk(b, pieceBytes) {
		if err := s.queue.flush(); err != nil {
			return written, err
		}
		n, err := s.tls.Write(piece)
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, s.queue.flush()
}

func (s *secureSocket) start(b []byte) (rest []byte, done bool) {
	n, _ := s.tls.Write(b[:min(len(b), pieceBytes)]) // the next Write repeats an error
	return b[n:], n == len(b) && s.queue.rest(0) == nil
}
