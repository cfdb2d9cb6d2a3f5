package engine

import (
	"slices"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// tells is the hello of a member of cluster "one" that knows the group.
func (s *script) tells(conn, member uint64, addresses ...string) {
	s.e.Connected(s.now, conn)
	s.e.Receive(s.now, conn, &dlmv1.ServerFrame{Hello: &dlmv1.Hello{
		ClusterId: []byte("one"), DriftPpm: 10_000, Window: 64, MemberId: member, Members: addresses,
	}})
}

// dials are the servers that the engine asks until the time is over.
func (s *script) dials(d time.Duration) (all []int) {
	for end := s.now + d; ; {
		for _, d := range s.flush().Dial {
			s.conn = d.Conn
			all = append(all, d.Server)
		}
		at, ok := s.e.NextTimer()
		if !ok || at > end {
			s.now = end
			return all
		}
		s.now = max(at, s.now)
	}
}

// grouped is a client that has a session, and knows the servers of the group.
func grouped(t *testing.T, names []string, addresses ...string) *script {
	s := newScript(t, Config{Servers: len(names), Names: names})
	s.e.OpenSession(s.now, 0, SessionOptions{})
	s.dialed()
	s.tells(s.conn, 1, addresses...)
	r := s.requests()
	if len(r) != 1 || r[0].GetOpen() == nil {
		t.Fatalf("got %v, want an open", r)
	}
	s.answer(&dlmv1.Answer{
		Key: r[0].GetOpen().Key, Session: 7, Instance: 1, Index: 1, Stamp: stampAt(0), NextSequence: 1,
		SessionDeadline: stampAt(100 * time.Second), TtlNanos: uint64(100 * time.Second),
	})
	s.flush()
	return s
}

// A client that was told of one server finds the next leader all the same, and asks it alone at first.
func TestHeirIsAsked(t *testing.T) {
	s := grouped(t, []string{"a:1"}, "a:1", "b:1", "c:1")
	if asked := s.dials(time.Second); len(asked) > 0 {
		t.Errorf("all is well, and it asks %v", asked)
	}
	s.e.Disconnected(s.now, s.e.link.conn)
	asked := s.dials(50 * time.Millisecond)
	if !slices.Contains(asked, 1) || !slices.Contains(asked, 2) || s.e.Address(1) != "b:1" {
		t.Fatalf("it asks %v", asked) // neither was reached before, so nobody waits for the first
	}
	for _, a := range slices.Clone(s.e.attempts) {
		if a.server.number == 1 {
			s.conn = a.conn
		}
	}
	s.tells(s.conn, 2, "b:1", "c:1", "a:1")
	if r := s.requests(); len(r) != 1 || r[0].GetAttach() == nil {
		t.Fatalf("the next leader is told %v", r)
	}
	s.answer(&dlmv1.Answer{Key: s.e.sessions[7].key, Session: 7, Instance: 1, Index: 2, Stamp: stampAt(time.Second), SessionDeadline: stampAt(100 * time.Second)})
	s.flush()
	s.dials(10 * time.Second)
	for _, a := range slices.Clone(s.e.attempts) { // a and c have shown that they are there
		s.tells(a.conn, 2, "b:1", "a:1", "c:1")
	}
	s.e.Disconnected(s.now, s.e.link.conn)
	if asked := s.dials(firstAlone / 2); !slices.Equal(asked, []int{2}) {
		t.Errorf("%v are asked first, wanted the next in line alone", asked)
	}
	s.e.Disconnected(s.now, s.conn)
	if asked := s.dials(0); !slices.Contains(asked, 0) || !slices.Contains(asked, 1) {
		t.Errorf("it is gone, and %v are asked then", asked)
	}
}

// The address of a member may be that of somebody else, seen from here. That is no reason to believe that the cluster is another one.
func TestAddressLeadsElsewhere(t *testing.T) {
	s := grouped(t, []string{"a:1"}, "a:1", "b:1")
	s.e.Disconnected(s.now, s.e.link.conn)
	if asked := s.dials(time.Millisecond); !slices.Contains(asked, 1) {
		t.Fatalf("it asks %v", asked)
	}
	for _, a := range slices.Clone(s.e.attempts) {
		if a.server.number == 1 {
			s.greet(a.conn, "two", 10_000, 64)
		}
	}
	if s.e.link.server != nil || s.e.sessions[7].err != nil {
		t.Error("it believes a stranger")
	}
	if asked := s.dials(20 * time.Second); slices.Contains(asked, 1) || !slices.Contains(asked, 0) {
		t.Errorf("later it asks %v", asked)
	}
}

// Who reaches the leader by way of another server goes there itself after a while, if there is such a way.
func TestDetourEnds(t *testing.T) {
	for _, there := range []bool{true, false} {
		s := grouped(t, []string{"b:1"}, "a:1", "b:1")
		link := s.e.link.conn
		if asked := s.dials(detourMost); !slices.Equal(asked, []int{1}) {
			t.Fatalf("it asks %v", asked)
		}
		if !there {
			s.e.Disconnected(s.now, s.conn)
			if asked := s.dials(20 * time.Second); len(asked) > 0 || s.e.link.conn != link {
				t.Errorf("the leader cannot be reached, and it asks %v again", asked)
			}
			continue
		}
		s.tells(s.conn, 1, "a:1", "b:1")
		if r := s.requests(); s.e.link.conn != s.conn || len(r) != 1 || r[0].GetAttach() == nil {
			t.Errorf("the leader itself is told %v", r)
		}
		if asked := s.dials(detourMost); slices.Contains(asked, 1) {
			t.Errorf("it asks the leader again: %v", asked)
		}
	}
}

// A leader that is about to stop names the next one. Clients connect to that one too, and ask it as soon as it greets them: it leads then.
func TestNextLeaderIsMetAhead(t *testing.T) {
	for _, leads := range []bool{true, false} {
		s := grouped(t, []string{"a:1"}, "a:1", "b:1", "c:1")
		link := s.e.link.conn
		s.e.Receive(s.now, link, &dlmv1.ServerFrame{Hello: &dlmv1.Hello{
			ClusterId: []byte("one"), DriftPpm: 10_000, Window: 64, MemberId: 1, Members: []string{"a:1", "c:1", "b:1"}, Next: "c:1",
		}})
		if asked := s.dials(0); len(asked) != 1 || s.e.Address(asked[0]) != "c:1" || s.e.link.conn != link {
			t.Fatalf("it asks %v, wanted the next leader alone and the link as it was", asked)
		}
		ahead := s.conn
		if !leads { // the old one closes its connections first
			s.e.Disconnected(s.now, link)
			if asked := s.dials(firstAlone / 2); len(asked) > 0 {
				t.Errorf("it asks %v, and is connected to the next leader already", asked)
			}
		}
		s.tells(ahead, 3, "c:1", "a:1", "b:1")
		if r := s.requests(); s.e.link.conn != ahead || len(r) != 1 || r[0].GetAttach() == nil {
			t.Errorf("the next leader is told %v", r)
		}
	}
}

// Who does not know yet that it will lead passes the connection on to the old leader. That is no reason to leave it.
func TestNextLeaderDoesNotLead(t *testing.T) {
	s := grouped(t, []string{"a:1"}, "a:1", "b:1")
	link := s.e.link.conn
	s.e.Receive(s.now, link, &dlmv1.ServerFrame{Hello: &dlmv1.Hello{
		ClusterId: []byte("one"), DriftPpm: 10_000, Window: 64, MemberId: 1, Members: []string{"a:1", "b:1"}, Next: "b:1",
	}})
	s.dials(0)
	s.tells(s.conn, 1, "a:1", "b:1")
	if asked := s.dials(firstAlone); s.e.link.conn != link || len(asked) > 0 {
		t.Errorf("the link is %d, wanted %d; it asks %v", s.e.link.conn, link, asked)
	}
}

// With a silent server in the list, a timer makes the link, so members are learned outside Receive.
func TestDialCarriesTheAddress(t *testing.T) {
	s := newScript(t, Config{Servers: 2, Names: []string{"a:1", "silent:1"}})
	s.e.OpenSession(s.now, 0, SessionOptions{})
	for _, d := range s.flush().Dial {
		if d.Address == "a:1" {
			s.tells(d.Conn, 1, "10.0.0.1:1", "10.0.0.2:1")
		}
	}
	var asked []string
	for range 10 {
		s.now += detourMost / 5
		for _, d := range s.flush().Dial {
			asked = append(asked, d.Address)
		}
	}
	if !slices.Contains(asked, "10.0.0.1:1") || slices.Contains(asked, "") {
		t.Errorf("it dials %q, want the address that the leader advertises", asked)
	}
}
