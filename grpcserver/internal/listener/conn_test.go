package listener

import (
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
)

func TestWatchHangUp(t *testing.T) {
	much := strings.Repeat("x", watchedBytes+1)
	for name, c := range map[string]struct {
		client func(net.Conn)
		gone   bool
		reads  string
	}{
		"it waits":               {client: func(net.Conn) {}},
		"it speaks":              {client: func(c net.Conn) { _, _ = io.WriteString(c, "early") }, reads: "early"},
		"it speaks and hangs up": {client: func(c net.Conn) { _, _ = io.WriteString(c, "early"); _ = c.Close() }, gone: true, reads: "early"},
		"it says much":           {client: func(c net.Conn) { _, _ = io.WriteString(c, much); _ = c.Close() }, reads: much},
		"it hangs up":            {client: func(c net.Conn) { _ = c.Close() }, gone: true},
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
