package forward

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/grpcserver/internal/listener"
	"dlm/grpcserver/internal/transport"
	"dlm/replica/relay"
	"dlm/wire"
)

// A client waits at the door for a leader, and is told after a while why there is none.
const (
	// electionTime is how long a member may know no leader before it says so: an election takes less. The library's clients wait as long at
	// each attempt, whoever leads: that is shorter than they wait for the first word, so they hear why.
	ElectionTime = 1500 * time.Millisecond
	// leaderPatience is how long others wait for a leader that is known.
	leaderPatience = 5 * time.Second
)

// errElsewhere ends a connection that another member has passed on and that is not for this one. That member looks for the leader.
var errElsewhere = errors.New("grpcserver: another member is the leader")

// route decides who serves a client that has connected here: this server, or the leader, to whom its connection is then passed on. first is
// what the client has said so far. It returns when that is decided: pass is nil if this server does. If nobody can, this server tells the client
// why.
func (g *Router) Route(c *listener.Conn, first []byte, relayed bool) (pass func(), why, err error) {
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
			g.Mux.EndForward()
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
			if room = room || g.Mux.BeginForward(); !room {
				return nil, listener.ErrFull, nil
			}
			if leader, err := g.greetIn(v, c, first); err == nil {
				if string(first) == wire.TokenPreface && !g.Private(leader) {
					_ = leader.Close()
					return nil, errTokenStays, nil
				}
				room = false
				return func() {
					defer g.Mux.EndForward()
					g.pass(c, leader, conn, first)
				}, nil, nil
			}
			if conn.Broke() == relay.Close {
				return nil, nil, errElsewhere
			}
		}
		waited := time.Since(began)
		enough := waited >= leaderPatience || library && waited >= ElectionTime ||
			!library && v.Leader == 0 && time.Since(v.since) >= ElectionTime
		switch {
		case enough && v.Leader != 0 && v.Leader != v.Self:
			return nil, errCutOff, nil
		case enough:
			return nil, g.Why(), nil
		}
		decide = conn.Decide
		select {
		case <-v.changed:
		case <-time.After(relay.Pause):
			decide = conn.Retry
		case <-g.Stop:
			return nil, nil, listener.ErrStopping
		case <-g.Cut:
			return nil, nil, listener.ErrStopping
		}
	}
}

// greetIn connects to the leader of a view, and tells it who the client is and what it has sent. It
// gives up when the view changes, because a frozen leader accepts connections too.
func (g *Router) greetIn(v *View, client *listener.Conn, first []byte) (net.Conn, error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() {
		select {
		case <-v.changed:
			cancel()
		case <-g.Cut:
			cancel()
		case <-ctx.Done():
		}
	}()
	leader, err := g.Mesh.DialForward(ctx, v.Leader)
	if err != nil {
		return nil, err
	}
	if _, err := leader.Write(client.ForwardHeader(first)); err != nil {
		return nil, errors.Join(err, leader.Close())
	}
	return leader, nil
}

// pass connects the client with the leader until one of them ends it, or a newer one leads: the client then connects again.
func (g *Router) pass(client, leader net.Conn, conn *relay.Conn, first []byte) {
	listener.DetectSilence(client)
	listener.DetectSilence(leader)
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
			case <-g.Stop: // another member takes the client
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

// view is what the node knows of the group, until changed is closed.
type View struct {
	relay.View
	Serves  bool // it answers those who are connected, also while it hands over: Leads is for those who come anew
	Sole    bool // it is the only voter
	Members *dlmv1.Members
	since   time.Time // when this leader became known, or the one before unknown
	changed chan struct{}
}

// Config connects a Router with its server.
type Config struct {
	Mesh *transport.Mesh
	Mux  *listener.Mux
	// Private reports whether nobody else can read what is sent on a connection to the leader.
	Private func(leader net.Conn) bool
	// Why says why the server does not serve.
	Why func() error
	// Warn logs what a client can cause, at a limited rate.
	Warn func(text string, args ...any)
	// Stop is closed when the server begins to shut down, and Cut when it ends all connections.
	Stop, Cut <-chan struct{}
}

// Router serves or forwards each client connection. It is safe for concurrent use.
type Router struct {
	Config
	seen atomic.Pointer[View]
}

// View returns the last view that was published, or nil while the server is alone.
func (g *Router) View() *View { return g.seen.Load() }

// Publish replaces the view, unless nothing has changed. Only one goroutine at a time may call it.
func (g *Router) Publish(now relay.View, serves, sole bool, members *dlmv1.Members) {
	old := g.seen.Load()
	if old != nil && old.View == now && old.Serves == serves && old.Sole == sole && old.Members == members {
		return
	}
	next := &View{View: now, Serves: serves, Sole: sole, Members: members, since: time.Now(), changed: make(chan struct{})}
	if old != nil && old.Leader == now.Leader {
		next.since = old.since
	}
	g.seen.Store(next)
	if old != nil {
		close(old.changed)
	}
}

var errCutOff = status.Error(codes.Unavailable, "the server is running but cannot reach the leader: see its log for the cause")
