package grpcserver

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/grpcserver/internal/transport"
	"dlm/wire"
)

// Clients' streams come over gRPC or over bare connections (package wire), encrypted or not, on one port: the first bytes tell which. gRPC's own reader
// and writer goroutines are two wake-ups a request, and a wake-up costs more than the request does.

const (
	// connectTimeout is how long a connection may take to say what it is, and gRPC's to shake hands.
	connectTimeout = 10 * time.Second
	// lastWordTimeout is how long the last word of a bare stream may take to be sent.
	lastWordTimeout = time.Second
	// A large message may take largeTime to arrive, and more at slowestLink bytes a second: 4 MiB have 158 s.
	largeTime   = 30 * time.Second
	slowestLink = 32 << 10
)

func timeToArrive(length int64) time.Duration {
	return largeTime + time.Duration(length)*time.Second/slowestLink
}

// frontDoor looks at the first bytes of each connection. To gRPC it is transport credentials, which may take a connection for themselves.
type frontDoor struct {
	credentials.TransportCredentials // what gRPC's connections get
	serve                            func(net.Conn)
	crowd                            *crowd
	group                            *group
	keys                             *keys // nil: nothing is encrypted
	accessTokens                     atomic.Pointer[core.AccessTokens]
	bare                             sync.WaitGroup // bare connections that are being served

	mu     sync.Mutex
	conns  map[*doorConn]bool // all that are open; true: nobody waits for an answer on it
	passed int64              // connections to the leader, each for one of conns that is passed on
	late   []*doorConn        // those of conns that came when there were enough, the oldest first
	closed bool
	// members is how many of conns are those of other members that have proved themselves.
	members int64
}

func newFrontDoor(crowd *crowd, serve func(net.Conn)) *frontDoor {
	return &frontDoor{TransportCredentials: insecure.NewCredentials(), serve: serve, crowd: crowd, conns: map[*doorConn]bool{}}
}

// Clone is asked for by the interface; a door is one.
func (d *frontDoor) Clone() credentials.TransportCredentials { return d }

// listener is l with everybody who comes through it known to the door.
func (d *frontDoor) listener(l net.Listener) net.Listener { return doorListener{l, d} }

type doorListener struct {
	net.Listener
	door *frontDoor
}

func (l doorListener) Accept() (net.Conn, error) {
	for {
		raw, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		c := &doorConn{Conn: raw, door: l.door}
		if l.door.enter(c) {
			return c, nil
		}
		_ = raw.Close()
	}
}

// ServerHandshake is called by gRPC in a goroutine of the connection, with a deadline. After an error gRPC closes it.
func (d *frontDoor) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	c := raw.(*doorConn) // from our listener
	if c.late {
		_ = raw.SetDeadline(time.Now().Add(lobbyTime))
	}
	first, err := d.listen(c)
	if err != nil {
		return nil, nil, err
	}
	if string(first) == transport.PeerPreface && d.group != nil {
		return d.dispatch(c, func() { d.group.s.servePeer(c) })
	}
	if string(first) == readyPreface && d.group != nil {
		return d.dispatch(c, func() { d.group.s.serveReadiness(c) })
	}
	relayed := string(first) == transport.ForwardPreface && !c.late && d.group != nil
	if relayed {
		if first, err = d.group.s.relayed(c); err != nil {
			return nil, nil, err
		}
	}
	c.exposed = c.exposed || !isPrivate(c)
	withToken := string(first) == wire.TokenPreface
	refused := c.refused
	if c.late {
		refused = errCrowded
	}
	bare := string(first) == wire.Preface
	// Who has no certificate may still show a token; only the leader can judge that.
	if (refused == nil || refused == errNoCertificate && !bare) && d.group != nil {
		pass, why, err := d.group.route(c, first, relayed)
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
	if isHTTP(first) {
		c.client.Store(true)
		return d.dispatch(c, func() { d.group.s.serveHTTP(c, first, refused) })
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
		return d.dispatch(c, func() { d.serve(c) })
	}
	if !d.known(c, false) {
		return nil, nil, errStopping
	}
	c.first = bytes.NewReader(first)
	if tcp := tcpOf(c); tcp != nil {
		boundUnacknowledged(tcp) // gRPC would, if it saw that it is one
	}
	if refused != nil {
		time.AfterFunc(lobbyTime, c.leaveUnproven)
	}
	return c, infoOf(c, refused), nil
}

// listen reads what a connection says first: in the clear, or what is encrypted.
func (d *frontDoor) listen(c *doorConn) ([]byte, error) {
	first := make([]byte, len(wire.Preface))
	if _, err := io.ReadFull(c, first); err != nil || d.keys == nil {
		return first, err
	}
	if err := d.keys.encrypt(c, first); err != nil || c.secure == nil {
		return first, err
	}
	_, err := io.ReadFull(c, first)
	return first, err
}

// dispatch takes a connection away from gRPC.
func (d *frontDoor) dispatch(c *doorConn, serve func()) (net.Conn, credentials.AuthInfo, error) {
	if !d.known(c, true) {
		return nil, nil, errStopping
	}
	go func() {
		defer d.bare.Done()
		defer c.Close()
		serve()
	}()
	return nil, nil, credentials.ErrConnDispatched
}

// enter takes note of a connection, of which nothing is known. It says false if there is no room for it, not even to be told so.
func (d *frontDoor) enter(c *doorConn) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		_ = c.Conn.Close()
		return true
	}
	if beyond := d.taken() - d.crowd.most; beyond >= 0 {
		d.crowd.refuse()
		if beyond >= lobby {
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
func (d *frontDoor) taken() int64 { return int64(len(d.conns)) + d.passed - min(d.members, memberRoom) }

// beginPass takes room for a connection to the leader, if there is any: a client that is passed on needs two descriptors.
func (d *frontDoor) beginPass() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.taken() >= d.crowd.most {
		d.crowd.refuse()
		return false
	}
	d.passed++
	return true
}

func (d *frontDoor) endPass() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.passed--
}

// known takes note of what a connection is, unless the door is closed.
func (d *frontDoor) known(c *doorConn, bare bool) bool {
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
func (d *frontDoor) admitMember(c *doorConn) bool {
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

func (d *frontDoor) leave(c *doorConn) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.leaves(c)
}

// leaves forgets a connection. The caller has mu.
func (d *frontDoor) leaves(c *doorConn) {
	if _, open := d.conns[c]; !open {
		return
	}
	delete(d.conns, c)
	if c.member {
		d.members--
	}
	d.notLate(c)
}

func (d *frontDoor) notLate(c *doorConn) {
	if c.late {
		d.late = slices.DeleteFunc(d.late, func(o *doorConn) bool { return o == c })
	}
}

// close lets nobody in any more, and sends those away who have said nothing yet.
func (d *frontDoor) close() { d.cut(func(silent bool) bool { return silent }) }

// cutAll ends all connections at once, whatever they are.
func (d *frontDoor) cutAll() { d.cut(func(bool) bool { return true }) }

// cutClients ends the connections of clients that this server serves: another one leads, and they find it. Over HTTP who waits for an answer is told.
func (d *frontDoor) cutClients() {
	d.mu.Lock()
	defer d.mu.Unlock()
	for c, idle := range d.conns {
		if !c.client.Load() {
			continue
		}
		if part := c.part.Load(); part != nil && !idle {
			(*part)(errParts)
			time.AfterFunc(lobbyTime, func() { _ = c.Conn.Close() })
			continue
		}
		_ = c.Conn.Close()
	}
	d.group.s.web.Forget()
}

func (d *frontDoor) cut(which func(silent bool) bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.closed = true
	for c, silent := range d.conns {
		if which(silent) {
			_ = c.Conn.Close()
		}
	}
}

// doorConn is a connection that has come through the door.
type doorConn struct {
	net.Conn
	door   *frontDoor
	first  *bytes.Reader // what was read to know it; may be nil
	late   bool          // it came when there were enough
	member bool          // another member has proved itself on it; guarded by the door's mu
	secure *tls.Conn     // over Conn; nil: it is not encrypted

	who     string      // whose certificate the client has, "" if it has none
	refused error       // why nobody is served on it; may be nil
	exposed bool        // others may read what comes over it: no access token counts
	proven  atomic.Bool // one has counted

	client atomic.Bool                             // this server serves a client on it
	part   atomic.Pointer[context.CancelCauseFunc] // ends its requests of HTTP, and says why
}

func (c *doorConn) Read(b []byte) (int, error) {
	if c.first != nil && c.first.Len() > 0 {
		return c.first.Read(b)
	}
	if c.secure != nil {
		return c.secure.Read(b)
	}
	return c.Conn.Read(b)
}

func (c *doorConn) Write(b []byte) (int, error) {
	if c.secure != nil {
		return c.secure.Write(b)
	}
	return c.Conn.Write(b)
}

func (c *doorConn) Close() error {
	c.door.leave(c)
	return c.Conn.Close()
}

// bareStream is a stream over a bare connection.
type bareStream struct{ *wire.Conn }

func (b bareStream) Recv() (*dlmv1.ClientFrame, error) {
	f := &dlmv1.ClientFrame{}
	if err := b.Conn.Recv(f); err != nil {
		return nil, wireError(err)
	}
	return f, nil
}

func (b bareStream) Send(f *dlmv1.ServerFrame) error { return b.Conn.Send(f) }

// errGone: gRPC's clients can end their side alone and wait for what they asked, but of a connection nobody can tell one from the other,
// and a stream that waited for the answer to an acquire in a queue would outlive its client.
var errGone = status.Error(codes.Canceled, "the client has closed the connection")

var errSlow = status.Error(codes.Unavailable, "timed out receiving a large message: the network is too slow, or the client stopped sending")

// wireError gives how a connection ended the status that gRPC has for it.
func wireError(err error) error {
	switch {
	case errors.Is(err, io.EOF):
		return errGone
	case errors.Is(err, wire.ErrTooLarge):
		return status.Error(codes.ResourceExhausted, err.Error())
	case errors.Is(err, wire.ErrMalformed):
		return status.Error(codes.Internal, err.Error())
	case errors.Is(err, os.ErrDeadlineExceeded):
		return errSlow
	}
	return err
}

// serveBare serves a bare connection; its caller closes it.
func (s *Server) serveBare(raw net.Conn) {
	noticeSilence(raw)
	conn := wire.New(carrier(raw), maxMessageBytes) // the door has read the preface and nothing behind it
	conn.LimitTime(timeToArrive)
	err := s.admit(context.Background())
	if err == nil {
		err = service{Server: s}.stream(withCaller(context.Background(), whoIs(raw)), bareStream{conn})
	}
	// The client may not be reading; then the writer is in the midst of a message.
	defer time.AfterFunc(lastWordTimeout, func() { _ = raw.Close() }).Stop()
	if conn.End(status.Convert(err)) != nil {
		return
	}
	finishWriting(raw)
}

// finishWriting waits until the other side has closed the connection: one that is closed with something unread is reset, and the last
// word with it may be lost.
func finishWriting(raw net.Conn) {
	if c, ok := raw.(*doorConn); ok && c.secure != nil {
		_ = c.secure.CloseWrite()
	}
	if tcp := tcpOf(raw); tcp != nil && tcp.CloseWrite() == nil {
		_, _ = io.Copy(io.Discard, tcp)
	}
}

// tcpOf is the TCP connection below, nil if it is another one.
func tcpOf(c net.Conn) *net.TCPConn {
	if d, ok := c.(*doorConn); ok {
		c = d.Conn
	}
	if secure, ok := c.(*tls.Conn); ok {
		c = secure.NetConn()
	}
	if under, ok := c.(*wire.Under); ok {
		c = under.Conn
	}
	tcp, _ := c.(*net.TCPConn)
	return tcp
}

// noticeSilence has a connection end soon after the other side is gone without a word.
func noticeSilence(c net.Conn) {
	if tcp := tcpOf(c); tcp != nil {
		keepAlive(tcp)
		boundUnacknowledged(tcp)
	}
}

// keepAlive turns the kernel's keep-alives on.
func keepAlive(tcp *net.TCPConn) {
	const probes = 5
	_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: pingAfter, Interval: pingTimeout / probes, Count: probes})
}
