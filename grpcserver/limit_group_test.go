package grpcserver

import (
	"io"
	"net"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/grpcserver/internal/transport"
	"dlm/test/kit/rig"
	"dlm/wire"
)

// startSmallMember starts a member that may have few connections.
func startSmallMember(t *testing.T, most int64, join ...string) *comrade {
	t.Helper()
	l, err := rig.Listen()
	if err != nil {
		t.Fatal(err)
	}
	m := newMember(t, t.TempDir(), l, join...)
	m.o.MaxConnections = most
	m.run(l)
	<-m.started
	return m
}

// serves says whether a member serves one more client, whose connection stays open until the test ends.
func (c *comrade) serves() bool {
	c.t.Helper()
	err := c.greet()
	// A member is unavailable while it starts, or if its leader answers late.
	for ctx := timeout(c.t); status.Code(err) == codes.Unavailable && ctx.Err() == nil; err = c.greet() {
		time.Sleep(10 * time.Millisecond)
	}
	if err != nil && err != io.EOF && status.Code(err) != codes.ResourceExhausted {
		c.t.Errorf("a client is refused with %v", err)
	}
	return err == nil
}

// greet opens a stream, and waits for its first frame.
func (c *comrade) greet() error {
	c.t.Helper()
	raw, err := net.Dial("tcp", c.address)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { _ = raw.Close() })
	_ = raw.SetDeadline(time.Now().Add(time.Minute))
	w, err := wire.Begin(raw, maxMessageBytes)
	if err != nil {
		c.t.Fatal(err)
	}
	var f dlmv1.ServerFrame
	if err = w.Recv(&f); err != nil {
		_ = raw.Close()
	}
	return err
}

// TestForwardedClientsCountTwice: a follower has one connection to the client, and one to the leader.
func TestForwardedClientsCountTwice(t *testing.T) {
	const most = 12
	leader := startMember(t)
	follower := startSmallMember(t, most, leader.address)
	follower.waitForState()
	served := 0
	for range most {
		if follower.serves() {
			served++
		}
	}
	if served < most/2-2 || served > most/2 {
		t.Errorf("a follower with room for %d connections passes on %d clients", most, served)
	}
}

// TestFullLeaderAdmitsMembers: a member that was started anew has to get through to a leader that refuses clients, and strangers that say the
// same as members do not.
func TestFullLeaderAdmitsMembers(t *testing.T) {
	const most = 6
	leader := startSmallMember(t, most)
	for leader.serves() {
	}
	for range 2 * overflowSlots { // strangers that claim to be members
		raw, err := net.Dial("tcp", leader.address)
		if err != nil {
			t.Fatal(err)
		}
		defer raw.Close()
		if _, err := raw.Write([]byte(transport.PeerPreface)); err != nil {
			t.Fatal(err)
		}
	}
	if open, _ := leader.server().mux.Open(); len(open) > most+overflowSlots {
		t.Errorf("%d connections are open, and %d may be", len(open), most+overflowSlots)
	}
	all := []*comrade{leader, startMember(t, leader.address), startMember(t, leader.address)}
	for _, m := range all {
		for began := time.Now(); m.voters() != 3; time.Sleep(10 * time.Millisecond) {
			if time.Since(began) > time.Minute {
				t.Fatalf("%s knows %d voters", m.address, m.voters())
			}
		}
	}
	if leader.serves() {
		t.Error("members have made room for clients")
	}
}

// A client of a follower learns that the leader is full, not that it cannot be reached.
func TestFullLeaderRefusesForwardedClients(t *testing.T) {
	leader := startSmallMember(t, 6)
	follower := startMember(t, leader.address)
	follower.waitForState()
	for leader.serves() {
	}
	for follower.serves() { // it checks the refusal's code
	}
}
