package grpcserver

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"testing"
	"time"

	"dlm/internal/memnet"
)

// memoryNetwork connects members and clients without sockets, so that they can run in virtual time.
type memoryNetwork struct {
	began     time.Time
	listeners sync.Map // by address
}

type memoryListener struct {
	*memnet.Listener
	address netip.AddrPort
}

func (l memoryListener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.address) }

// SetDeadline must exist for a server to accept connections during Open. The server calls it only to
// end Accept after Open has failed.
func (l memoryListener) SetDeadline(time.Time) error { return l.Close() }

func (n *memoryNetwork) clock() time.Duration { return time.Since(n.began) }

func (n *memoryNetwork) listen(address string) (net.Listener, error) {
	parsed, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, err
	}
	l := memoryListener{memnet.Listen(64 << 10), parsed}
	n.listeners.Store(address, l)
	return l, nil
}

func (*memoryNetwork) LookupHost(_ context.Context, host string) ([]string, error) {
	return []string{host}, nil
}

func (n *memoryNetwork) DialContext(ctx context.Context, _, address string) (net.Conn, error) {
	l, found := n.listeners.Load(address)
	if !found {
		return nil, syscall.ECONNREFUSED
	}
	c, err := l.(memoryListener).Dial(ctx)
	if err != nil && !errors.Is(err, ctx.Err()) {
		return nil, syscall.ECONNREFUSED // the listener is closed
	}
	return c, err
}

// newMember prepares a member with an empty directory.
func (n *memoryNetwork) newMember(t *testing.T, port int, join ...string) (*comrade, net.Listener) {
	t.Helper()
	l, err := n.listen(fmt.Sprint("127.0.0.1:", port))
	if err != nil {
		t.Fatal(err)
	}
	m := newMember(t, t.TempDir(), l, join...)
	m.listenAgain = n.listen
	m.o.Advertise, m.o.Network, m.o.Clock = m.address, n, n.clock
	return m, l
}

// startMember starts such a member, and waits until it has opened its directory.
func (n *memoryNetwork) startMember(ctx context.Context, t *testing.T, port int, join ...string) *comrade {
	t.Helper()
	m, l := n.newMember(t, port, join...)
	m.run(l)
	select {
	case <-m.started:
	case err := <-m.ended:
		t.Fatalf("%s ends instead of starting: %v", m.address, err)
	case <-ctx.Done():
		t.Fatalf("%s does not start", m.address)
	}
	return m
}
