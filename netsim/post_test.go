package netsim

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestPostsMeetFaultsOfTheirOwn(t *testing.T) {
	s, e := setup(Faults{DropPPM: 1_000_000}) // of clients
	e.got = nil
	e.n.SetPeerFaults(Faults{DelayMin: 1, DelayMax: time.Millisecond, InOrder: true})
	for _, m := range []string{"1", "2", "3"} {
		e.n.Post(0, 1, Control, []byte(m))
	}
	e.n.SendToServer(0, 7, []byte("lost"))
	run(s)
	if want := []string{"0>1:1", "0>1:2", "0>1:3"}; !slices.Equal(e.got, want) {
		t.Errorf("got %q, want %q", e.got, want)
	}
}

func TestPostsComeTwiceAndLate(t *testing.T) {
	s, e := setup(Faults{})
	e.got = nil
	e.n.SetPeerFaults(Faults{DupPPM: 1_000_000, LatePPM: 1_000_000, LateMax: time.Second})
	e.n.Post(1, 0, Control, []byte("x"))
	run(s)
	if got := strings.Join(e.got, " "); got != "1>0:x 1>0:x 1>0:x" {
		t.Errorf("got %q, want the post, its duplicate and its late copy", got)
	}
}

// A cut between two servers is one way of one of the two that dial.
func TestPostsAreCutOneWay(t *testing.T) {
	s, e := setup(Faults{})
	e.got = nil
	e.n.Cut(Dialler(0), 1, ToServer, true)
	e.n.Post(0, 1, Control, []byte("eaten"))
	e.n.Post(1, 0, Control, []byte("arrives"))
	run(s)
	e.n.Cut(Dialler(0), 1, ToServer, false)
	e.n.Post(0, 1, Control, []byte("arrives, too"))
	run(s)
	if want := []string{"1>0:arrives", "0>1:arrives, too"}; !slices.Equal(e.got, want) {
		t.Errorf("got %q, want %q", e.got, want)
	}
}

func TestHangUpEndsTheConnectionAtBothEnds(t *testing.T) {
	s, e := setup(Faults{})
	e.got = nil
	e.n.HangUp(e.lastServerConn)
	e.n.SendToClient(e.lastServerConn, []byte("x"))
	run(s)
	if e.ended != 1 || len(e.got) != 0 {
		t.Errorf("the client heard of %d ends and got %q; want one end and nothing else", e.ended, e.got)
	}
}

// A line tells that a process is gone, and nothing of a machine that was switched off or cannot be reached.
func TestLine(t *testing.T) {
	for _, c := range []struct {
		name  string
		after func(e *ends)
		ended int
	}{
		{"it stands", func(*ends) {}, 0},
		{"the process ends", func(e *ends) { e.n.CloseServer(1, false) }, 1},
		{"the machine is switched off", func(e *ends) { e.n.CloseServer(1, true); e.off = true; e.n.Post(0, 1, Control, []byte("x")) }, 0},
		{"the machine is back", func(e *ends) { e.n.CloseServer(1, true); e.n.Post(0, 1, Control, []byte("x")) }, 1},
		{"the link is cut", func(e *ends) { e.n.Cut(Dialler(0), 1, ToClient, true); e.n.CloseServer(1, false) }, 0},
		{"nobody listens any more", func(e *ends) { e.accept = false; e.n.Line(0, 9, 1) }, 1},
		{"nobody answers any more", func(e *ends) { e.off = true; e.n.Line(0, 9, 1) }, 0},
	} {
		s, e := setup(Faults{})
		e.n.Line(0, 8, 1)
		run(s)
		e.connected, e.ended = 0, 0
		c.after(e)
		run(s)
		if e.ended != c.ended || e.connected != 0 {
			t.Errorf("%s: told of %d ends and %d connections, want %d ends", c.name, e.ended, e.connected, c.ended)
		}
	}
}

// The way to a server is cut while another one connects on behalf of a client, and while a client does. The client keeps its own time.
func TestServersGiveUpConnecting(t *testing.T) {
	for _, c := range []struct{ who, ended int }{{Dialler(0), 1}, {1, 0}} {
		s, e := setup(Faults{})
		e.n.Cut(c.who, 1, ToServer, true)
		e.n.Dial(c.who, 1, 1)
		run(s)
		if e.ended != c.ended || s.Now() > 2*dialMost {
			t.Errorf("%d connects: told %d times that it ended, want %d; all was over at %v", c.who, e.ended, c.ended, s.Now())
		}
	}
}
