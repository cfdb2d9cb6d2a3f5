package grpcserver

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"dlm/replica/relay"
	"dlm/wire"
)

// A client waits at the door for a leader, and is told after a while why there is none.
const (
	// electionTime is how long a member may know no leader before it says so: an election takes less. The library's clients wait as long at
	// each attempt, whoever leads: that is shorter than they wait for the first word, so they hear why.
	electionTime = 1500 * time.Millisecond
	// leaderPatience is how long others wait for a leader that is known.
	leaderPatience = 5 * time.Second
)

// errElsewhere ends a connection that another member has passed on and that is not for this one. That member looks for the leader.
var errElsewhere = errors.New("grpcserver: another member is the leader")

// route decides who serves a client that has connected here: this server, or the leader, to whom its connection is then passed on. first is
// what the client has said so far. It returns when that is decided: pass is nil if this server does. If nobody can, this server tells the client
// why.
func (g *group) route(c *doorConn, first []byte, relayed bool) (pass func(), why, err error) {
	if g.seen.Load() == nil {
		return nil, nil, nil // alone
	}
	conn := relay.New(relayed)
	began := time.Now()
	library := string(first) == wire.Preface || string(first) == wire.TokenPreface
	decide := conn.Decide
	room := false // for a connection to the leader, that nobody has yet
	defer func() {
		if room {
			g.s.door.endPass()
		}
	}()
	for {
		v := g.seen.Load()
		switch decide(v.View) {
		case relay.Serve:
			return nil, nil, nil
		case relay.Close:
			return nil, nil, errElsewhere
		case relay.Pass:
			if room = room || g.s.door.beginPass(); !room {
				return nil, errCrowded, nil
			}
			if leader, err := g.greetIn(v, c.who, c.exposed, first); err == nil {
				if string(first) == wire.TokenPreface && !g.isPrivate(leader) {
					_ = leader.Close()
					return nil, errTokenStays, nil
				}
				room = false
				return func() {
					defer g.s.door.endPass()
					g.pass(c, leader, conn, first)
				}, nil, nil
			}
			if conn.Broke() == relay.Close {
				return nil, nil, errElsewhere
			}
		}
		waited := time.Since(began)
		enough := waited >= leaderPatience || library && waited >= electionTime ||
			!library && v.Leader == 0 && time.Since(v.since) >= electionTime
		switch {
		case enough && v.Leader != 0 && v.Leader != v.Self:
			return nil, errCutOff, nil
		case enough:
			return nil, g.s.why(), nil
		}
		decide = conn.Decide
		select {
		case <-v.changed:
		case <-time.After(relay.Pause):
			decide = conn.Retry
		case <-g.s.stop:
			return nil, nil, errStopping
		case <-g.s.cut:
			return nil, nil, errStopping
		}
	}
}

// greetIn connects to the leader of a view, and tells it who the client is and what it has sent. It
// gives up when the view changes, because a frozen leader accepts connections too.
func (g *group) greetIn(v *view, who string, exposed bool, first []byte) (net.Conn, error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() {
		select {
		case <-v.changed:
			cancel()
		case <-g.s.cut:
			cancel()
		case <-ctx.Done():
		}
	}()
	leader, err := g.mesh.DialForward(ctx, v.Leader)
	if err != nil {
		return nil, err
	}
	said := []byte{0}
	if exposed {
		said[0] = 1
	}
	said = binary.LittleEndian.AppendUint16(said, uint16(len(who)))
	if _, err := leader.Write(append(append(said, who...), first...)); err != nil {
		return nil, errors.Join(err, leader.Close())
	}
	return leader, nil
}

// relayed is the other side of greetIn, behind the preface: what the client has said. The connection is the client's from then on.
func (s *Server) relayed(c *doorConn) (first []byte, err error) {
	if err := s.withPeer(c, s.group.mesh.AcceptForward); err != nil {
		return nil, err
	}
	_ = c.SetDeadline(time.Now().Add(connectTimeout))
	var head [3]byte
	if _, err := io.ReadFull(c, head[:]); err != nil {
		return nil, err
	}
	c.exposed = head[0] != 0
	who, first := make([]byte, binary.LittleEndian.Uint16(head[1:])), make([]byte, len(wire.Preface))
	if _, err := io.ReadFull(c, who); err != nil {
		return nil, err
	}
	if _, err := io.ReadFull(c, first); err != nil {
		return nil, err
	}
	c.refused = nil // the certificate at the other end was the member's
	if c.who = ""; c.secure != nil {
		c.who = string(who) // a member that does not encrypt has seen no client's certificate
	}
	if c.secure != nil && c.who == "" {
		c.refused = errNoCertificate
	}
	return first, c.SetDeadline(time.Now().Add(connectTimeout))
}

// pass connects the client with the leader until one of them ends it, or a newer one leads: the client then connects again.
func (g *group) pass(client, leader net.Conn, conn *relay.Conn, first []byte) {
	noticeSilence(client)
	noticeSilence(leader)
	_ = client.SetDeadline(time.Time{}) // that of the handshake
	var mu sync.Mutex                   // guards conn
	ended := make(chan struct{})
	end := sync.OnceFunc(func() {
		close(ended)
		_ = leader.Close()
		_ = client.Close()
	})
	defer end()
	go func() {
		defer end()
		g.sendOn(leader, client, first)
	}()
	go func() {
		for {
			v := g.seen.Load()
			mu.Lock()
			action := conn.Decide(v.View)
			mu.Unlock()
			if action != relay.Stay && action != relay.Wait {
				end()
				return
			}
			select {
			case <-v.changed:
			case <-ended:
				return
			case <-g.s.stop: // another member takes the client
				end()
				return
			}
		}
	}()
	_, _ = io.Copy(client, heardFirst{leader, func() {
		mu.Lock()
		conn.Heard()
		mu.Unlock()
	}})
}

// heardFirst tells of the first bytes that come.
type heardFirst struct {
	io.Reader
	tell func()
}

func (h heardFirst) Read(b []byte) (int, error) {
	n, err := h.Reader.Read(b)
	if n > 0 {
		h.tell()
	}
	return n, err
}
