package grpcserver

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"dlm/api/dlm/v1/dlmv1grpc"
	"dlm/client"
	"dlm/grpcserver/internal/listener"
	"dlm/grpcserver/internal/transport"
	"dlm/internal/certs"
)

const year = 365 * 24 * time.Hour

// authority makes one in a directory of its own.
func authority(t testing.TB) (dir string) {
	t.Helper()
	dir = t.TempDir()
	if _, err := certs.CreateCA(dir, "test", year); err != nil {
		t.Fatal(err)
	}
	return dir
}

func issue(t testing.TB, dir string, r certs.Request) certs.Paths {
	t.Helper()
	if r.Lifetime == 0 {
		r.Lifetime = year
	}
	p, _, err := certs.Issue(dir, r)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// serverTLS has a certificate for a server on this machine.
func serverTLS(t testing.TB, dir string) *TLS {
	t.Helper()
	p := issue(t, dir, certs.Request{Name: "server", Hosts: []string{"localhost"}})
	return &TLS{Cert: p.Cert, Key: p.Key, ClientCA: filepath.Join(dir, "ca.crt"), Operator: "alice"}
}

// Each client that may not connect hears why, over both transports, and nothing of what it asks takes effect. One that may works as ever.
func TestClientAuthentication(t *testing.T) {
	dir, other := authority(t), authority(t)
	ca := filepath.Join(dir, "ca.crt")
	s := start(t, Options{Dir: t.TempDir(), TLS: serverTLS(t, dir)})
	defer s.stop()
	address := s.opts.Listener.Addr().String()
	of := func(dir string, r certs.Request) client.Option {
		p := issue(t, dir, r)
		return client.WithTLS(ca, p.Cert, p.Key)
	}
	var last *client.Client
	for name, row := range map[string]struct {
		opt client.Option
		why string // "" = it is let in
	}{
		"in the clear":        {client.WithTLSConfig(nil), "accepts only TLS connections"},
		"no certificate":      {client.WithTLS(ca, "", ""), "the client presented no certificate"},
		"another authority":   {of(other, certs.Request{Name: "alice"}), `the certificate of "alice" is signed by an unknown CA, "test"`},
		"ended":               {of(dir, certs.Request{Name: "late", Lifetime: -time.Minute}), `the certificate of "late" expired on `},
		"an unknown server":   {client.WithTLS(filepath.Join(other, "ca.crt"), "", ""), "unknown authority"},
		"alice":               {of(dir, certs.Request{Name: "alice"}), ""},
		"a member's":          {of(dir, certs.Request{Name: "host", Hosts: []string{"a.example"}}), ""},
		"settings in memory":  {client.WithTLSConfig(inMemory(t, dir)), ""},
		"a name with a colon": {of(dir, certs.Request{Name: "spiffe://example.org/billing"}), ""},
	} {
		for _, address := range []string{address, "dns:///" + address} {
			c, err := client.Dial(address, row.opt)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			patience := time.Minute
			if row.why != "" {
				patience = 500 * time.Millisecond
			}
			for heard := false; !heard; patience *= 2 { // on a busy machine nothing may have come back yet
				ctx, cancel := context.WithTimeout(t.Context(), patience)
				_, err = c.OpenSession(ctx, client.WithLabel(name))
				cancel()
				heard = err == nil || row.why == "" || strings.Contains(err.Error(), row.why) || patience > time.Minute
			}
			if (row.why == "") != (err == nil) || err != nil && !strings.Contains(err.Error(), row.why) {
				t.Errorf("%s, at %s: %v; want %q", name, address, err, row.why)
			}
			if err == nil {
				last = c
			}
		}
	}
	for session, err := range last.Sessions(timeout(t)) {
		if err != nil {
			t.Fatal(err)
		}
		if label := session.GetLabel(); label != "alice" && label != "a member's" && label != "settings in memory" && label != "a name with a colon" {
			t.Errorf("%q has opened a session", label)
		}
	}
}

func inMemory(t *testing.T, dir string) *tls.Config {
	t.Helper()
	p := issue(t, dir, certs.Request{Name: "memory"})
	store, err := certs.Open(certs.Files{CA: filepath.Join(dir, "ca.crt"), Cert: p.Cert, Key: p.Key}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return &tls.Config{RootCAs: store.Now().Roots, Certificates: []tls.Certificate{*store.Now().Own}}
}

// Whoever supervises the server needs no certificate to ask for its health, and can ask for nothing else.
func TestHealthWithoutCertificate(t *testing.T) {
	dir := authority(t)
	s := start(t, Options{Dir: t.TempDir(), TLS: serverTLS(t, dir)})
	defer s.stop()
	<-s.Serving()
	for name, creds := range map[string]credentials.TransportCredentials{
		"in the clear": insecure.NewCredentials(), "encrypted": credentials.NewTLS(&tls.Config{InsecureSkipVerify: true}),
	} {
		cc, err := grpc.NewClient("passthrough:///server", grpc.WithContextDialer(s.dial), grpc.WithTransportCredentials(creds))
		if err != nil {
			t.Fatal(err)
		}
		defer cc.Close()
		passing := func(err error) bool { return status.Code(err) == codes.Unavailable } // the connection lasts for a moment only
		for {
			got, err := healthpb.NewHealthClient(cc).Check(timeout(t), &healthpb.HealthCheckRequest{})
			if err == nil && got.GetStatus() == healthpb.HealthCheckResponse_SERVING {
				break
			}
			if !passing(err) {
				t.Fatalf("%s: %v, %v", name, got, err)
			}
		}
		for _, call := range []func(context.Context) error{
			func(ctx context.Context) error {
				_, err := dlmv1grpc.NewLocksClient(cc).Call(ctx, open("a", 0))
				return err
			},
			func(ctx context.Context) error {
				st, err := dlmv1grpc.NewLocksClient(cc).Stream(ctx)
				if err != nil {
					return err
				}
				_, err = st.Recv()
				return err
			},
			func(ctx context.Context) error {
				st, err := dlmv1grpc.NewAdminClient(cc).Backup(ctx, nil)
				if err != nil {
					return err
				}
				_, err = st.Recv()
				return err
			},
		} {
			err := call(timeout(t))
			for passing(err) {
				err = call(timeout(t))
			}
			if status.Code(err) != codes.Unauthenticated {
				t.Errorf("%s, something else: %v", name, err)
			}
		}
	}
}

// HTTP is as closed as the rest. Programs that would speak HTTP/2 as well, as curl does, are served.
func TestHTTPOverTLS(t *testing.T) {
	dir := authority(t)
	s := start(t, Options{Dir: t.TempDir(), TLS: serverTLS(t, dir)})
	defer s.stop()
	<-s.Serving()
	alice := inMemory(t, dir)
	nobody := alice.Clone()
	nobody.Certificates = nil
	for name, row := range map[string]struct {
		scheme string
		config *tls.Config
		says   string
	}{
		"in the clear":   {"http", nil, "accepts only TLS connections"},
		"no certificate": {"https", nobody, "the client presented no certificate"},
		"a client":       {"https", alice, `"cluster_id"`},
	} {
		c := http.Client{Transport: &http.Transport{TLSClientConfig: row.config, ForceAttemptHTTP2: true}}
		r, err := c.Get(row.scheme + "://" + s.opts.Listener.Addr().String() + "/v1/status")
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		body, _ := io.ReadAll(r.Body)
		_ = r.Body.Close()
		if served := r.StatusCode == http.StatusOK; served != (name == "a client") || !strings.Contains(string(body), row.says) {
			t.Errorf("%s: %s %s", name, r.Status, body)
		}
	}
}

// A certificate is replaced by replacing its file. Whoever is connected notices nothing, and holds what he holds.
func TestCertificateIsReplaced(t *testing.T) {
	dir := authority(t)
	var log lines
	s := start(t, Options{Dir: t.TempDir(), TLS: serverTLS(t, dir), Logger: slog.New(slog.NewTextHandler(&log, nil))})
	defer s.stop()
	alice := issue(t, dir, certs.Request{Name: "alice"})
	ca := filepath.Join(dir, "ca.crt")
	c, err := client.Dial(s.opts.Listener.Addr().String(), client.WithTLS(ca, alice.Cert, alice.Key))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	session, err := c.OpenSession(timeout(t))
	if err != nil {
		t.Fatal(err)
	}
	lock, err := session.Lock(timeout(t), "held")
	if err != nil {
		t.Fatal(err)
	}
	before := s.lastConn.Load()
	serial := func() string {
		raw, err := tls.Dial("tcp", s.opts.Listener.Addr().String(), &tls.Config{InsecureSkipVerify: true})
		if err != nil {
			t.Fatal(err)
		}
		defer raw.Close()
		return raw.ConnectionState().PeerCertificates[0].SerialNumber.String()
	}
	old := serial()
	issue(t, dir, certs.Request{Name: "server", Hosts: []string{"localhost"}, Replace: true})
	for serial() == old {
		if t.Context().Err() != nil {
			t.Fatal("the new certificate is not in use")
		}
		time.Sleep(10 * time.Millisecond)
	}
	if _, err := lock.Append(timeout(t), "file", []byte("x")); err != nil || !lock.Held() {
		t.Errorf("after the replacement: %v", err)
	}
	if now := s.lastConn.Load(); now != before {
		t.Errorf("%d clients have connected since", now-before)
	}
	if len(log.with("reloaded the TLS certificates")) == 0 {
		t.Error("the log does not tell")
	}
}

func TestIncompleteTLSSettings(t *testing.T) {
	whole := serverTLS(t, authority(t))
	for name, o := range map[string]TLS{
		"nothing": {}, "no authority": {Cert: whole.Cert, Key: whole.Key}, "no key": {Cert: whole.Cert, ClientCA: whole.ClientCA},
		"no certificate": {Key: whole.Key, ClientCA: whole.ClientCA}, "no such file": {Cert: "/nothing", Key: whole.Key, ClientCA: whole.ClientCA},
	} {
		if _, err := Open(Options{Dir: t.TempDir(), TLS: &o}); !errors.Is(err, ErrOptions) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// The log warns of a certificate that is about to end.
func TestCertificateAboutToExpire(t *testing.T) {
	dir := authority(t)
	p := issue(t, dir, certs.Request{Name: "server", Hosts: []string{"localhost"}, Lifetime: time.Minute})
	var log lines
	s := start(t, Options{
		Dir: t.TempDir(), TLS: &TLS{Cert: p.Cert, Key: p.Key, ClientCA: filepath.Join(dir, "ca.crt")}, Logger: slog.New(slog.NewTextHandler(&log, nil)),
	})
	defer s.stop()
	for len(log.with("a certificate expires soon")) == 0 {
		time.Sleep(time.Millisecond)
	}
	if got := log.with("a certificate expires soon"); len(got) != 1 || !strings.Contains(got[0], "of=server name=server") {
		t.Errorf("the log says %q", got)
	}
}

// A peer with a client's certificate gets no answer when it tries to vote or to forward a client.
func TestClientCannotPoseAsMember(t *testing.T) {
	dir := authority(t)
	var log lines
	s := start(t, Options{Dir: t.TempDir(), TLS: serverTLS(t, dir), Logger: slog.New(slog.NewTextHandler(&log, nil))})
	defer s.stop()
	alice := issue(t, dir, certs.Request{Name: "alice"})
	of := func(p certs.Paths) *listener.Certificates {
		store, err := certs.Open(certs.Files{CA: filepath.Join(dir, "ca.crt"), Cert: p.Cert, Key: p.Key}, nil)
		if err != nil {
			t.Fatal(err)
		}
		return &listener.Certificates{Store: store}
	}
	address := s.opts.Listener.Addr().String()
	for _, preface := range []string{transport.PeerPreface, transport.ForwardPreface} {
		for name, row := range map[string]struct {
			keys *listener.Certificates
			why  string
		}{
			"a client":     {of(alice), "does not allow this key usage"},
			"in the clear": {nil, "it does not use TLS"},
		} {
			before := len(log.with(row.why))
			raw, err := s.dial(t.Context(), "")
			if err != nil {
				t.Fatal(err)
			}
			if row.keys != nil {
				raw = tls.Client(raw, row.keys.Now().MemberConfig())
			}
			_, _ = raw.Write(append([]byte(preface), make([]byte, 42)...)) // a greeting; the server may have closed already
			if _, err := raw.Read(make([]byte, 1)); err == nil {
				t.Errorf("%s is a member", name)
			}
			_ = raw.Close()
			for len(log.with(row.why)) == before {
				time.Sleep(time.Millisecond)
			}
		}
	}
	if err := probe(t, address, s.opts); err != nil {
		t.Errorf("a member is refused: %v", err)
	}
	forwardTo(timeout(t), t, s.Server)
}

// With a secret the certificates may have any name, and be of any authority: the proofs are about the encrypted connection itself.
func TestSecretOverTLS(t *testing.T) {
	dir, other := authority(t), authority(t)
	s := start(t, Options{Dir: t.TempDir(), TLS: serverTLS(t, dir), PeerSecret: []byte("known to all")})
	defer s.stop()
	o := Options{TLS: serverTLS(t, other), PeerSecret: []byte("known to all"), Logger: slog.New(slog.DiscardHandler)}
	var err error
	if o.keys, err = o.certificates(); err != nil {
		t.Fatal(err)
	}
	address := s.opts.Listener.Addr().String()
	if err := probe(t, address, o); err != nil {
		t.Fatal(err)
	}
	for _, secret := range []string{"", "another"} {
		o.PeerSecret = []byte(secret)
		if err := probe(t, address, o); err == nil {
			t.Errorf("a member with the secret %q", secret)
		}
	}
}

// TestUnauthenticatedBodyIsNotRead: who has shown neither certificate nor token hears so when his headers have come.
func TestUnauthenticatedBodyIsNotRead(t *testing.T) {
	s := start(t, Options{Dir: t.TempDir(), TLS: serverTLS(t, authority(t))})
	defer s.stop()
	<-s.Serving()
	c := tls.Client(s.dialRaw(), &tls.Config{InsecureSkipVerify: true})
	defer c.Close()
	if _, err := io.WriteString(c, "POST /v1/locks/l/acquire HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: 1000000\r\n\r\n{"); err != nil {
		t.Fatal(err)
	}
	r, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	if body, _ := io.ReadAll(r.Body); r.StatusCode != http.StatusForbidden || !strings.Contains(string(body), "the client presented no certificate") {
		t.Errorf("answered %d %s", r.StatusCode, body)
	}
}
