package grpcserver

import (
	"bytes"
	"net"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/wire"
)

// A follower answers a probe itself, and forwards everything else. The leader serves either.
func TestProbe(t *testing.T) {
	all, _ := startStableGroup(timeout(t), t)
	leader, follower := all[0], all[1]
	open := func(address string, o wire.Opening) (*wire.Conn, *dlmv1.Hello, error) {
		raw, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = raw.Close() })
		conn, err := o.Begin(raw, 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		var f dlmv1.ServerFrame
		err = conn.Recv(&f)
		return conn, f.GetHello(), err
	}
	cluster := leader.server().starter.Identity().Cluster
	for _, c := range []struct {
		address      string
		probe, local bool
	}{{follower.address, true, true}, {follower.address, false, false}, {leader.address, true, false}} {
		conn, hello, err := open(c.address, wire.Opening{Probe: c.probe})
		if err != nil || hello.GetFollower() != c.local || !bytes.Equal(hello.GetClusterId(), cluster[:]) {
			t.Fatalf("%+v: got %v, %v", c, hello, err)
		}
		var f dlmv1.ServerFrame
		err = conn.Send(&dlmv1.ClientFrame{Reads: []*dlmv1.Read{{Id: 1, Op: &dlmv1.Read_GetStatus{GetStatus: &dlmv1.GetStatus{}}}}})
		for err == nil && len(f.GetReads()) == 0 {
			err = conn.Recv(&f)
		}
		if (err != nil) != c.local {
			t.Errorf("%+v: a read on the connection ends with %v", c, err)
		}
	}
	leader.giveRights()
	if _, hello, err := open(follower.address, wire.Opening{Probe: true, Token: "dlm_nobodys"}); err == nil {
		t.Errorf("a client with an unknown token is told %v", hello)
	}
}

// A follower that becomes the leader greets its standby connections, and serves them.
func TestStandby(t *testing.T) {
	t.Run("anonymous", func(t *testing.T) { testStandby(t, false) })
	t.Run("with an access token", func(t *testing.T) { testStandby(t, true) })
}

func testStandby(t *testing.T, withToken bool) {
	ctx := timeout(t)
	all, resume := startStableGroup(ctx, t)
	var token string
	if withToken {
		token = all[0].giveRights()
		for _, m := range all {
			for m.server().mux.Tokens() == nil && ctx.Err() == nil {
				time.Sleep(time.Millisecond)
			}
		}
	}
	hellos := make(chan *dlmv1.Hello, len(all))
	for _, m := range all[1:] {
		raw, err := net.Dial("tcp", m.address)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = raw.Close() })
		var f dlmv1.ServerFrame
		conn, err := wire.Opening{Probe: true, Token: token}.Begin(raw, 1<<20)
		if err != nil || conn.Recv(&f) != nil || !f.GetHello().GetStandby() {
			t.Fatalf("got %v, %v, want a standby connection", &f, err)
		}
		go func() {
			var greeting, answer dlmv1.ServerFrame
			err := conn.Recv(&greeting)
			if err == nil {
				err = conn.Send(&dlmv1.ClientFrame{Reads: []*dlmv1.Read{{Id: 1, Op: &dlmv1.Read_GetStatus{GetStatus: &dlmv1.GetStatus{}}}}})
			}
			for err == nil && len(answer.GetReads()) == 0 {
				err = conn.Recv(&answer)
			}
			if err == nil {
				hellos <- greeting.GetHello()
			}
		}()
	}
	resume()
	all[0].server().Kill()
	select {
	case h := <-hellos:
		if h.GetFollower() || h.GetTerm() == 0 {
			t.Errorf("the new leader says %v", h)
		}
	case <-timeout(t).Done():
		t.Error("no standby connection was served")
	}
}
