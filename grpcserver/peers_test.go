package grpcserver

import (
	"context"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/grpcserver/internal/transport"
	"dlm/replica/admission"
)

// visitor is a server that only says who it is.
type visitor struct{ id transport.Identity }

func (v visitor) Identity() transport.Identity { return v.id }
func (visitor) Met(admission.Encounter) error  { return nil }
func (visitor) Deliver(uint64, []byte) bool    { return true }
func (visitor) PeerLost(uint64)                {}

func (v visitor) Hello() *dlmv1.PeerHello {
	if v.id.Member == 0 {
		return &dlmv1.PeerHello{Process: 1, Phase: admission.New}
	}
	return &dlmv1.PeerHello{Process: 1, Phase: admission.Running, ClusterId: v.id.Cluster[:], Member: v.id.Member}
}

func visit(t *testing.T, o Options, as transport.Identity) *transport.Mesh {
	m := transport.New(visitor{as}, systemNetwork{}, o.credentials(), slog.New(slog.DiscardHandler))
	t.Cleanup(m.Close)
	return m
}

// probe greets a server with the credentials of o.
func probe(t *testing.T, address string, o Options) error {
	return visit(t, o, transport.Identity{}).Probe(t.Context(), nil, []string{address}, nil)[0].Err
}

// forwardTo opens a connection to s as a follower does for a client.
func forwardTo(ctx context.Context, t *testing.T, s *Server) net.Conn {
	t.Helper()
	<-s.Serving()
	m := visit(t, s.opts, transport.Identity{Cluster: s.self.Cluster, Member: 7})
	m.SetMembers(7, []*dlmv1.Member{{Id: s.self.Member, Address: s.opts.Listener.Addr().String()}})
	for {
		c, err := m.DialForward(ctx, s.self.Member)
		if err == nil {
			t.Cleanup(func() { _ = c.Close() })
			return c
		}
		if time.Sleep(time.Millisecond); ctx.Err() != nil {
			t.Fatal(err)
		}
	}
}

// A peer that hangs up was not refused, and one with a wrong proof was.
func TestRefusedClientIsLogged(t *testing.T) {
	var log lines
	s := start(t, Options{Dir: t.TempDir(), PeerSecret: []byte("known to all"), Logger: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))})
	defer s.stop()
	<-s.Serving()
	const greeting, proof = 16 + 8 + 16, 32
	greet := func(answer []byte) {
		raw := s.dialRaw()
		defer raw.Close()
		if _, err := raw.Write(append([]byte(transport.PeerPreface), make([]byte, greeting+2)...)); err != nil {
			t.Fatal(err)
		}
		if _, err := io.ReadFull(raw, make([]byte, greeting+proof)); err != nil {
			t.Fatal(err)
		}
		if _, err := raw.Write(answer); err != nil {
			t.Fatal(err)
		}
	}
	until := func(text string) {
		for len(log.with(text)) == 0 {
			time.Sleep(time.Millisecond)
		}
	}
	greet(nil)
	until("hung up")
	greet(make([]byte, proof))
	until("was refused")
	if found := log.with("was refused"); len(found) != 1 || !strings.Contains(found[0], "secret") {
		t.Errorf("the log says %q", found)
	}
}
