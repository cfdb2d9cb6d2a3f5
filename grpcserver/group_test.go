package grpcserver

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"sync"
	"testing"
	"time"

	"dlm/client"
	"dlm/test/kit/ports"
	"dlm/test/kit/rig"
)

// comrade is a member of a group on this machine, which is started anew as often as it asks for that.
type comrade struct {
	t       testing.TB
	o       Options
	address string
	ended   chan error
	started chan struct{} // closed when its directory is open for the first time
	anew    chan struct{} // and for the second time

	listenAgain func(address string) (net.Listener, error)
	running     sync.WaitGroup

	mu      sync.Mutex
	s       *Server
	stopped bool
}

func startMember(t *testing.T, join ...string) *comrade {
	t.Helper()
	return startMemberOn(t, t.TempDir(), join...)
}

func startMemberOn(t *testing.T, dir string, join ...string) *comrade {
	t.Helper()
	l, err := rig.Listen()
	if err != nil {
		t.Fatal(err)
	}
	c := newMember(t, dir, l, join...)
	c.run(l)
	<-c.started
	return c
}

// startMemberAt says at which address others know it, and may have to wait for them.
func startMemberAt(t *testing.T, dir string, l net.Listener, join ...string) *comrade {
	t.Helper()
	c := newMember(t, dir, l, join...)
	c.o.Advertise = c.address
	c.run(l)
	return c
}

func newMember(t testing.TB, dir string, l net.Listener, join ...string) *comrade {
	c := &comrade{t: t, address: l.Addr().String(), ended: make(chan error, 1), started: make(chan struct{}), anew: make(chan struct{})}
	c.o = Options{Dir: dir, Join: join, SegmentBytes: 1 << 20, PeerSecret: []byte("known to all"), Logger: slog.New(slog.NewTextHandler(os.Stderr, nil)).With("at", c.address)}
	c.listenAgain = ports.ListenAgain
	t.Cleanup(c.stop)
	return c
}

// stop returns when the member has let go of its directory and its port, also if it is just opening them.
func (c *comrade) stop() {
	c.mu.Lock()
	s := c.s
	c.stopped = true
	c.mu.Unlock()
	if s != nil {
		s.Stop()
	}
	over := make(chan struct{})
	go func() {
		c.running.Wait()
		close(over)
	}()
	select {
	case <-over:
	case <-time.After(time.Minute):
		c.t.Errorf("%s does not stop: does it still wait for a cluster to join?", c.address)
	}
}

func (c *comrade) run(l net.Listener) {
	ensureCluster(c.t, c.o)
	c.runAsItIs(l)
}

func (c *comrade) runAsItIs(l net.Listener) {
	c.running.Go(func() {
		var err error
		for starts := 1; ; starts++ {
			if starts > 1 {
				if l, err = c.listenAgain(c.address); err != nil {
					c.ended <- err
					return
				}
			}
			o := c.o
			o.Listener = l
			s, err := Open(o)
			if err != nil {
				_ = l.Close()
				c.ended <- err
				return
			}
			c.mu.Lock()
			c.s = s
			stopped := c.stopped
			c.mu.Unlock()
			if stopped {
				s.Stop() // Serve returns at once
			}
			switch starts {
			case 1:
				close(c.started)
			case 2:
				close(c.anew)
			}
			if err := s.Serve(); !errors.Is(err, ErrRestart) {
				c.ended <- err
				return
			}
		}
	})
}

func (c *comrade) server() *Server {
	<-c.started
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.s
}

// waitForState waits until a member that joins has started anew from the leader's state. That start ends its connections and closes its port
// for a moment.
func (c *comrade) waitForState() {
	c.t.Helper()
	select {
	case <-c.anew:
	case <-time.After(time.Minute):
		c.t.Fatalf("%s does not get the leader's state", c.address)
	}
}

// voters is how many members vote, as this one knows.
func (c *comrade) voters() int {
	l := c.server().loop
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.node.Members().GetVotersOutgoing()) > 0 {
		return 0
	}
	return len(l.node.Members().GetVoters())
}

// Two servers join one that serves. Its client notices nothing. Then it dies, and the client, which knows another address, keeps its lock.
func TestGroup(t *testing.T) {
	first := startMember(t)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	dial := func(addresses ...string) *client.Client {
		c, err := client.Dial(addresses[0], client.WithServers(addresses[1:]...))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
	early, err := dial(first.address).OpenSession(ctx)
	if err != nil {
		t.Fatal(err)
	}
	held, err := early.Lock(ctx, "before")
	if err != nil {
		t.Fatal(err)
	}
	second, third := startMember(t, first.address), startMember(t, first.address)
	all := []*comrade{first, second, third}
	for _, m := range all {
		for m.voters() != 3 {
			if ctx.Err() != nil {
				t.Fatalf("%s knows %d voters", m.address, m.voters())
			}
			time.Sleep(10 * time.Millisecond)
		}
	}
	if !held.Held() {
		t.Error("a lock was lost while the group grew")
	}
	s, err := dial(second.address, third.address).OpenSession(ctx, client.WithTTL(20*time.Second))
	if err != nil {
		t.Fatal(err)
	}
	lock, err := s.Lock(ctx, "through a follower")
	if err != nil {
		t.Fatal(err)
	}
	first.server().inbox.put(event{kind: eventAbort, err: context.Canceled})
	<-first.ended
	next, err := s.Lock(ctx, "after the failover")
	if err != nil {
		t.Fatal(err)
	}
	if !lock.Held() || next.Token() <= lock.Token() || lock.Token() <= held.Token() {
		t.Errorf("held: %v; tokens %d, %d, %d", lock.Held(), held.Token(), lock.Token(), next.Token())
	}
}
