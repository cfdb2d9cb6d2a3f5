package client

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client/engine"
)

// maxUnsent is how many frames may wait to be written. More means that the server takes none: the connection is given up,
// and the engine sends what still matters over the next.
const maxUnsent = 4096

// claimBytes is the largest frame that a caller sends itself: the system takes as much from who has sent nothing else, whether or not the
// server reads.
const claimBytes = 16 << 10

// stream is one connection. Send and Recv may be called by two goroutines at once; the context of dial ends both.
type stream interface {
	Send(*dlmv1.ClientFrame) error
	Recv() (*dlmv1.ServerFrame, error)
}

// transport makes connections. Tests have one without a network.
type transport interface {
	dial(context.Context, engine.Dial) (stream, error)
	close()
}

// reachedKey is the context key of a function that dial calls before a TLS handshake. A busy server
// puts the handshake off, and the engine must not take that for a broken route.
type reachedKey struct{}

// conn is one connection: run is its reader, write its writer.
type conn struct {
	c      *Client
	id     uint64
	to     engine.Dial // belongs to the loop once the connection runs
	ctx    context.Context
	cancel context.CancelCauseFunc
	stream stream  // from connected on
	inline arrival // the reader's task for runInline, without an allocation

	// These belong to the loop.
	up      bool
	standby bool // a follower has answered it
	last    item // of the last frame
	clear   bool // it was answered: all frames have left, so that the next send cannot block

	mu      sync.Mutex
	queue   []*dlmv1.ClientFrame
	sending bool // somebody sends what was taken last
	claimed bool // the queue belongs to who claimed it, not to the writer
	wake    chan struct{}
}

// run dials, reads until the end, and reports it.
func (cn *conn) run(d engine.Dial) {
	err := cn.read(d)
	cn.cancel(err)
	cn.c.post(taskFunc(func(l *loop, now time.Duration) {
		if l.conns[cn.id] == cn {
			l.c.log.Debug("dlm: connection ended", "server", d.Address, "why", err)
			l.forget(cn.id)
			l.engine.Disconnected(now, cn.id)
			l.blame(cause{d.Server, cn.to.Endpoint, cn.up, err})
			l.refusedBy(cn, err, now)
		}
	}))
}

// resolve looks the name of a dial up, and returns what the engine wants dialed then. If the name
// server is slow or down, an address from an earlier lookup is used.
func (cn *conn) resolve(n *network, d engine.Dial) (engine.Dial, error) {
	var err error
	done, resolved := make(chan struct{}), d
	cn.c.conns.Go(func() {
		defer close(done)
		var addresses []string
		if addresses, err = n.routes.Resolve(cn.ctx, d.Address); err == nil {
			cn.c.ask(func(l *loop, now time.Duration) {
				var wanted bool
				if resolved, wanted = l.engine.Resolved(now, d, addresses); wanted {
					cn.to = resolved
				} else {
					err = errUnwanted
				}
			})
		}
	})
	var grace <-chan time.Time
	if d.Endpoint != "" {
		grace = time.After(lookupGrace)
	}
	select {
	case <-grace:
		return d, nil
	case <-done:
	}
	if err != errUnwanted && d.Endpoint != "" {
		return resolved, nil
	}
	return resolved, err
}

// errUnwanted ends a connection that the engine has closed.
var errUnwanted = errors.New("the address is no longer in use")

func (cn *conn) read(d engine.Dial) (err error) {
	if n, ok := cn.c.net.(*network); ok && d.Lookup && n.resolves(d.Address) {
		if d, err = cn.resolve(n, d); err != nil {
			return err
		}
	}
	reached := func() { cn.c.post(taskFunc(func(l *loop, now time.Duration) { l.engine.Connected(now, cn.id) })) }
	st, err := cn.c.net.dial(context.WithValue(cn.ctx, reachedKey{}, reached), d)
	if err != nil {
		return err
	}
	var writer sync.WaitGroup
	defer writer.Wait()
	defer cn.cancel(nil)
	cn.stream = st
	writer.Go(cn.write)
	cn.c.post(taskFunc(func(l *loop, now time.Duration) { l.connected(cn, now) }))
	for {
		f, err := st.Recv()
		if err != nil {
			return err
		}
		cn.received(f)
	}
}

// send queues a frame for the writer, or for who has claimed the queue; called by the loop, never blocks.
func (cn *conn) send(f *dlmv1.ClientFrame) {
	cn.last, cn.clear = lastOf(f), false
	cn.mu.Lock()
	cn.queue = append(cn.queue, f)
	full, claimed := len(cn.queue) > maxUnsent, cn.claimed
	cn.mu.Unlock()
	if full {
		cn.cancel(fmt.Errorf("client: the server is not reading: %d frames are unsent, the limit is %d", maxUnsent+1, maxUnsent))
	}
	if !claimed {
		cn.signal()
	}
}

func (cn *conn) signal() {
	select {
	case cn.wake <- struct{}{}:
	default:
	}
}

// claim makes the queue the caller's to send, with sendClaimed, f first. It fails if something is being sent, or waits, or if a send
// might block: a caller has a deadline. Called by the loop.
func (cn *conn) claim(f *dlmv1.ClientFrame) bool {
	if !cn.clear || f.SizeVT() > claimBytes {
		return false
	}
	cn.mu.Lock()
	defer cn.mu.Unlock()
	if cn.sending || cn.claimed || len(cn.queue) > 0 {
		return false
	}
	cn.claimed = true
	return true
}

// sendClaimed sends what was queued since claim, and gives the queue back.
func (cn *conn) sendClaimed() {
	err := cn.sendAll(true)
	cn.mu.Lock()
	defer cn.mu.Unlock()
	cn.claimed = false
	if err != nil || len(cn.queue) > 0 {
		cn.signal() // the writer goes on, or finds the error too
	}
}

// take empties the queue. What was taken before is sent by then. For the writer a claimed queue is empty.
// The slice that it returned before, if any, becomes the new queue.
func (cn *conn) take(claimer bool, sent []*dlmv1.ClientFrame) (frames []*dlmv1.ClientFrame) {
	clear(sent)
	cn.mu.Lock()
	defer cn.mu.Unlock()
	if cn.claimed && !claimer {
		return nil
	}
	frames, cn.queue = cn.queue, sent[:0]
	cn.sending = len(frames) > 0
	return frames
}

// sendAll sends until the queue is empty.
func (cn *conn) sendAll(claimer bool) error {
	var frames []*dlmv1.ClientFrame
	for {
		frames = cn.take(claimer, frames)
		if len(frames) == 0 {
			return nil
		}
		for _, f := range frames {
			if err := cn.stream.Send(f); err != nil {
				return err
			}
		}
	}
}

// write sends what is queued. A failed send ends the reader too, by the context.
func (cn *conn) write() {
	// After an error gRPC says io.EOF here and the reason to the reader: leave it the time to see it.
	for cn.sendAll(false) == nil {
		select {
		case <-cn.wake:
		case <-cn.ctx.Done():
			return
		}
	}
}
