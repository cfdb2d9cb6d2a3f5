package wholecluster

import (
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// TestTCP pins down when and how a reader learns of each fault. The server's timeouts are judged
// against this behaviour.
func TestTCP(t *testing.T) {
	const rtt = 100 * ms
	for _, c := range []struct {
		name string
		// fault runs before the client writes a byte, which the server echoes.
		fault    func(n *network, client, server *sockets)
		want     error
		from, to time.Duration
	}{
		{"none", func(*network, *sockets, *sockets) {}, nil, rtt * 8 / 10, rtt},
		{"process ends", func(_ *network, _, s *sockets) { s.close() }, io.EOF, rtt * 4 / 10, rtt / 2},
		{"host vanishes", func(n *network, _, s *sockets) {
			n.setOff(s.host, true)
			s.close()
		}, syscall.ETIMEDOUT, serverTimeout, serverTimeout},
		// Retransmissions are at 0.3, 0.9, 2.1, 4.5, 9.3 and 18.9 s.
		{"host reboots", func(n *network, _, s *sockets) {
			n.setOff(s.host, true)
			s.close()
			time.AfterFunc(5*sec, func() { n.setOff(s.host, false) })
		}, syscall.ECONNRESET, 9300 * ms, 9300*ms + rtt},
		{"partition heals", func(n *network, c, s *sockets) {
			time.AfterFunc(10*sec, n.cut(c.host, s.host))
		}, nil, 18900 * ms, 18900*ms + rtt},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNetwork(rand.New(rand.NewPCG(1, 1)), rtt)
				client := &sockets{resolver: &resolver{}, net: n, host: n.addHost(serverTimeout)}
				server := &sockets{resolver: &resolver{}, net: n, host: n.addHost(serverTimeout)}
				defer server.close()
				dial := func() (net.Conn, error) { return client.DialContext(t.Context(), "tcp", withPort(server.host.ip)) }
				if _, err := dial(); !errors.Is(err, syscall.ECONNREFUSED) {
					t.Fatalf("without a listener, dialling returns %v", err)
				}
				l := server.listen()
				go func() {
					if accepted, err := l.Accept(); err == nil {
						_, _ = io.Copy(accepted, accepted)
					}
				}()
				conn, err := dial()
				if err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
				c.fault(n, client, server)
				began := time.Now()
				_, _ = conn.Write([]byte{1})
				_, err = conn.Read(make([]byte, 1))
				if took := time.Since(began); !errors.Is(err, c.want) || took < c.from || took > c.to {
					t.Errorf("Read returns %v after %v, want %v after %v to %v", err, took, c.want, c.from, c.to)
				}
			})
		})
	}
}
