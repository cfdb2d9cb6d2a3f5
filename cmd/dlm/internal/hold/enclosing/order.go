package enclosing

import (
	"context"
	"net"
	"slices"
	"sync"
)

// requestOrder keeps the request of a command that has exited from taking effect after a later one.
// Each connection has its own goroutine, so a dlm that is short of CPU time may see the next
// command's request before it sees the end of the previous connection. The zero value is ready for use.
type requestOrder struct {
	mu      sync.Mutex
	running []*runningRequest
}

type runningRequest struct {
	conn   net.Conn
	cancel context.CancelFunc
	done   chan struct{}
}

// run cancels the earlier requests whose senders have disconnected, waits for them to end, and then
// calls f. It fails instead if this request's sender has disconnected, because a later request may have
// run already.
func (o *requestOrder) run(ctx context.Context, conn net.Conn, f func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r := &runningRequest{conn, cancel, make(chan struct{})}
	earlier := o.add(r)
	defer o.remove(r)
	if disconnected(conn) {
		return net.ErrClosed
	}
	for _, other := range earlier {
		if disconnected(other.conn) {
			other.cancel()
			<-other.done
		}
	}
	return f(ctx)
}

// add registers a request, and returns the others.
func (o *requestOrder) add(r *runningRequest) []*runningRequest {
	o.mu.Lock()
	defer o.mu.Unlock()
	earlier := slices.Clone(o.running)
	o.running = append(o.running, r)
	return earlier
}

func (o *requestOrder) remove(r *runningRequest) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.running = slices.DeleteFunc(o.running, func(other *runningRequest) bool { return other == r })
	close(r.done)
}
