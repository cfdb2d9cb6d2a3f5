package grpcserver

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dlm/internal/memnet"
	"dlm/test/kit/rig"
)

// While the data directory is recovered there is no server yet.
func TestNotReadyBeforeTheServer(t *testing.T) {
	var a Admin
	pages := httptest.NewServer(a.pages())
	defer pages.Close()
	for path, want := range map[string]int{"/readyz": http.StatusServiceUnavailable, "/metrics": 200, "/healthz": 200} {
		r, err := http.Get(pages.URL + path)
		if err != nil {
			t.Fatal(err)
		}
		b, err := io.ReadAll(r.Body)
		if err != nil || r.Body.Close() != nil {
			t.Fatal(err)
		}
		body := string(b)
		if r.StatusCode != want || strings.Contains(body, "dlm_") || strings.Contains(body, "recovering") != (path == "/readyz") {
			t.Errorf("%s: %d %s", path, r.StatusCode, body)
		}
	}
}

// relabeled is a listener whose connections report other addresses.
type relabeled struct {
	net.Listener
	from, to string
}

type relabeledConn struct {
	net.Conn
	from, to string
}

func (l relabeled) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return relabeledConn{c, l.from, l.to}, err
}

func (c relabeledConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(c.from)} }
func (c relabeledConn) LocalAddr() net.Addr  { return &net.TCPAddr{IP: net.ParseIP(c.to)} }

func TestAdminAccess(t *testing.T) {
	const loopback, own, other = "127.0.0.1", "10.0.0.1", "10.0.0.2"
	const ok, forbidden, misdirected = http.StatusOK, http.StatusForbidden, http.StatusMisdirectedRequest
	for _, c := range []struct {
		from, to, host   string
		metrics, private int
	}{
		{loopback, loopback, "localhost:50052", ok, ok},
		{loopback, loopback, "[::1]:50052", ok, ok},
		{loopback, loopback, "Alias.example.:50052", ok, ok},
		{loopback, loopback, "a.example", ok, ok},
		{loopback, loopback, "site.example:50052", misdirected, misdirected},
		{loopback, loopback, "localhost.site.example", misdirected, misdirected},
		{own, own, own, ok, ok},
		{own, own, "site.example", ok, misdirected},
		{other, own, "any.example", ok, forbidden},
		{other, own, "localhost", ok, forbidden},
	} {
		l, err := rig.Listen()
		check(t, err)
		a := NewAdmin(Options{Advertise: "a.example:50051", WebNames: []string{"alias.example"}})
		stop := a.Serve(relabeled{l, c.from, c.to}, nil)
		want := map[string]int{"/healthz": ok, "/readyz": http.StatusServiceUnavailable, "/metrics": c.metrics}
		for _, path := range []string{"/status", "/debug/pprof/", "/debug/pprof/heap", "/debug/pprof/cmdline", "/debug/pprof/symbol"} {
			want[path] = c.private
		}
		if c.private != ok { // these would take their time
			want["/debug/pprof/profile?seconds=1"], want["/debug/pprof/trace"] = c.private, c.private
		}
		for path, status := range want {
			request, err := http.NewRequest(http.MethodGet, "http://"+l.Addr().String()+path, nil)
			check(t, err)
			request.Host, request.Close = c.host, true
			r, err := http.DefaultClient.Do(request)
			check(t, err)
			body, err := io.ReadAll(r.Body)
			check(t, err)
			check(t, r.Body.Close())
			if r.StatusCode != status {
				t.Errorf("%+v, %s: status %d, want %d", c, path, r.StatusCode, status)
			}
			if path == "/readyz" && strings.Contains(string(body), "recovering") != (c.private == ok) {
				t.Errorf("%+v: /readyz says %s", c, body)
			}
		}
		stop()
	}
}

func TestLocalMetrics(t *testing.T) {
	const own, other = "10.0.0.1", "10.0.0.2"
	for from, want := range map[string]int{own: http.StatusOK, other: http.StatusForbidden} {
		l, err := rig.Listen()
		check(t, err)
		defer NewAdmin(Options{LocalMetrics: true}).Serve(relabeled{l, from, own}, nil)()
		for path, want := range map[string]int{"/metrics": want, "/healthz": http.StatusOK, "/readyz": http.StatusServiceUnavailable} {
			r, err := http.Get("http://" + l.Addr().String() + path)
			check(t, err)
			check(t, r.Body.Close())
			if r.StatusCode != want {
				t.Errorf("%s from %s: status %d, want %d", path, from, r.StatusCode, want)
			}
		}
	}
}

func TestIdleConnectionsFailNoProbe(t *testing.T) {
	const probe = "GET /healthz HTTP/1.1\r\nHost: localhost\r\n"
	for name, sent := range map[string]string{
		"silent":         "",
		"half a request": probe,
		"kept alive":     probe + "\r\n",
		"without a body": probe + "Content-Length: 1\r\n\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := memnet.Listen(64 << 10)
				defer time.Sleep(time.Second) // net/http lingers before it closes a connection
				defer new(Admin).Serve(l, nil)()
				send := func(text string) net.Conn {
					c, err := l.Dial(t.Context())
					check(t, err)
					t.Cleanup(func() { _ = c.Close() })
					_, _ = io.WriteString(c, text) // the response tells whether it has arrived
					synctest.Wait()
					return c
				}
				var open atomic.Int32
				for range 3 * maxAdminConns {
					c := send(sent)
					open.Add(1)
					go func() {
						_, _ = io.Copy(io.Discard, c)
						open.Add(-1)
					}()
				}
				r, err := http.ReadResponse(bufio.NewReader(send(probe+"\r\n")), nil)
				if err != nil || r.StatusCode != http.StatusOK {
					t.Errorf("the probe gets %v, %v", r, err)
				}
				if others := open.Load(); others != maxAdminConns-1 {
					t.Errorf("%d other connections are open", others)
				}
			})
		})
	}
}
