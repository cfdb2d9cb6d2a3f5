package listener

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
)

func TestWatchHangUp(t *testing.T) {
	for name, c := range map[string]struct {
		client func(net.Conn)
		gone   bool
		reads  string
	}{
		"it waits":    {client: func(net.Conn) {}},
		"it speaks":   {client: func(c net.Conn) { _, _ = io.WriteString(c, "early") }, reads: "early"},
		"it hangs up": {client: func(c net.Conn) { _ = c.Close() }, gone: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			near, far := net.Pipe()
			conn := &Conn{Conn: near}
			gone, stop := conn.WatchHangUp()
			go func() { c.client(far) }()
			synctest.Wait()
			stop()
			left := false
			select {
			case <-gone:
				left = true
			default:
			}
			if got, _ := io.ReadAll(conn); left != c.gone || string(got) != c.reads { // until the handshake's deadline
				t.Errorf("%s: gone: %v, and then %q is read", name, left, got)
			}
		})
	}
}
