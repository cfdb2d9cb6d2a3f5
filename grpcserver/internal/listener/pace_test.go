package listener

import (
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"dlm/internal/certs"
)

const echoPreface = "echoecho"

// pacedPort is a TLS port that echoes what its clients send. A round of its pacer lasts until the
// test sends to endRound.
type pacedPort struct {
	*Mux
	t        *testing.T
	endRound chan struct{}
}

func newCertificates(t testing.TB) *Certificates {
	dir, log := t.TempDir(), slog.New(slog.DiscardHandler)
	ca, err := certs.CreateCA(dir, "test", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	own, _, err := certs.Issue(dir, certs.Request{Name: "server", Hosts: []string{"localhost"}, Lifetime: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	store, err := OpenCertificates(certs.Files{CA: ca.Cert, Cert: own.Cert, Key: own.Key}, false, log)
	if err != nil {
		t.Fatal(err)
	}
	return store
}

func newPacedPort(t *testing.T) pacedPort {
	store, log := newCertificates(t), slog.New(slog.DiscardHandler)
	echo := func(c *Conn) {
		_ = c.SetDeadline(time.Time{})
		_, _ = io.Copy(c, c)
	}
	endRound := make(chan struct{})
	m := New(Config{
		Limit: 100, Certificates: store, Protocols: map[string]func(*Conn){echoPreface: echo}, Log: log,
		Yield: func() { <-endRound },
	}, nil)
	t.Cleanup(m.CloseAll)
	t.Cleanup(func() { close(endRound) })
	return pacedPort{m, t, endRound}
}

// fillRound connects clients until one has to wait, and returns that one.
func (p pacedPort) fillRound() (waiting chan struct{}) {
	for range 50 {
		if served := p.connect(nil); !isClosed(served) {
			return served
		}
	}
	p.t.Fatal("no client waits for a busy server")
	return nil
}

// dial returns the client's end of a new connection, before its handshake.
func (p pacedPort) dial(adjust func(*tls.Config)) *tls.Conn {
	near, far := net.Pipe()
	c := &Conn{Conn: far, mux: p.Mux}
	p.track(c)
	_ = c.SetDeadline(time.Now().Add(ConnectTimeout)) // as gRPC does
	go func() { _, _, _ = p.ServerHandshake(accepted{c}) }()
	config := p.config.Certificates.Now().ClientConfig("localhost")
	if adjust != nil {
		adjust(config)
	}
	return tls.Client(near, config)
}

func (p pacedPort) say(c *tls.Conn, text string) {
	if _, err := io.WriteString(c, text); err != nil {
		p.t.Error(err)
	}
}

func (p pacedPort) wantEcho(c *tls.Conn) {
	p.say(c, "x")
	if _, err := c.Read(make([]byte, 1)); err != nil {
		p.t.Error(err)
	}
}

// connect starts a client, and closes served when the server has answered it.
func (p pacedPort) connect(adjust func(*tls.Config)) (served chan struct{}) {
	c, served := p.dial(adjust), make(chan struct{})
	go func() {
		defer close(served)
		p.say(c, echoPreface)
		p.wantEcho(c)
	}()
	synctest.Wait()
	return served
}

func isClosed(c chan struct{}) bool {
	synctest.Wait()
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// While the server is busy, established clients are served. New ones wait, however long that takes.
func TestEstablishedClientsGoBeforeHandshakes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPacedPort(t)
		holder := p.dial(nil)
		p.say(holder, echoPreface)

		newcomer := p.fillRound()
		time.Sleep(2 * ConnectTimeout)
		p.wantEcho(holder)
		if isClosed(newcomer) {
			t.Error("a handshake ran out of turn")
		}
		p.endRound <- struct{}{}
		<-newcomer
	})
}

func TestMembersGoBeforeClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPacedPort(t)
		client := p.fillRound()
		member := p.connect(func(c *tls.Config) { c.NextProtos = append(c.NextProtos, certs.PeerHint) })
		if !isClosed(member) {
			t.Error("a member's handshake waits behind a client's")
		}
		p.endRound <- struct{}{}
		<-client
	})
}

func TestSilentClientKeepsNoTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, resume := newPacedPort(t), make(chan struct{})
		defer close(resume)
		const silent = 20
		for range silent {
			p.connect(func(c *tls.Config) {
				c.VerifyConnection = func(tls.ConnectionState) error { <-resume; return nil }
			})
			p.endRound <- struct{}{}
			synctest.Wait() // or the next client would join the round that is ending
		}
		if !isClosed(p.connect(nil)) {
			t.Error("clients that stop in their handshakes delay the next")
		}
		for range silent {
			resume <- struct{}{}
		}
		synctest.Wait()
	})
}

func TestHasHungUp(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	near, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	far, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer far.Close()
	if hasHungUp(far) {
		t.Error("a silent client counts as gone")
	}
	_ = near.Close()
	_, _ = far.Read(make([]byte, 1)) // waits for the FIN
	if !hasHungUp(far) {
		t.Error("a client that has left counts as present")
	}
}
