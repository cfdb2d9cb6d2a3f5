package replica_test

import (
	"testing"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica"
)

// An acquire with cancel_with_call is given back when its call has gone, unless somebody was told of the grant.
func TestAbandon(t *testing.T) {
	const stream, first, second = 1, 11, 12
	for _, c := range []struct {
		name string
		do   func(m *member, q *dlmv1.Request)
		gone uint64
		kept bool
	}{
		{"the call has gone", func(*member, *dlmv1.Request) {}, first, false},
		{"and the client goes on", func(m *member, q *dlmv1.Request) {
			next := acquire(q.GetSession(), 2, "other")
			next.Watermark = 2 // it awaits nothing older
			m.call(stream, next)
		}, first, false},
		{"a Cancel has told of the grant", func(m *member, q *dlmv1.Request) {
			cancel := &dlmv1.Request{Session: q.GetSession(), Instance: 1, Sequence: 2, Op: &dlmv1.Request_Cancel{Cancel: &dlmv1.Cancel{Sequence: 1}}}
			if a := m.call(stream, cancel); a.GetToken() == 0 {
				t.Errorf("the Cancel is answered %v", a)
			}
		}, first, true},
		{"a refused copy has gone", func(m *member, q *dlmv1.Request) { m.send(second, q) }, second, true},
		{"a copy has gone after the result was forgotten", func(m *member, q *dlmv1.Request) {
			m.node.Disconnect(first)
			next := acquire(q.GetSession(), 2, "other")
			next.Watermark = 2
			m.call(stream, next)
			if a := m.call(second, q); a.GetToken() == 0 {
				t.Errorf("the copy is answered %v", a)
			}
		}, second, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			m := newMember(t, replica.Config{})
			s := m.open(stream, 1)
			m.node.ConnectUnary(first)
			m.node.ConnectUnary(second)
			q := acquire(s, 1, "l")
			q.GetAcquire().CancelWithCall = true
			token := m.call(first, q).GetToken()
			c.do(m, q)
			if !m.node.Abandon(c.gone) {
				t.Error("the node cannot tell what became of an acquire that was answered")
			}
			m.settle()
			m.node.Connect(m.now, 2)
			other := m.open(2, 2)
			try := acquire(other, 1, "l")
			try.GetAcquire().WaitNanos = new(uint64)
			if a := m.call(2, try); (a.GetToken() == 0) != c.kept {
				t.Errorf("the lock was granted under token %d; another client that tries to get it is answered %v", token, a)
			}
		})
	}
}

// Between the HTTP layer's Abandon and its log entry, the stored grant must not be replayed.
func TestAbandonedGrantIsNotReplayed(t *testing.T) {
	const client, web = 1, 2
	m := newMember(t, replica.Config{})
	s := m.open(client, 1)
	q := acquire(s, 1, "l")
	m.call(client, q)
	gone := &dlmv1.Request{Session: s, Instance: 1, Op: &dlmv1.Request_Abandon{Abandon: &dlmv1.Abandon{Lock: "l", Sequence: 1}}}
	m.node.Connect(m.now, web)
	m.node.SetOrigin(web, replica.Origin{Abandons: true})
	m.node.Receive(m.now, web, &dlmv1.ClientFrame{Requests: []*dlmv1.Request{gone}})
	for _, want := range []dlmv1.Reason{dlmv1.Reason_REASON_OVERLOADED, dlmv1.Reason_REASON_CANCELLED} {
		if a := m.call(client, q); a.GetReason() != want {
			t.Errorf("the repeat is answered %v, want %v", a, want)
		}
		m.settle()
	}
}
