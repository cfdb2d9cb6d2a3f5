// Package dlmtest runs a lock server inside a test and injects the faults that occur in production:
// expired sessions, revoked locks, network partitions, and server crashes and restarts.
//
//	func TestReport(t *testing.T) {
//		synctest.Test(t, func(t *testing.T) {
//			s := dlmtest.Start(t)
//			...
//
// It uses the real server and the real client library. Under [testing/synctest], time is virtual: a
// one-hour lease expires as soon as all goroutines are blocked, so tests need no real sleeps. The
// package also works in real time without synctest, and other programs can then connect to
// [Server.Addr].
package dlmtest

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"

	"dlm/client"
	"dlm/grpcserver"
	"dlm/internal/memnet"
	"dlm/internal/testhook"
)

// A Server is a lock server that runs until its test ends. Its methods fail the test on error, so
// call them only from the test's goroutine.
type Server struct {
	t       testing.TB
	options grpcserver.Options
	began   time.Time
	running *grpcserver.Server // nil after a crash
	served  chan error
	net     network

	mu       sync.Mutex
	links    map[*client.Client]*link
	outside  *link // the link of clients that connect through Addr
	allCut   bool  // new clients start partitioned
	addr     string
	operator *client.Client
}

// Start starts a server in a temporary directory. Each change function can modify the server's
// options, such as Limits or Logger.
func Start(t testing.TB, change ...func(*grpcserver.Options)) *Server {
	t.Helper()
	s := &Server{t: t, began: time.Now(), links: map[*client.Client]*link{}}
	s.outside = &link{net: &s.net}
	s.options = grpcserver.Options{Dir: t.TempDir(), Clock: s.clock, SegmentBytes: 1 << 20, Version: "dlmtest"}
	for _, f := range change {
		f(&s.options)
	}
	s.start()
	t.Cleanup(s.stop)
	s.operator = s.dial(&link{net: &s.net})
	t.Cleanup(func() { _ = s.operator.Close() })
	return s
}

// clock reads the Go runtime's clock, which synctest makes virtual.
func (s *Server) clock() time.Duration { return time.Since(s.began) }

func (s *Server) start() {
	s.t.Helper()
	o := s.options
	l := memnet.Listen(64 << 10)
	o.Listener = l
	running, err := grpcserver.Open(o)
	if err != nil {
		s.t.Fatalf("dlmtest: %v", err)
	}
	s.running, s.served = running, make(chan error, 1)
	go func() { s.served <- running.Serve() }()
	select {
	case <-running.Serving():
		s.net.serve(l)
	case err := <-s.served:
		s.t.Fatalf("dlmtest: %v", err)
	}
}

func (s *Server) stop() {
	if s.running == nil {
		return
	}
	s.net.serve(nil)
	s.running.Stop()
	if err := <-s.served; err != nil && !errors.Is(err, grpcserver.ErrStopTimeout) {
		s.t.Errorf("dlmtest: %v", err)
	}
	s.running = nil
}

// Client returns a new client that is closed when the test ends. Each client has its own network
// link, which [Server.Cut] can partition.
func (s *Server) Client(opts ...client.Option) *client.Client {
	s.t.Helper()
	way := &link{net: &s.net}
	s.mu.Lock()
	if s.allCut {
		way.cut()
	}
	s.mu.Unlock()
	c := s.dial(way, opts...)
	s.mu.Lock()
	s.links[c] = way
	s.mu.Unlock()
	s.t.Cleanup(func() {
		way.mend()
		_ = c.Close()
	})
	return c
}

func (s *Server) dial(way *link, opts ...client.Option) *client.Client {
	s.t.Helper()
	c, err := client.Dial("passthrough:///dlmtest", append([]client.Option{
		client.WithClock(s.clock), client.WithDialOptions(grpc.WithContextDialer(way.dial)),
	}, opts...)...)
	if err != nil {
		s.t.Fatalf("dlmtest: %v", err)
	}
	return c
}

// Cut partitions the given clients from the server. If none are given, it partitions all clients,
// including those created before the next Mend without arguments. Traffic stops in both directions
// without any error, as if a cable had been pulled.
func (s *Server) Cut(clients ...*client.Client) {
	if len(clients) == 0 {
		s.setAllCut(true)
	}
	for _, l := range s.of(clients) {
		l.cut()
	}
}

// Mend heals a partition made by [Server.Cut], for all clients if none are given. Data that was in
// flight is then delivered.
func (s *Server) Mend(clients ...*client.Client) {
	if len(clients) == 0 {
		s.setAllCut(false)
	}
	for _, l := range s.of(clients) {
		l.mend()
	}
}

func (s *Server) setAllCut(cut bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.allCut = cut
}

func (s *Server) of(clients []*client.Client) (ways []*link) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(clients) == 0 {
		ways = append(ways, s.outside)
		for _, l := range s.links {
			ways = append(ways, l)
		}
	}
	for _, c := range clients {
		if l := s.links[c]; l != nil {
			ways = append(ways, l)
		} else {
			ways = append(ways, s.outside)
		}
	}
	return ways
}

// Expire makes a session expire. It partitions the session's client until both sides have noticed
// the expiry, so the client's other sessions may expire too. This takes the session's TTL, in
// virtual time under synctest and in real time otherwise. A client that was already partitioned stays
// so.
//
// After [Server.Crash], only the client can notice. As in production, the restarted server then keeps
// the session's locks for up to one more TTL.
func (s *Server) Expire(session *client.Session) {
	s.t.Helper()
	if way := s.of([]*client.Client{session.Client()})[0]; !way.isCut() {
		way.cut()
		defer way.mend()
	}
	<-session.Context().Done()
	for s.running != nil && s.lives(session.ID()) {
		time.Sleep(max(session.TTL()/100, time.Millisecond)) // the server notices a little later than the client
	}
}

func (s *Server) lives(session uint64) bool {
	s.t.Helper()
	for x, err := range s.operator.Sessions(s.t.Context()) {
		if err != nil {
			s.t.Fatalf("dlmtest: %v", err)
		}
		if x.GetSession() == session {
			return true
		}
	}
	return false
}

// Revoke revokes a lock from all of its holders, like `dlm revoke`. When it returns, the holders that
// use a client from [Server.Client] have seen the revocation, unless they are partitioned:
// [client.Lock.Held] is false and the lock's context is done. The next holder waits for their
// [client.Lock.Unlock], up to a TTL. The server must be running.
func (s *Server) Revoke(lock, why string) {
	s.t.Helper()
	if s.running == nil {
		s.t.Fatalf("dlmtest: cannot revoke %q while the server is down; call Restart first", lock)
	}
	losses, err := s.operator.Revoke(s.t.Context(), lock, client.RevokeWhy(why), client.RevokeBy("dlmtest"))
	if err != nil {
		s.t.Fatalf("dlmtest: revoking %q: %v", lock, err)
	}
	for _, c := range s.reachable() {
		holds := testhook.Holds(c, lock)
		for _, loss := range losses {
			for _, ctx := range holds[loss.GetToken()] {
				<-ctx.Done()
			}
		}
	}
}

// reachable returns the clients that are not partitioned.
func (s *Server) reachable() (clients []*client.Client) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c, way := range s.links {
		if !way.isCut() {
			clients = append(clients, c)
		}
	}
	return clients
}

// Crash stops the server abruptly, like `kill -9`. Clients cannot connect until [Server.Restart].
func (s *Server) Crash() {
	s.t.Helper()
	if s.running == nil {
		s.t.Fatal("dlmtest: the server has already crashed")
	}
	s.net.serve(nil)
	s.running.Kill()
	<-s.served
	s.running = nil
}

// Restart starts the server again with its existing data. If the server is running, Restart first
// shuts it down gracefully, as an upgrade would.
func (s *Server) Restart() {
	s.t.Helper()
	s.stop()
	s.start()
	if _, err := s.operator.Status(context.WithoutCancel(s.t.Context())); err != nil {
		s.t.Fatalf("dlmtest: %v", err)
	}
}

// Logged returns an option for [Start] that sends the server's log to the test's output.
func Logged(t testing.TB) func(*grpcserver.Options) {
	return func(o *grpcserver.Options) { o.Logger = slog.New(slog.NewTextHandler(t.Output(), nil)) }
}
