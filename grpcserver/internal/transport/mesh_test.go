package transport

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/internal/peersecret"
	"dlm/replica"
	"dlm/replica/admission"
)

// pipes is a network in virtual time.
type pipes struct {
	t *testing.T

	mu        sync.Mutex
	servers   map[string]*server
	names     map[string][]string
	lookup    time.Duration
	blackhole *atomic.Bool // of the connections made so far
	processes uint64
	dialTakes time.Duration
}

func withPipes(t *testing.T, test func(*pipes)) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(silenceLimit) }) // for reads on silenced connections
		test(&pipes{t: t, servers: map[string]*server{}, names: map[string][]string{}, blackhole: new(atomic.Bool)})
	})
}

func (p *pipes) LookupHost(ctx context.Context, host string) ([]string, error) {
	p.mu.Lock()
	hosts, takes := p.names[host], p.lookup
	p.mu.Unlock()
	select {
	case <-time.After(takes):
		return hosts, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// lossy drops what is written while its flag is set. The other side does not learn of a close then.
type lossy struct {
	net.Conn
	drops *atomic.Bool
}

func (c lossy) Write(b []byte) (int, error) {
	if c.drops.Load() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (c lossy) Close() error {
	if c.drops.Load() {
		return c.SetDeadline(time.Now())
	}
	return c.Conn.Close()
}

func (p *pipes) DialContext(ctx context.Context, _, address string) (net.Conn, error) {
	p.mu.Lock()
	s, drops, takes := p.servers[address], p.blackhole, p.dialTakes
	p.mu.Unlock()
	select {
	case <-time.After(takes):
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if s == nil || s.ctx.Err() != nil {
		return nil, syscall.ECONNREFUSED
	}
	here, there := net.Pipe()
	go func() {
		stop := context.AfterFunc(p.t.Context(), func() { _ = there.Close() }) // the preface may be dropped
		_, err := io.ReadFull(there, make([]byte, len(PeerPreface)))
		stop()
		if err == nil {
			_ = s.Accept(Incoming{Conn: lossy{there, drops}}, func() bool { return true })
		}
	}()
	return lossy{here, drops}, nil
}

// silence makes all existing connections drop everything, for good.
func (p *pipes) silence() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.blackhole.Store(true)
	p.blackhole = new(atomic.Bool)
}

// server is a Mesh with a Host that takes notes.
type server struct {
	*Mesh
	id      Identity
	process uint64

	notes     sync.Mutex
	got       []string
	lost      []uint64
	duplicate bool
}

func (p *pipes) start(cluster byte, member uint64, address string, members ...*dlmv1.Member) *server {
	p.mu.Lock()
	p.processes++
	s := &server{id: Identity{[16]byte{cluster}, member, address}, process: p.processes}
	s.Mesh = New(s, p, Credentials{Secrets: peersecret.Parse([]byte("secret"))}, slog.New(slog.DiscardHandler))
	p.servers[address] = s
	p.mu.Unlock()
	p.t.Cleanup(s.Close)
	s.SetMembers(member, members)
	return s
}

func (s *server) Identity() Identity { return s.id }

func (s *server) Hello() *dlmv1.PeerHello {
	return &dlmv1.PeerHello{ClusterId: s.id.Cluster[:], Member: s.id.Member, Address: s.id.Address, Process: s.process, Phase: admission.Running}
}

func (s *server) Met(e admission.Encounter) error {
	s.notes.Lock()
	defer s.notes.Unlock()
	s.duplicate = s.duplicate || e.Peer.GetDuplicate()
	return nil
}

// slowMessage takes a second to receive.
const slowMessage = "slow"

func (s *server) Deliver(_ uint64, data []byte) bool {
	if string(data) == slowMessage {
		time.Sleep(time.Second)
	}
	s.notes.Lock()
	defer s.notes.Unlock()
	s.got = append(s.got, string(data))
	return true
}

func (s *server) PeerLost(member uint64) {
	s.notes.Lock()
	defer s.notes.Unlock()
	s.lost = append(s.lost, member)
}

// after lets time pass, and returns what the server has noted.
func (s *server) after(d time.Duration) (got []string, lost []uint64, duplicate bool) {
	time.Sleep(d)
	synctest.Wait()
	s.notes.Lock()
	defer s.notes.Unlock()
	return slices.Clone(s.got), slices.Clone(s.lost), s.duplicate
}

// reaches reports whether a message that is sent after a pause arrives.
func (s *server) reaches(other *server, pause time.Duration) bool {
	before, _, _ := other.after(pause)
	s.Send([]replica.PeerFrame{{To: other.id.Member, Data: []byte("hello")}})
	now, _, _ := other.after(0)
	return len(now) > len(before)
}

const addressA, addressB, addressC = "10.0.0.1:1", "10.0.0.2:1", "10.0.0.3:1"

func at(id uint64, address string) *dlmv1.Member { return &dlmv1.Member{Id: id, Address: address} }

func TestSilentConnectionIsReplaced(t *testing.T) {
	withPipes(t, func(p *pipes) {
		b, a := p.start(1, 2, addressB), p.start(1, 1, addressA, at(2, addressB))
		if !a.reaches(b, time.Minute) {
			p.t.Fatal("no link")
		}
		p.silence()
		if a.reaches(b, 0) || !a.reaches(b, silenceLimit+RedialEvery) {
			p.t.Error("the link has not been redialed")
		}
		if _, lost, _ := a.after(0); len(lost) > 0 {
			p.t.Error("silence was taken for an exit")
		}
	})
}

func TestControlOvertakesBulk(t *testing.T) {
	withPipes(t, func(p *pipes) {
		b, a := p.start(1, 2, addressB), p.start(1, 1, addressA, at(2, addressB))
		time.Sleep(time.Second)
		a.Send([]replica.PeerFrame{{To: 2, Data: []byte(slowMessage), Bulk: true}, {To: 2, Data: []byte("next"), Bulk: true}})
		if !a.reaches(b, time.Millisecond) {
			p.t.Error("a control message waits behind bulk data")
		}
		if got, _, _ := b.after(time.Second); !slices.Equal(got, []string{"hello", slowMessage, "next"}) {
			p.t.Errorf("received %q", got)
		}
	})
}

func TestSlowPathIsConnected(t *testing.T) {
	withPipes(t, func(p *pipes) {
		p.dialTakes = 2 * dialTimeout
		b, a := p.start(1, 2, addressB), p.start(1, 1, addressA, at(2, addressB))
		if !a.reaches(b, p.dialTakes) {
			p.t.Error("no link")
		}
	})
}

// An empty server without --join waits 2 s for members before it creates a second cluster.
func TestStalledHandshakeDoesNotDelayTheNext(t *testing.T) {
	withPipes(t, func(p *pipes) {
		p.blackhole.Store(true)
		b, a := p.start(1, 2, addressB), p.start(1, 1, addressA, at(2, addressB))
		if a.reaches(b, time.Millisecond) {
			p.t.Fatal("the first handshake has not stalled")
		}
		p.silence()
		if !a.reaches(b, 2*time.Second) {
			p.t.Error("the link waits for the stalled handshake")
		}
	})
}

func TestHealedPathIsFoundSoon(t *testing.T) {
	for outage := 5 * time.Second; outage < 10*time.Second; outage += 170 * time.Millisecond {
		withPipes(t, func(p *pipes) {
			p.dialTakes = time.Hour
			b, a := p.start(1, 2, addressB), p.start(1, 1, addressA, at(2, addressB))
			time.Sleep(outage)
			p.mu.Lock()
			p.dialTakes = 0
			p.mu.Unlock()
			if !a.reaches(b, synEvery+RedialEvery) {
				p.t.Errorf("no link after an outage of %v", outage)
			}
		})
	}
}

// The name lists a dead address, another member and another cluster first, and resolves slowly.
func TestLinkFindsItsMember(t *testing.T) {
	withPipes(t, func(p *pipes) {
		p.names["b"], p.lookup = []string{"10.0.0.0", "10.0.0.3", "10.0.0.4", "10.0.0.9"}, 5*time.Second
		wrong := []*server{p.start(1, 3, addressC), p.start(2, 2, "10.0.0.4:1")}
		b, a := p.start(1, 2, "10.0.0.9:1"), p.start(1, 1, addressA, at(2, "b:1"))
		if !a.reaches(b, p.lookup) {
			p.t.Error("the member was not found")
		}
		for _, s := range wrong {
			if got, _, _ := s.after(0); len(got) > 0 {
				p.t.Errorf("%v got the message", s.id)
			}
		}
	})
}

func TestProcessExitIsReported(t *testing.T) {
	withPipes(t, func(p *pipes) {
		b, a := p.start(1, 2, addressB), p.start(1, 1, addressA, at(2, addressB), at(3, addressC))
		time.Sleep(time.Second)
		b.Close()
		for _, wait := range []time.Duration{0, time.Minute} { // at once, once, and not of a member that never ran
			if _, lost, _ := a.after(wait); !slices.Equal(lost, []uint64{2}) {
				p.t.Errorf("after %v the exits are %v", wait, lost)
			}
		}
	})
}

func TestOneProcessSpeaksForAMember(t *testing.T) {
	withPipes(t, func(p *pipes) {
		a, original := p.start(1, 1, addressA, at(2, addressB)), p.start(1, 2, addressB, at(1, addressA))
		time.Sleep(time.Second)
		clone := p.start(1, 2, addressC, at(1, addressA))
		if _, _, refused := clone.after(time.Second); !refused || clone.reaches(a, 0) || !a.reaches(original, 0) {
			p.t.Errorf("beside its original: told that it is a duplicate: %v", refused)
		}
		clone.Close()

		// The original's host vanishes, and the member starts elsewhere while its connections are open.
		p.silence()
		p.mu.Lock()
		delete(p.servers, addressB)
		p.mu.Unlock()
		original.Close()
		moved := p.start(1, 2, addressC, at(1, addressA))
		if _, _, refused := moved.after(silenceLimit + RedialEvery); refused || !moved.reaches(a, 0) || !a.reaches(moved, 0) {
			p.t.Errorf("after its original: told that it is a duplicate: %v", refused)
		}
	})
}

// A challenge is answered by a running process only, not by data that was sent before it.
func TestStaleKeepAliveProvesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		here, there := net.Pipe()
		c := newConn(here, here, &dlmv1.PeerHello{Process: 1}, "")
		go func() { _ = c.run(t.Context(), queues{}, nil) }()
		go func() { _, _ = io.Copy(io.Discard, there) }()
		go func() { _, _ = there.Write(slices.Concat(bytes.Repeat([]byte{0xff}, 4), make([]byte, 8))) }()
		if alive, err := c.alive(t.Context()); alive || err != nil {
			t.Errorf("alive: %v, %v", alive, err)
		}
	})
}

func TestLinkToAFormerMemberEnds(t *testing.T) {
	withPipes(t, func(p *pipes) {
		a := p.start(1, 1, addressA, at(2, addressB), at(3, addressC))
		a.SetMembers(1, []*dlmv1.Member{at(2, addressB)})
		a.after(linkIdle + RedialEvery)
		if a.Address(2) != addressB || a.Address(3) != "" {
			p.t.Errorf("links to %q and %q", a.Address(2), a.Address(3))
		}
	})
}

func TestProbeAsksEveryAddress(t *testing.T) {
	withPipes(t, func(p *pipes) {
		p.names["all"] = []string{"10.0.0.3", "10.0.0.2", "10.0.0.1"}
		a := p.start(1, 1, addressA)
		p.start(2, 2, addressB)
		got := a.Probe(p.t.Context(), []string{"all:1", "unknown:1"}, nil, nil)
		if len(got) != 4 || got[0].Peer.GetMember() != 1 || got[1].Peer.GetMember() != 2 || !errors.Is(got[2].Err, syscall.ECONNREFUSED) || got[3].Err == nil {
			p.t.Errorf("%v", got)
		}
	})
}

func TestProofIsBoundToItsChannel(t *testing.T) {
	one, other := prover{channel: []byte("one")}, prover{channel: []byte("other")}
	if bytes.Equal(one.proof([]byte("s"), dialerRole, greeting{}, greeting{}), other.proof([]byte("s"), dialerRole, greeting{}, greeting{})) {
		t.Error("a proof is valid on another connection")
	}
}
