package listener

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/test/bufconn"

	"dlm/wire"
)

// Whoever comes while the door is being closed is not let in, however far it has come.
func TestShutdownRefusesConnections(t *testing.T) {
	m := New(Config{Limit: 100, Yield: func() {}, Protocols: map[string]func(*Conn){wire.Preface: func(*Conn) { t.Error("a connection was served") }}, Log: slog.New(slog.DiscardHandler)}, nil)
	l := bufconn.Listen(1 << 10)
	defer l.Close()
	comes := func() (outside, inside net.Conn) {
		dialed := make(chan net.Conn)
		go func() {
			c, _ := l.Dial()
			dialed <- c
		}()
		inside, err := m.Wrap(l).Accept()
		if err != nil {
			t.Fatal(err)
		}
		return <-dialed, inside
	}
	early, inside := comes()
	m.closed = true // and it is not cut off yet
	if _, err := io.WriteString(early, wire.Preface); err != nil {
		t.Fatal(err)
	}
	if _, _, err := m.ServerHandshake(inside); !errors.Is(err, ErrStopping) {
		t.Errorf("the handshake of one that had come before: %v", err)
	}
	_ = inside.Close()
	late, _ := comes()
	_ = late.SetReadDeadline(time.Now().Add(time.Minute))
	if _, err := late.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("one that comes now: %v", err)
	}
	if len(m.conns) != 0 {
		t.Errorf("%d connections are known", len(m.conns))
	}
}

func TestDivideFiles(t *testing.T) {
	for _, c := range []struct {
		limit uint64
		want  Budget
	}{
		{1 << 63, Budget{96, 1<<31 - 1 - 64 - 256, 72}},
		{65536, Budget{96, 65216, 72}},
		{1024, Budget{90, 720, 68}},
		{256, Budget{18, 144, 20}},
		{100, Budget{3, 28, 10}},
		{64, Budget{1, 4, 8}}, // the disk may have to wait
		{0, Budget{1, 4, 8}},
	} {
		if got := DivideFiles(c.limit); got != c.want {
			t.Errorf("of %d: %+v, want %+v", c.limit, got, c.want)
		}
	}
}

type remote struct {
	net.Conn
	at net.Addr
}

func (r remote) RemoteAddr() net.Addr { return r.at }

func TestTokensStayPrivate(t *testing.T) {
	for at, want := range map[net.Addr]bool{
		&net.TCPAddr{IP: net.IPv4(127, 0, 0, 9)}: true, &net.TCPAddr{IP: net.IPv6loopback}: true, &net.UnixAddr{Name: "@"}: true,
		&net.TCPAddr{IP: net.IPv4(192, 0, 2, 1)}: false,
	} {
		if got := isPrivate(&Conn{Conn: remote{at: at}}); got != want {
			t.Errorf("from %v: %v", at, got)
		}
	}
	for header, want := range map[string]string{
		"Bearer dlm_x": "dlm_x", "bearer  dlm_x ": "dlm_x", "Bearer eyJ": "", "Basic dlm_x": "", "Bearer": "", "": "",
	} {
		if token, shown := tokenOf(header); shown != (want != "") || shown && token != want {
			t.Errorf("%q: %q, %v", header, token, shown)
		}
	}
	for _, bad := range []string{"", "\x01\x00\x00\x00\x01x", "\x03\x00\x00\x00\x00", "\x03\xff\xff\xff\xff", "\x03\x00\x00\x00\x09half"} {
		if token, err := wire.ReadToken(strings.NewReader(bad)); err == nil {
			t.Errorf("%q: the token %q", bad, token)
		}
	}
	if _, err := wire.ReadToken(io.MultiReader(strings.NewReader("\x03\x00\x00\x00\x01x"), nil)); err != nil {
		t.Error(err)
	}
	if who := Caller(context.Background()); who != "" {
		t.Errorf("nobody is %q", who)
	}
}

func TestClientsFollowFromMemory(t *testing.T) {
	for memory, want := range map[int64]int64{0: 256, 1 << 30: 21845, 8 << 30: 174762} {
		if got := ClientsIn(memory, false); got != want {
			t.Errorf("%d clients fit into %d bytes, want %d", got, memory, want)
		}
	}
	if got := ClientsIn(1<<30, true); got != 16384 {
		t.Errorf("%d clients with TLS fit into 1 GiB, want 16384", got)
	}
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(100 << 20))
	if got := MemoryLimit(); got != 100<<20 {
		t.Errorf("the memory limit is %d, want that of the runtime", got)
	}
}
