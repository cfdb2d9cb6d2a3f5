package grpcserver

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/grpcserver/web"
)

// HTTP/1 comes through the same door: it begins with a method, and neither gRPC nor wire does. net/http serves such a connection, one at a
// time as if each had a listener of its own, so that it ends with the connection and needs no goroutine besides.

const (
	// httpIdle is how long a connection may wait for its next request. Browsers keep some.
	httpIdle       = 2 * time.Minute
	maxHeaderBytes = 16 << 10
)

var httpMethods = []string{http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut, http.MethodPatch, http.MethodDelete, http.MethodOptions}

// isHTTP says whether a connection that begins so speaks HTTP/1.
func isHTTP(first []byte) bool {
	method, _, ok := strings.Cut(string(first), " ")
	return ok && slices.Contains(httpMethods, method)
}

func newHTTP(s *Server) (*http.Server, *web.Handler) {
	locks := web.New(web.Options{Calls: admitted{service{Server: s}}, Clock: s.opts.Clock, Named: s.named, Refused: refusedOn, Losses: s.lost.latest, Log: s.opts.Logger})
	return &http.Server{
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			r = s.proveRequest(r)
			if r.Context().Value(refusedKey{}) != nil {
				w.Header().Set("Connection", "close")
			}
			locks.ServeHTTP(w, r)
		}),
		ReadHeaderTimeout: connectTimeout,
		IdleTimeout:       httpIdle,
		MaxHeaderBytes:    maxHeaderBytes,
		ErrorLog:          slog.NewLogLogger(s.opts.Logger.Handler(), slog.LevelDebug),
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			ctx, part := context.WithCancelCause(ctx)
			c.(*httpConn).part.Store(&part)
			ctx = context.WithValue(ctx, connKey{}, c.(*httpConn).doorConn)
			if err := c.(*httpConn).refused; err != nil {
				return context.WithValue(ctx, refusedKey{}, err)
			}
			return withCaller(ctx, c.(*httpConn).who)
		},
		ConnState: func(c net.Conn, state http.ConnState) {
			if state == http.StateIdle || state == http.StateActive {
				s.door.rests(c.(*httpConn).doorConn, state == http.StateIdle)
			}
		},
	}, locks
}

// named says whether a member of the group is called so.
func (s *Server) named(host string) bool {
	if slices.ContainsFunc(s.opts.WebNames, func(name string) bool { return strings.EqualFold(name, host) }) {
		return true
	}
	is := func(address string) bool {
		name, _, err := net.SplitHostPort(address)
		return err == nil && strings.EqualFold(name, host)
	}
	if is(advertised(s.opts.Advertise, s.opts.Listener)) { // group.self is not there before the recovery ends
		return true
	}
	v := s.group.seen.Load()
	return v != nil && slices.ContainsFunc(v.members.GetMembers(), func(m *dlmv1.Member) bool { return is(m.GetAddress()) })
}

// refusedKey is where a request's context has the reason for which nobody is served on its connection.
type refusedKey struct{}

func refusedOn(ctx context.Context) error {
	err, _ := ctx.Value(refusedKey{}).(error)
	return err
}

// admitted are calls as gRPC's interceptors let them in.
type admitted struct{ service }

func (a admitted) admit(ctx context.Context) error {
	if err := refusedOn(ctx); err != nil {
		return err
	}
	return a.Server.admit(ctx)
}

func (a admitted) Call(ctx context.Context, r *dlmv1.Request) (*dlmv1.Answer, error) {
	if err := a.admit(ctx); err != nil {
		return nil, err
	}
	return a.service.Call(ctx, r)
}

func (a admitted) Query(ctx context.Context, r *dlmv1.Read) (*dlmv1.ReadAnswer, error) {
	if err := a.admit(ctx); err != nil {
		return nil, err
	}
	return a.service.Query(ctx, r)
}

// serveHTTP serves a connection until it ends. refused is why its requests are not carried out, nil if they are.
func (s *Server) serveHTTP(c *doorConn, first []byte, refused error) {
	noticeSilence(c)
	_ = c.SetDeadline(time.Time{}) // that of the handshake
	if refused != nil {
		defer time.AfterFunc(lobbyTime, c.leaveUnproven).Stop()
	}
	c.first = bytes.NewReader(first)
	l := &loneListener{conn: &httpConn{doorConn: c, refused: refused, closed: make(chan struct{})}}
	_ = s.http.Serve(l)
}

// httpConn tells its listener that it is closed.
type httpConn struct {
	*doorConn
	refused error
	once    sync.Once
	closed  chan struct{}
}

func (c *httpConn) Close() error {
	c.once.Do(func() { close(c.closed) })
	return c.doorConn.Close()
}

// loneListener accepts one connection, and ends with it.
type loneListener struct {
	conn  *httpConn
	taken bool
}

var errServed = errors.New("grpcserver: the connection is closed")

func (l *loneListener) Accept() (net.Conn, error) {
	if !l.taken {
		l.taken = true
		return l.conn, nil
	}
	<-l.conn.closed
	return nil, errServed
}

func (l *loneListener) Close() error   { return nil }
func (l *loneListener) Addr() net.Addr { return l.conn.LocalAddr() }

// rests takes note that nothing is under way on a connection, so that a server that stops need not wait for it, or that something is.
func (d *frontDoor) rests(c *doorConn, so bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, open := d.conns[c]; open {
		d.conns[c] = so
	}
	if d.closed && so {
		_ = c.Conn.Close()
	}
}
