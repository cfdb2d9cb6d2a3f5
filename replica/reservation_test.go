package replica_test

import (
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

func TestNewLeaderReservesConnections(t *testing.T) {
	const limit = 10
	g := three(t)
	g.member(g.leader()).node.SetConnections(limit - 1)
	g.advance(2 * time.Second)
	g.crash(g.leader())
	g.advance(2 * time.Second)
	n := g.member(g.leader()).node
	open := &dlmv1.Request{Op: &dlmv1.Request_Open{}}
	renew := &dlmv1.Request{Session: 7, Op: &dlmv1.Request_KeepAlive{}}
	expect := func(what string, displaces bool, conn uint64, requests ...*dlmv1.Request) {
		t.Helper()
		if got := n.Displaces(g.now, conn, &dlmv1.ClientFrame{Requests: requests}, limit); got != displaces {
			t.Errorf("%s: Displaces returns %t", what, got)
		}
	}
	expect("a newcomer takes the free connection", false, 1, open)
	expect("it opens another session", false, 1, open)
	expect("a second newcomer", true, 2, open)
	expect("a holder that also opens a session", false, 3, open, renew)
	expect("it opens another session", false, 3, open)
	n.Disconnect(1)
	expect("a newcomer after the first has left", false, 4, open)
	expect("one more", true, 5, open)
	g.advance(30 * time.Second)
	expect("a newcomer after the reservation", false, 6, open)
}
