package transport

import (
	"context"
	"net"
	"time"
)

const (
	// dialTimeout is for callers that have something else to do if a host is silent.
	dialTimeout = time.Second
	// linkDialTimeout is for the lasting connections between members. It allows for a distant, congested
	// network path.
	linkDialTimeout = 4 * time.Second
	// synEvery is the interval between the attempts of connectPatiently. TCP's own retries start after a
	// second, and back off exponentially.
	synEvery = 500 * time.Millisecond
)

func (m *Mesh) connect(ctx context.Context, endpoint string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	return m.network.DialContext(ctx, "tcp", endpoint)
}

// connectPatiently dials an endpoint. It starts further attempts without giving up the earlier ones, and
// returns the first outcome. So a slow path has time to answer, and a path that heals is found at once.
func (m *Mesh) connectPatiently(ctx context.Context, endpoint string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, linkDialTimeout)
	defer cancel()
	type outcome struct {
		conn net.Conn
		err  error
	}
	first, returned := make(chan outcome), make(chan struct{})
	defer close(returned)
	again := time.NewTicker(synEvery)
	defer again.Stop()
	for {
		go func() {
			c, err := m.network.DialContext(ctx, "tcp", endpoint)
			select {
			case first <- outcome{c, err}:
			case <-returned:
				if err == nil {
					_ = c.Close()
				}
			}
		}()
		select {
		case o := <-first:
			return o.conn, o.err
		case <-again.C:
		}
	}
}
