package listener

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"dlm/core"
	"dlm/wire"
)

// Clients' streams come over gRPC or over bare connections (package wire), encrypted or not, on one port: the first bytes tell which. gRPC's own reader
// and writer goroutines are two wake-ups a request, and a wake-up costs more than the request does.

const (
	// connectTimeout is how long a connection may take to say what it is, and gRPC's to shake hands.
	ConnectTimeout = 10 * time.Second
	// lastWordTimeout is how long the last word of a bare stream may take to be sent.
	lastWordTimeout = time.Second
	// A large message may take largeTime to arrive, and more at slowestLink bytes a second: 4 MiB have 158 s.
	largeTime   = 30 * time.Second
	slowestLink = 32 << 10
)

// frontDoor looks at the first bytes of each connection. To gRPC it is transport credentials, which may take a connection for themselves.
type Mux struct {
	credentials.TransportCredentials // what gRPC's connections get
	config                           Config
	handler                          Handler
	http                             *http.Server
	crowd                            *crowd
	accessTokens                     atomic.Pointer[core.AccessTokens]
	bare                             sync.WaitGroup // bare connections that are being served

	mu     sync.Mutex
	conns  map[*Conn]bool // all that are open; true: nobody waits for an answer on it
	passed int64          // connections to the leader, each for one of conns that is passed on
	late   []*Conn        // those of conns that came when there were enough, the oldest first
	closed bool
	// members is how many of conns are those of other members that have proved themselves.
	members int64
}

// Config describes a port.
type Config struct {
	// Limit is how many connections may be open. FilesLimit, for messages, is the limit that it comes from.
	Limit      int64
	FilesLimit uint64
	// MaxMessage limits a message of the raw TCP transport.
	MaxMessage int
	// Certificates is nil without TLS.
	Certificates *Certificates
	// Protocols serve, by preface, the connections that are never forwarded.
	Protocols map[string]func(*Conn)
	// ForwardPreface begins a client's connection that another member forwards.
	ForwardPreface string
	Log            *slog.Logger
}

// Handler is the server behind a port. gRPC's connections go to the gRPC server instead.
type Handler interface {
	// AcceptForward authenticates the member that forwards a client.
	AcceptForward(*Conn) error
	// Route decides who serves a client that has sent first. If forward is not nil, it serves the
	// connection. Otherwise this server does, and refuses it if why is not nil. An error closes it.
	Route(c *Conn, first []byte, forwarded bool) (forward func(), why, err error)
	// Admit returns nil once the server serves, or else the reason.
	Admit(context.Context) error
	// ServeStream serves a stream of the raw TCP transport, and returns its status.
	ServeStream(context.Context, RawStream) error
	http.Handler
}

// ErrStopping ends the connections of a server that shuts down.
var ErrStopping = status.Error(codes.Unavailable, "the server is stopping")

// New returns a Mux without connections.
func New(config Config, handler Handler) *Mux {
	d := &Mux{
		TransportCredentials: insecure.NewCredentials(), config: config, handler: handler, conns: map[*Conn]bool{},
		crowd: &crowd{most: config.Limit, files: config.FilesLimit, log: config.Log},
	}
	d.http = d.newHTTP()
	return d
}

// Wait returns when all connections have ended that gRPC does not serve.
func (d *Mux) Wait() { d.bare.Wait() }

// Open returns the open connections, and those of them on which this server serves a client.
func (d *Mux) Open() (all, clients []*Conn) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for c := range d.conns {
		if all = append(all, c); c.client.Load() {
			clients = append(clients, c)
		}
	}
	return all, clients
}

// Clone is asked for by the interface; a door is one.
func (d *Mux) Clone() credentials.TransportCredentials { return d }

// listener is l with everybody who comes through it known to the door.
func (d *Mux) Wrap(l net.Listener) net.Listener { return doorListener{l, d} }

type doorListener struct {
	net.Listener
	door *Mux
}

func (l doorListener) Accept() (net.Conn, error) {
	for {
		raw, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		c := &Conn{Conn: raw, door: l.door}
		if l.door.enter(c) {
			return c, nil
		}
		_ = raw.Close()
	}
}

// ServerHandshake is called by gRPC in a goroutine of the connection, with a deadline. After an error gRPC closes it.
func (d *Mux) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	c := raw.(*Conn) // from our listener
	if c.late {
		_ = raw.SetDeadline(time.Now().Add(RefusalTime))
	}
	first, err := d.listen(c)
	if err != nil {
		return nil, nil, err
	}
	if serve := d.config.Protocols[string(first)]; serve != nil {
		return d.dispatch(c, func() { serve(c) })
	}
	relayed := string(first) == d.config.ForwardPreface && !c.late
	if relayed {
		if err = d.handler.AcceptForward(c); err == nil {
			first, err = c.readForwardHeader()
		}
		if err != nil {
			return nil, nil, err
		}
	}
	c.exposed = c.exposed || !isPrivate(c)
	withToken := string(first) == wire.TokenPreface
	refused := c.refused
	if c.late {
		refused = ErrFull
	}
	bare := string(first) == wire.Preface
	// Who has no certificate may still show a token; only the leader can judge that.
	if refused == nil || refused == errNoCertificate && !bare {
		pass, why, err := d.handler.Route(c, first, relayed)
		if err != nil {
			return nil, nil, err
		}
		if pass != nil {
			return d.dispatch(c, pass)
		}
		if why != nil {
			refused = why
		}
	}
	if IsHTTP(first) {
		c.client.Store(true)
		return d.dispatch(c, func() { d.serveHTTP(c, first, refused) })
	}
	if withToken {
		if refused, err = c.readToken(refused); err != nil {
			return nil, nil, err
		}
		bare = true
	}
	if refused != nil && bare {
		tellRefused(c, refused)
		return nil, nil, refused
	}
	c.client.Store(true)
	if bare {
		return d.dispatch(c, func() { d.serveRaw(c) })
	}
	if !d.known(c, false) {
		return nil, nil, ErrStopping
	}
	c.first = bytes.NewReader(first)
	if tcp := tcpOf(c); tcp != nil {
		boundUnacknowledged(tcp) // gRPC would, if it saw that it is one
	}
	if refused != nil {
		time.AfterFunc(RefusalTime, c.leaveUnproven)
	}
	return c, infoOf(c, refused), nil
}

// listen reads what a connection says first: in the clear, or what is encrypted.
func (d *Mux) listen(c *Conn) ([]byte, error) {
	first := make([]byte, len(wire.Preface))
	if _, err := io.ReadFull(c, first); err != nil || d.config.Certificates == nil {
		return first, err
	}
	if err := d.config.Certificates.encrypt(c, first); err != nil || c.secure == nil {
		return first, err
	}
	_, err := io.ReadFull(c, first)
	return first, err
}

// dispatch takes a connection away from gRPC.
func (d *Mux) dispatch(c *Conn, serve func()) (net.Conn, credentials.AuthInfo, error) {
	if !d.known(c, true) {
		return nil, nil, ErrStopping
	}
	go func() {
		defer d.bare.Done()
		defer c.Close()
		serve()
	}()
	return nil, nil, credentials.ErrConnDispatched
}

// enter takes note of a connection, of which nothing is known. It says false if there is no room for it, not even to be told so.
func (d *Mux) enter(c *Conn) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		_ = c.Conn.Close()
		return true
	}
	if beyond := d.taken() - d.crowd.most; beyond >= 0 {
		d.crowd.refuse()
		if beyond >= Overflow {
			if len(d.late) == 0 {
				return false
			}
			// Who has been there for longest has heard why, or is silent. So a member gets through a crowd.
			oldest := d.late[0]
			d.leaves(oldest)
			_ = oldest.Conn.Close()
		}
		c.late = true
		d.late = append(d.late, c)
	}
	d.conns[c] = true
	return true
}

// taken is how many connections count for the limit. The caller has mu.
func (d *Mux) taken() int64 { return int64(len(d.conns)) + d.passed - min(d.members, memberRoom) }

// beginPass takes room for a connection to the leader, if there is any: a client that is passed on needs two descriptors.
func (d *Mux) BeginForward() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.taken() >= d.crowd.most {
		d.crowd.refuse()
		return false
	}
	d.passed++
	return true
}

func (d *Mux) EndForward() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.passed--
}

// known takes note of what a connection is, unless the door is closed.
func (d *Mux) known(c *Conn, bare bool) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, open := d.conns[c]; d.closed || !open {
		return false
	}
	d.conns[c] = false
	if bare {
		d.bare.Add(1)
	}
	return true
}

// admitMember lets another member stay that has proved itself, and says false if there is no room. Nobody waits for its connection when the door
// is closed: it asks nothing.
func (d *Mux) AdmitMember(c *Conn) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, open := d.conns[c]; !open || c.late && d.members >= memberRoom {
		return false
	}
	d.conns[c] = true
	d.members++
	c.member = true
	d.notLate(c)
	return true
}

func (d *Mux) leave(c *Conn) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.leaves(c)
}

// leaves forgets a connection. The caller has mu.
func (d *Mux) leaves(c *Conn) {
	if _, open := d.conns[c]; !open {
		return
	}
	delete(d.conns, c)
	if c.member {
		d.members--
	}
	d.notLate(c)
}

func (d *Mux) notLate(c *Conn) {
	if c.late {
		d.late = slices.DeleteFunc(d.late, func(o *Conn) bool { return o == c })
	}
}

// close lets nobody in any more, and sends those away who have said nothing yet.
func (d *Mux) Shutdown() { d.cut(func(silent bool) bool { return silent }) }

// cutAll ends all connections at once, whatever they are.
func (d *Mux) CloseAll() { d.cut(func(bool) bool { return true }) }

// cutClients ends the connections of clients that this server serves: another one leads, and they find it. Over HTTP who waits for an answer is told.
func (d *Mux) CloseClients(why error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for c, idle := range d.conns {
		if !c.client.Load() {
			continue
		}
		if part := c.part.Load(); part != nil && !idle {
			(*part)(why)
			time.AfterFunc(RefusalTime, func() { _ = c.Conn.Close() })
			continue
		}
		_ = c.Conn.Close()
	}
}

func (d *Mux) cut(which func(silent bool) bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.closed = true
	for c, silent := range d.conns {
		if which(silent) {
			_ = c.Conn.Close()
		}
	}
}
