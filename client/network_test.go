package client_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"dlm/client"
	"dlm/grpcserver"
	"dlm/test/kit/ports"
	"dlm/test/kit/rig"
	"dlm/test/kit/testsize"
)

// serveOn runs a server on a listener until the end of the test, or until stop.
func serveOn(t *testing.T, l net.Listener, o grpcserver.Options) (stop func()) {
	t.Helper()
	o.Listener, o.Dir, o.SegmentBytes = l, t.TempDir(), 1<<20
	srv, err := grpcserver.Open(o)
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- srv.Serve() }()
	select {
	case <-srv.Serving():
	case err := <-served:
		t.Fatalf("the server ended before it served: %v", err)
	}
	stop = sync.OnceFunc(func() {
		srv.Stop()
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(stop)
	return stop
}

func listen(t *testing.T, network, address string) net.Listener {
	t.Helper()
	if address == "127.0.0.1:0" {
		reserved, err := ports.Reserve()
		if err != nil {
			t.Fatal(err)
		}
		address = reserved.String()
	}
	l, err := net.Listen(network, address)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func dial(t *testing.T, addr string, opts ...client.Option) *client.Client {
	t.Helper()
	c, err := client.Dial(addr, opts...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// minute is longer than anything here takes.
func minute(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// opener is a listener that notes how its connections open.
type opener struct {
	net.Listener
	mu    sync.Mutex
	heard []string
}

func (o *opener) Accept() (net.Conn, error) {
	c, err := o.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &openerConn{Conn: c, o: o}, nil
}

type openerConn struct {
	net.Conn
	o    *opener
	once sync.Once
}

func (c *openerConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 {
		c.once.Do(func() {
			c.o.mu.Lock()
			defer c.o.mu.Unlock()
			c.o.heard = append(c.o.heard, string(b[:min(n, 3)]))
		})
	}
	return n, err
}

// opened is how each connection so far has opened.
func (o *opener) opened() string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return strings.Join(o.heard, " ")
}

// How connections open.
const overGRPC, bare = "PRI", "DLM"

// The client chooses the expected transport, and can acquire locks over it.
func TestTransport(t *testing.T) {
	for name, test := range map[string]struct {
		network, listen string
		prefix          string // of the address
		opts            []client.Option
		want            string
	}{
		"HOST:PORT":     {want: bare},
		"dial options":  {opts: []client.Option{client.WithDialOptions(grpc.WithUserAgent("test"))}, want: overGRPC},
		"dns":           {prefix: "dns:///", want: overGRPC},
		"dns, short":    {prefix: "dns:", want: overGRPC},
		"passthrough":   {prefix: "passthrough:///", want: overGRPC},
		"unix-abstract": {network: "unix", listen: "@" + t.TempDir(), prefix: "unix-abstract:", want: overGRPC},
		"unix":          {network: "unix", listen: filepath.Join(t.TempDir(), "s"), prefix: "unix:", want: overGRPC},
	} {
		t.Run(name, func(t *testing.T) {
			if name == "unix-abstract" && runtime.GOOS != "linux" {
				t.Skip("only Linux has such names")
			}
			network, address := "tcp", "127.0.0.1:0"
			if test.network != "" {
				network, address = test.network, test.listen
			}
			o := &opener{Listener: listen(t, network, address)}
			stop := serveOn(t, o, grpcserver.Options{})
			c := dial(t, test.prefix+strings.TrimPrefix(o.Addr().String(), "@"), test.opts...)
			lockOnce(t, c)
			if got := o.opened(); got != test.want {
				t.Errorf("connections opened with %q, want %q", got, test.want)
			}
			c.Close()
			stop()
			noGoroutines(t, "dlm/client.", "google.golang.org/grpc")
		})
	}
}

// lockOnce has a lock for a moment.
func lockOnce(t *testing.T, c *client.Client) {
	t.Helper()
	s, err := c.OpenSession(minute(t))
	if err != nil {
		t.Fatal(err)
	}
	l, err := s.Lock(minute(t), "a")
	if err != nil {
		t.Fatal(err)
	}
	if err := l.Unlock(minute(t)); err != nil {
		t.Error(err)
	}
}

// A backup uses gRPC on the same port as the raw TCP transport.
func TestBackupWithRawTransport(t *testing.T) {
	o := &opener{Listener: listen(t, "tcp", "127.0.0.1:0")}
	serveOn(t, o, grpcserver.Options{})
	c := dial(t, o.Addr().String())
	lockOnce(t, c)
	var b bytes.Buffer
	if err := c.Backup(minute(t), &b, time.Minute); err != nil || b.Len() == 0 {
		t.Errorf("a backup of %d bytes, %v", b.Len(), err)
	}
	lockOnce(t, c)
	if got := o.opened(); got != bare+" "+overGRPC {
		t.Errorf("connections opened with %q", got)
	}
}

// strangers are what else may answer at an address; each serves one connection, until it is closed here or there.
var strangers = map[string]struct {
	serve func(net.Conn)
	want  string
	most  time.Duration // for an attempt; 0: what no attempt needs
}{
	"HTTP":                {serve: serveHTTP, want: "not a lock server"},
	"an echo":             {serve: func(c net.Conn) { _, _ = io.Copy(c, c) }, want: "not a lock server"},
	"noise":               {serve: says("\x01\xff\xff\xff\xff"), want: "not a lock server"},
	"a message cut short": {serve: says("\x01\x00\x00\x00\x05abc"), want: "ended in the middle of a message"},
	"closes at once":      {serve: says(""), want: "the server closed the connection"},
	"says nothing":        {serve: func(c net.Conn) { _, _ = io.Copy(io.Discard, c) }, want: "did not answer in time", most: 50 * time.Millisecond},
}

// says hears the client and says this. A connection that is closed unread would be reset.
func says(what string) func(net.Conn) {
	return func(c net.Conn) {
		_, _ = c.Read(make([]byte, 100))
		_, _ = io.WriteString(c, what)
	}
}

func serveHTTP(c net.Conn) {
	one := &oneConn{c: c, closed: make(chan struct{})}
	_ = (&http.Server{ConnState: one.state}).Serve(one)
}

// oneConn is a listener with one connection.
type oneConn struct {
	net.Listener
	c      net.Conn
	taken  bool
	once   sync.Once
	closed chan struct{}
}

func (o *oneConn) Accept() (net.Conn, error) {
	if !o.taken {
		o.taken = true
		return o.c, nil
	}
	<-o.closed
	return nil, net.ErrClosed
}
func (o *oneConn) Close() error   { return nil }
func (o *oneConn) Addr() net.Addr { return o.c.LocalAddr() }

func (o *oneConn) state(_ net.Conn, s http.ConnState) {
	if s == http.StateClosed {
		o.once.Do(func() { close(o.closed) })
	}
}

// If the peer is not a lock server, the client retries with backoff, reports the problem, and leaks
// no connection.
func TestPeerIsNotALockServer(t *testing.T) {
	testsize.Slow(t)
	for name, stranger := range strangers {
		t.Run(name, func(t *testing.T) {
			const attempts, pause = 11, 100 * time.Millisecond
			l := listen(t, "tcp", "127.0.0.1:0")
			defer l.Close()
			var serving sync.WaitGroup
			enough := errors.New("that is enough")
			ctx, cancel := context.WithCancelCause(minute(t))
			serving.Go(func() {
				for n := 1; ; n++ {
					c, err := l.Accept()
					if err != nil {
						return
					}
					if n == attempts {
						cancel(enough)
					}
					serving.Go(func() {
						defer c.Close()
						stranger.serve(c)
					})
				}
			})
			began := time.Now()
			c := dial(t, l.Addr().String(), client.WithBackoff(pause, pause), client.WithAttemptTimeout(cmp.Or(stranger.most, 20*time.Second)))
			_, err := c.OpenSession(ctx)
			took := time.Since(began)
			for _, want := range []error{enough, client.ErrUnavailable} {
				if !errors.Is(err, want) {
					t.Errorf("got %v, want %v", err, want)
				}
			}
			for _, want := range []string{l.Addr().String(), stranger.want} {
				if err != nil && !strings.Contains(err.Error(), want) {
					t.Errorf("got %v, it should say %q", err, want)
				}
			}
			// Ten pauses, each drawn at random up to the bound, add up to less than it once in 10! times.
			if took < pause {
				t.Errorf("%d attempts in %v", attempts, took)
			}
			c.Close()
			_ = l.Close()
			serving.Wait()
			noGoroutines(t, "dlm/client.", "google.golang.org/grpc")
		})
	}
}

// A waiting caller gets the server's reason for closing or rejecting a stream.
func TestStreamErrorReachesCaller(t *testing.T) {
	t.Run("too many streams", func(t *testing.T) {
		l := listen(t, "tcp", "127.0.0.1:0")
		serveOn(t, l, grpcserver.Options{MaxStreams: 1})
		lockOnce(t, dial(t, l.Addr().String()))
		wantWord(t, dial(t, l.Addr().String(), client.WithBackoff(time.Millisecond, time.Millisecond)), "too many streams are open")
	})
	t.Run("stopping", func(t *testing.T) {
		l := listen(t, "tcp", "127.0.0.1:0")
		stop := serveOn(t, l, grpcserver.Options{})
		// It does not try again while the test lasts, and find that nobody listens any more.
		c := dial(t, l.Addr().String(), client.WithBackoff(1000*time.Hour, 1000*time.Hour))
		lockOnce(t, c)
		stop()
		wantWord(t, c, "the server is stopping")
	})
}

// wantWord calls until the call fails as it should.
func wantWord(t *testing.T, c *client.Client, want string) {
	t.Helper()
	var err error
	for patience := 200 * time.Millisecond; patience < 2*time.Minute; patience += patience / 4 { // longer for a slow machine
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		_, err = c.Status(ctx)
		cancel()
		if errors.Is(err, client.ErrUnavailable) && errors.Is(err, context.DeadlineExceeded) && strings.Contains(err.Error(), want) {
			return
		}
	}
	t.Errorf("got %v, want it to say %q", err, want)
}

// A connection that breaks within a frame, in either direction, neither loses nor duplicates a call.
func TestDisconnectWithinAFrame(t *testing.T) {
	const workers, cuts = 4, 24
	l := listen(t, "tcp", "127.0.0.1:0")
	serveOn(t, l, grpcserver.Options{})
	p, err := rig.NewProxy(l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	c := dial(t, p.Addr(), client.WithBackoff(time.Millisecond, 20*time.Millisecond))
	s, err := c.OpenSession(minute(t))
	if err != nil {
		t.Fatal(err)
	}
	a := &appends{t: t, c: c, s: s, enough: make(chan struct{})}
	var all sync.WaitGroup
	for w := range workers {
		all.Go(func() { a.to(fmt.Sprint("file", w)) })
	}
	ctx := minute(t)
	until := func(ok func() bool) {
		for !ok() && ctx.Err() == nil && !t.Failed() {
			time.Sleep(time.Millisecond)
		}
	}
	for n := range cuts {
		// Otherwise it would be the hello that is cut, and the attach.
		before := a.answered.Load()
		until(func() bool { return a.answered.Load() >= before+2*workers })
		p.CutInFrame(rig.Direction(n % 2))
		until(func() bool { st := p.Stats(); return st.CutInFrame[rig.Up]+st.CutInFrame[rig.Down] > n })
	}
	close(a.enough)
	all.Wait()
	if st := p.Stats(); st.CutInFrame != [2]int{cuts / 2, cuts / 2} {
		t.Errorf("%+v", st)
	}
	if s.Context().Err() != nil {
		t.Error("the session is lost:", context.Cause(s.Context()))
	}
}

type appends struct {
	t        *testing.T
	c        *client.Client
	s        *client.Session
	answered atomic.Int64
	enough   chan struct{}
}

// to appends numbers to a file under a lock of its own, until there are enough, and checks what the file holds then.
func (a *appends) to(file string) {
	ctx := minute(a.t)
	l, err := a.s.Lock(ctx, file)
	if err != nil {
		a.t.Error(err)
		return
	}
	var want bytes.Buffer
	for n := 0; ; n++ {
		select {
		case <-a.enough:
			if got, err := io.ReadAll(a.c.File(ctx, file)); err != nil || !bytes.Equal(got, want.Bytes()) {
				a.t.Errorf("%s holds %q, %v; appended was %q", file, got, err, &want)
			}
			return
		default:
		}
		fmt.Fprintln(&want, n)
		if _, err := l.Append(ctx, file, fmt.Appendln(nil, n)); err != nil {
			a.t.Errorf("%s: append %d: %v", file, n, err)
			return
		}
		a.answered.Add(1)
	}
}

// frailDialer makes connections that can become half open.
type frailDialer struct {
	mu    sync.Mutex
	conns []*frailConn
}

func (d *frailDialer) dial(ctx context.Context, addr string) (net.Conn, error) {
	raw, err := (&net.Dialer{}).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	c := &frailConn{Conn: raw, closed: make(chan struct{})}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.conns = append(d.conns, c)
	return c, nil
}

// lose loses from now on what passes on the connections that stand.
func (d *frailDialer) lose(up, down bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, c := range d.conns {
		c.up.Store(up)
		c.down.Store(down)
	}
}

type frailConn struct {
	net.Conn
	up, down atomic.Bool // bytes are lost
	once     sync.Once
	closed   chan struct{}
}

func (c *frailConn) Write(b []byte) (int, error) {
	if c.up.Load() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (c *frailConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.down.Load() {
		<-c.closed
		return 0, net.ErrClosed
	}
	return n, err
}

func (c *frailConn) Close() error {
	c.once.Do(func() { close(c.closed) })
	return c.Conn.Close()
}

// The client replaces a half-open connection before its locks expire.
func TestHalfOpenOverGRPC(t *testing.T) {
	for name, lost := range map[string]struct{ up, down bool }{
		"the server's answers": {down: true}, "the client's requests": {up: true}, "both": {up: true, down: true},
	} {
		t.Run(name, func(t *testing.T) {
			l := listen(t, "tcp", "127.0.0.1:0")
			serveOn(t, l, grpcserver.Options{})
			d := &frailDialer{}
			c := dial(t, "dns:///"+l.Addr().String(), client.WithDialOptions(grpc.WithContextDialer(d.dial)), client.WithAttemptTimeout(200*time.Millisecond))
			s, err := c.OpenSession(minute(t))
			if err != nil {
				t.Fatal(err)
			}
			held, err := s.Lock(minute(t), "held")
			if err != nil {
				t.Fatal(err)
			}
			d.lose(lost.up, lost.down)
			if _, err := s.Lock(minute(t), "another"); err != nil {
				t.Error(err)
			}
			if !held.Held() {
				t.Error(held.Err())
			}
		})
	}
}

// The raw TCP transport also works through the proxy in HTTPS_PROXY.
func TestThroughAProxy(t *testing.T) {
	l := listen(t, "tcp", "127.0.0.1:0")
	serveOn(t, l, grpcserver.Options{})
	var asked atomic.Value
	var refuse atomic.Bool
	proxy := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked.Store(r.Method + " " + r.Host + " " + r.Header.Get("Proxy-Authorization"))
		if refuse.Load() {
			http.Error(w, "not there", http.StatusForbidden)
			return
		}
		there, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Error(err)
			return
		}
		defer there.Close()
		w.WriteHeader(http.StatusOK)
		here, buffered, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer here.Close()
		go func() { _, _ = io.Copy(there, buffered); there.Close() }()
		_, _ = io.Copy(here, there)
	})}
	pl := listen(t, "tcp", "127.0.0.1:0")
	go func() { _ = proxy.Serve(pl) }()
	t.Cleanup(func() { _ = proxy.Close() })

	for name, test := range map[string]struct {
		refuse bool
		addr   string
	}{
		"known to the proxy only": {addr: "lock.invalid:50051"},
		"no way from there":       {refuse: true, addr: l.Addr().String()},
	} {
		t.Run(name, func(t *testing.T) {
			asked.Store("")
			refuse.Store(test.refuse)
			via := &url.URL{Scheme: "http", Host: pl.Addr().String(), User: url.UserPassword("ann", "secret")}
			c := dial(t, test.addr, client.ThroughProxy(via))
			lockOnce(t, c)
			if got, want := asked.Load(), "CONNECT "+test.addr+" Basic YW5uOnNlY3JldA=="; got != want {
				t.Errorf("the proxy was asked %q, want %q", got, want)
			}
		})
	}
}

// oneName is a Network in which only locks.invalid exists.
type oneName struct{ address string }

func (oneName) LookupHost(_ context.Context, host string) ([]string, error) {
	return []string{host}, nil
}

func (n oneName) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	if address != "locks.invalid:1" {
		return nil, fmt.Errorf("no route to %s", address)
	}
	return (&net.Dialer{}).DialContext(ctx, network, n.address)
}

// troubled is a Network with a name that is never resolved, one that is unknown, and a dead address.
type troubled struct{}

func (troubled) LookupHost(ctx context.Context, host string) ([]string, error) {
	switch host {
	case "slow.invalid":
		<-ctx.Done()
		return nil, ctx.Err()
	case "dead.invalid":
		return []string{"192.0.2.1"}, nil
	}
	return nil, errors.New("no such host")
}

func (troubled) DialContext(ctx context.Context, _, _ string) (net.Conn, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestErrorNamesEachAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		c := dial(t, "slow.invalid:1,dead.invalid:1,unknown.invalid:1", client.WithNetwork(troubled{}),
			client.WithClock(func() time.Duration { return time.Since(start) }))
		_, err := c.Status(minute(t))
		for _, want := range []string{
			"slow.invalid:1: the name server did not answer", "dead.invalid:1: 192.0.2.1:1: ", "unknown.invalid:1: no such host",
		} {
			if !errors.Is(err, client.ErrUnavailable) || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want it to say %q", err, want)
			}
		}
	})
}

func TestWithNetwork(t *testing.T) {
	l := listen(t, "tcp", "127.0.0.1:0")
	serveOn(t, l, grpcserver.Options{})
	for _, target := range []string{"locks.invalid:1", "dns:///locks.invalid:1"} {
		c := dial(t, target, client.WithNetwork(oneName{l.Addr().String()}))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := c.Status(ctx); err != nil {
			t.Errorf("%s, over the stream: %v", target, err)
		}
		if err := c.Backup(ctx, io.Discard, 0); err != nil {
			t.Errorf("%s, over gRPC: %v", target, err)
		}
	}
}
