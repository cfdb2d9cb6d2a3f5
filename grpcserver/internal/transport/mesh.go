package transport

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica"
	"dlm/replica/admission"
)

// Network resolves names and opens connections.
type Network interface {
	LookupHost(ctx context.Context, host string) ([]string, error)
	DialContext(ctx context.Context, network, address string) (net.Conn, error)
}

// Host is the server that a Mesh works for. Its methods are called concurrently.
type Host interface {
	// Identity returns the server's cluster, member ID and address. It must be cheap.
	Identity() Identity
	// Hello returns a new description of the server.
	Hello() *dlmv1.PeerHello
	// Met is told of every authenticated peer. An error ends the connection.
	Met(admission.Encounter) error
	// Deliver takes a member's message. It may block, and returns false if the server has stopped.
	Deliver(from uint64, data []byte) bool
	// PeerLost is told that a member's process has exited.
	PeerLost(member uint64)
}

// Mesh is a server's connections to the other members. It is safe for concurrent use.
type Mesh struct {
	host        Host
	network     Network
	credentials Credentials
	log         *slog.Logger

	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu    sync.Mutex // also guards the shared fields of the links
	links map[uint64]*link
}

// New returns a Mesh without links.
func New(host Host, network Network, credentials Credentials, log *slog.Logger) *Mesh {
	ctx, cancel := context.WithCancel(context.Background())
	return &Mesh{host: host, network: network, credentials: credentials, log: log, ctx: ctx, cancel: cancel, links: map[uint64]*link{}}
}

// Close ends all connections and waits for the links.
func (m *Mesh) Close() {
	m.mu.Lock()
	m.cancel()
	m.mu.Unlock()
	m.running.Wait()
}

// SetMembers keeps a link to each of the members except self, whether or not there are messages for
// it. Links to other servers last only while they are used.
func (m *Mesh) SetMembers(self uint64, members []*dlmv1.Member) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, l := range m.links {
		l.permanent = false
	}
	for _, member := range members {
		if member.GetId() == self {
			continue
		}
		if l := m.link(member.GetId()); l != nil {
			l.permanent = true
			l.note(&l.recorded, member.GetAddress())
		}
	}
}

// Send queues messages and never blocks. It drops those for which there is no room; Raft repeats them.
func (m *Mesh) Send(frames []replica.PeerFrame) {
	if len(frames) == 0 {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, f := range frames {
		if f.To == 0 {
			for _, l := range m.links {
				l.send(f)
			}
		} else if l := m.link(f.To); l != nil {
			l.note(&l.hinted, f.Address)
			l.send(f)
		}
	}
}

// Address returns the address of a member for messages to operators, or "".
func (m *Mesh) Address(member uint64) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if l := m.links[member]; l != nil {
		return l.address()
	}
	return ""
}

// endpoint returns where the link to a member is connected, or "".
func (m *Mesh) endpoint(member uint64) string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if l := m.links[member]; l != nil {
		for c := range l.conns {
			if c.endpoint != "" && !c.isClosed() {
				return c.endpoint
			}
		}
	}
	return ""
}

// link returns the link to a member, and starts one if necessary. It returns nil after Close. The
// caller holds mu.
func (m *Mesh) link(member uint64) *link {
	if m.ctx.Err() != nil {
		return nil
	}
	l := m.links[member]
	if l == nil {
		l = newLink(m, member)
		m.links[member] = l
		m.running.Go(l.run)
	}
	l.used = time.Now()
	return l
}

func (m *Mesh) withLink(member uint64, f func(*link)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if l := m.link(member); l != nil {
		f(l)
	}
}

// linkIdle is how long a link to a server that is not a member outlasts its last use.
const linkIdle = 10 * time.Second

// dropIdle removes a link that is no longer needed, and reports whether it did.
func (m *Mesh) dropIdle(l *link) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if l.permanent || len(l.conns) > 0 || time.Since(l.used) < linkIdle {
		return false
	}
	delete(m.links, l.member)
	return true
}

var errDuplicate = errors.New("another process is running with its member ID, so its data directory is a copy")

// claim registers a connection as its member's, unless another process with that member ID is connected
// and proves that it still runs (conn.alive). After a crash the old connections are closed, so a restart
// is not delayed. After a host has vanished they end within silenceLimit.
func (m *Mesh) claim(ctx context.Context, c *conn) (*link, error) {
	for {
		var claimed *link
		var rival *conn
		m.withLink(c.peer.GetMember(), func(l *link) {
			if rival = l.rival(c); rival == nil {
				claimed, l.conns[c] = l, struct{}{}
				if c.endpoint == "" {
					l.note(&l.announced, c.peer.GetAddress())
					signal(l.wake) // the member is up, so dial it now
				}
			}
		})
		switch {
		case claimed != nil:
			return claimed, nil
		case rival == nil:
			return nil, net.ErrClosed
		}
		if alive, err := rival.alive(ctx); err != nil {
			return nil, err
		} else if alive {
			return nil, errDuplicate
		}
	}
}

// release closes a connection and undoes its claim.
func (m *Mesh) release(l *link, c *conn) {
	c.close()
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(l.conns, c)
}
