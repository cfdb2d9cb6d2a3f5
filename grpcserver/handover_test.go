package grpcserver

import (
	"context"
	"errors"
	"testing"
	"time"

	"dlm/client"
	"dlm/replica/relay"
)

// The leader is stopped in order while a client works. The client keeps its lock.
func TestGracefulShutdown(t *testing.T) {
	first := startMember(t)
	all := []*comrade{first, startMember(t, first.address), startMember(t, first.address)}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	for _, m := range all {
		for m.voters() != 3 {
			if ctx.Err() != nil {
				t.Fatalf("%s knows %d voters", m.address, m.voters())
			}
			time.Sleep(10 * time.Millisecond)
		}
	}
	c, err := client.Dial(all[0].address, client.WithServers(all[1].address, all[2].address))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	s, err := c.OpenSession(ctx, client.WithTTL(20*time.Second))
	if err != nil {
		t.Fatal(err)
	}
	held, err := s.Lock(ctx, "held")
	if err != nil {
		t.Fatal(err)
	}
	leader := all[0]
	for _, m := range all {
		if v := m.server().router.View(); v != nil && v.Leads {
			leader = m
		}
	}
	leader.stop()
	if err := <-leader.ended; err != nil {
		t.Errorf("the leader has ended with %v", err)
	}
	next, err := s.Lock(ctx, "after")
	if err != nil {
		t.Fatal(err)
	}
	if !held.Held() || next.Token() <= held.Token() {
		t.Errorf("held: %v; tokens %d, %d", held.Held(), held.Token(), next.Token())
	}
}

// TestCallWhileTheLeaderStops: a call over HTTP or gRPC asks whether this server leads. While it hands over, and after that, nobody else loses his
// connection by it.
func TestCallWhileTheLeaderStops(t *testing.T) {
	leader := startMember(t)
	other := startMember(t, leader.address)
	other.waitForState()
	for began := time.Now(); leader.server().router.View() == nil; time.Sleep(10 * time.Millisecond) {
		if time.Since(began) > time.Minute {
			t.Fatal("nobody joins the leader")
		}
	}
	if !leader.serves() {
		t.Fatal("the leader refuses a client")
	}
	s := leader.server()
	clients := func() (n int) {
		_, open := s.mux.Open()
		for _, c := range open {
			if _, err := c.Conn.Write(nil); err == nil {
				n++
			}
		}
		return n
	}
	l := s.loop
	l.mu.Lock() // the node has no turn meanwhile
	defer l.mu.Unlock()
	l.stopping = true
	defer func() { l.stopping = false }() // or the node's goroutine ends before the server has told it to
	l.announce()
	if v := s.router.View(); v.Leads {
		t.Error("a leader that stops takes new clients")
	}
	if err := s.leadsAlone(); err != nil || clients() != 1 {
		t.Errorf("while the leader hands over a call is refused with %v, and %d clients are left", err, clients())
	}
	s.stopOnce.Do(func() { close(s.stop) })
	s.router.Publish(relay.View{Self: s.self.Member, Leader: other.server().self.Member}, false, false, l.node.Core().Members())
	if err := s.leadsAlone(); !errors.Is(err, errFollows) || clients() != 1 {
		t.Errorf("when it has handed over a call is refused with %v, and %d clients are left", err, clients())
	}
}
