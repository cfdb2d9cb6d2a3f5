package relay

import "testing"

// Views of member 2 in a group.
var (
	nobody  = View{Self: 2}
	oneDoes = View{Self: 2, Leader: 1}
	threeIs = View{Self: 2, Leader: 3}
	elected = View{Self: 2, Leader: 2}
	leads   = View{Self: 2, Leader: 2, Leads: true}
	heir    = View{Self: 2, Leader: 1, Succeeds: true}
	parting = View{Self: 2, Leader: 1, Parting: true}
)

// step is something that happens to a connection, and what has to be done about it.
type step struct {
	what func(*Conn) Action
	want Action
	to   uint64
}

func decide(v View) func(*Conn) Action { return func(c *Conn) Action { return c.Decide(v) } }
func retry(v View) func(*Conn) Action  { return func(c *Conn) Action { return c.Retry(v) } }
func broke(c *Conn) Action             { return c.Broke() }
func heard(v View) func(*Conn) Action {
	return func(c *Conn) Action { c.Heard(); return c.Decide(v) }
}

func TestConn(t *testing.T) {
	for _, c := range []struct {
		name    string
		relayed bool
		steps   []step
	}{
		{"the leader serves until it leads no more", false, []step{
			{decide(leads), Serve, 0}, {decide(leads), Stay, 0}, {decide(oneDoes), Close, 0}, {decide(leads), Close, 0},
		}},
		{"a follower holds it until it knows the leader", false, []step{
			{decide(nobody), Wait, 0}, {decide(oneDoes), Pass, 1}, {decide(oneDoes), Stay, 1},
		}},
		{"no news of a leader is no reason to leave the one before", false, []step{
			{decide(oneDoes), Pass, 1}, {decide(nobody), Stay, 1}, {heard(nobody), Stay, 1},
		}},
		{"a newer leader gets what has heard nothing", false, []step{
			{decide(oneDoes), Pass, 1}, {decide(threeIs), Pass, 3}, {decide(elected), Wait, 0}, {decide(leads), Serve, 0},
		}},
		{"who has heard something is closed for a newer leader", false, []step{
			{decide(oneDoes), Pass, 1}, {heard(oneDoes), Stay, 1}, {decide(threeIs), Close, 0},
		}},
		{"and also if that is this member", false, []step{
			{decide(oneDoes), Pass, 1}, {heard(oneDoes), Stay, 1}, {decide(leads), Close, 0},
		}},
		{"a refused one is tried again after a pause, and another leader at once", false, []step{
			{decide(oneDoes), Pass, 1},
			{broke, Wait, 0},
			{decide(oneDoes), Wait, 0},
			{retry(oneDoes), Pass, 1},
			{broke, Wait, 0},
			{decide(threeIs), Pass, 3},
		}},
		{"one that breaks after the client has heard something is closed", false, []step{
			{decide(oneDoes), Pass, 1}, {heard(oneDoes), Stay, 1}, {broke, Close, 0},
		}},
		{"who is about to lead holds those who come ahead", false, []step{
			{decide(heir), Wait, 0}, {decide(nobody), Wait, 0}, {decide(elected), Wait, 0}, {decide(leads), Serve, 0},
		}},
		{"and passes them on if it does not lead after all", false, []step{{decide(heir), Wait, 0}, {decide(oneDoes), Pass, 1}}},
		{"but for those who were passed on before", false, []step{{decide(oneDoes), Pass, 1}, {decide(heir), Stay, 1}}},
		{"who has handed over leaves it to clients to go, for a while", false, []step{
			{decide(leads), Serve, 0}, {decide(parting), Stay, 0}, {decide(oneDoes), Close, 0},
		}},
		{"a second hop is refused", true, []step{{decide(oneDoes), Close, 0}}},
		{"also while nobody is known to lead", true, []step{{decide(nobody), Close, 0}}},
		{"a relayed one waits for a member that is about to lead", true, []step{{decide(elected), Wait, 0}, {decide(leads), Serve, 0}}},
	} {
		conn := New(c.relayed)
		for i, s := range c.steps {
			if got := s.what(conn); got != s.want || conn.To() != s.to {
				t.Errorf("%s: step %d is %v to %d, want %v to %d", c.name, i+1, got, conn.To(), s.want, s.to)
				break
			}
		}
	}
}

func TestTooMuchIsNotKept(t *testing.T) {
	c := New(false)
	c.Decide(nobody)
	if got := c.Keep(KeepMost); got != Wait || !c.Keeps() {
		t.Errorf("%d bytes: %v, want them kept", KeepMost, got)
	}
	if got := c.Keep(1); got != Close || c.Keeps() {
		t.Errorf("one more: %v, want the connection closed", got)
	}
}

func TestProbeIsAnsweredOnlyBesideALeader(t *testing.T) {
	for v, want := range map[View]Action{nobody: Wait, elected: Wait, heir: Wait, leads: Serve, oneDoes: Identify} {
		if got := NewProbe().Decide(v); got != want {
			t.Errorf("%+v: got %v, want %v", v, got, want)
		}
	}
}

func TestStandbyIsServedWhenItsMemberLeads(t *testing.T) {
	c := NewProbe()
	c.Decide(oneDoes)
	for _, v := range []View{oneDoes, nobody, elected} {
		if got := c.Decide(v); got != Wait {
			t.Errorf("%+v: got %v", v, got)
		}
	}
	if got := c.Decide(leads); got != Serve {
		t.Errorf("got %v, want it served", got)
	}
}

func TestPauseGrows(t *testing.T) {
	c := New(false)
	for i := range 10 {
		c.Retry(oneDoes)
		c.Broke()
		if got, want := c.Pause(), minPause<<min(i, maxDoublings); got != want {
			t.Errorf("after %d failures: got %v, want %v", i+1, got, want)
		}
	}
}
