package wholecluster

import (
	"context"
	"io"
	"net"
)

// sidecarTimeout is how long a sidecar tries to reach a server.
const sidecarTimeout = 10 * sec

// sidecar is a proxy on the client's own host, as in a service mesh. It accepts every connection at
// once, and only then dials the server. So an established connection says nothing about the route.
type sidecar struct {
	*sockets
	ctx context.Context
}

// DialContext implements the method of client.Network.
func (s sidecar) DialContext(_ context.Context, _, address string) (net.Conn, error) {
	near, far := net.Pipe()
	go func() {
		defer far.Close()
		dialed := make(chan net.Conn, 1)
		go func() {
			defer close(dialed)
			ctx, cancel := context.WithTimeout(s.ctx, sidecarTimeout)
			defer cancel()
			if back, err := s.sockets.DialContext(ctx, "tcp", address); err == nil {
				dialed <- back
			}
		}()
		// A pipe has no buffer. A socket takes the client's first message before the proxy reads it.
		first := make([]byte, 1024)
		n, _ := far.Read(first)
		if back := <-dialed; back != nil {
			_, _ = back.Write(first[:n])
			splice(far, back)
		}
	}()
	return near, nil
}

// splice copies between two connections until the first direction ends.
func splice(front, back net.Conn) {
	go func() {
		defer back.Close()
		_, _ = io.Copy(back, front)
	}()
	_, _ = io.Copy(front, back)
}
