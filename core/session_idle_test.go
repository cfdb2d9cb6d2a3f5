package core

import (
	"fmt"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
)

// idlers is a cluster whose clients ask whether their sessions may idle. After each request, people.apply
// checks that a snapshot restores the same state.
type idlers struct{ people }

func newIdlers(t *testing.T, sessions uint64) *idlers {
	c, err := New(Config{Limits: &dlmv1.Limits{Sessions: sessions}})
	if err != nil {
		t.Fatal(err)
	}
	return &idlers{people{T: t, c: c, sessions: map[string]uint64{}}}
}

func openOf(who string) *dlmv1.Request {
	return &dlmv1.Request{Op: &dlmv1.Request_Open{Open: &dlmv1.Open{Key: fmt.Appendf(nil, "%16s", who)}}}
}

func (p *idlers) opens(who string, want bool) {
	p.Helper()
	a := p.expect(p.apply(who, openOf(who)), ok)
	p.sessions[who] = a.GetSession()
	if a.GetMayIdle() != want {
		p.Errorf("the open of %q says may_idle = %v", who, !want)
	}
}

func (p *idlers) renews(who string, want bool) {
	p.Helper()
	r := &dlmv1.Request{Op: &dlmv1.Request_KeepAlive{KeepAlive: &dlmv1.KeepAlive{}}}
	if p.expect(p.ask(who, who, r), ok).GetMayIdle() != want {
		p.Errorf("the renewal of %q says may_idle = %v", who, !want)
	}
}

func TestNoSessionIdlesUnderAQuotaOfSessions(t *testing.T) {
	p := newIdlers(t, 100)
	p.opens("alice", true)
	p.opens("ci", true)
	p.expect(p.ask("alice", "alice", setRightsTo(0, "ci quota sessions=50\nbob quota sessions=50\nalice quota locks=1")), ok)
	p.renews("ci", false)
	p.opens("bob", false)
	p.renews("alice", true)
	p.opens("", true)

	p.expect(p.ask("alice", "alice", setRightsTo(1, "")), ok)
	p.renews("ci", true)
}

func TestNoSessionIdlesAboveHalfOfTheLimit(t *testing.T) {
	p := newIdlers(t, 5)
	p.opens("a", true)
	p.opens("b", true)
	p.opens("c", false)
	p.renews("a", false)

	restored, err := Restore(p.c.Snapshot())
	if err != nil {
		t.Fatal(err)
	}
	p.c = restored
	p.opens("a", true) // a duplicate gets the first answer

	p.expect(p.ask("b", "b", &dlmv1.Request{Op: &dlmv1.Request_Close{Close: &dlmv1.Close{}}}), ok)
	p.renews("c", true)
}

func TestNoSessionIdlesInAnOlderCluster(t *testing.T) {
	p := newIdlers(t, 100)
	p.version = Version11
	p.opens("a", false)
	p.renews("a", false)
	p.version = Version12
	p.opens("a", false) // a duplicate
	p.renews("a", true)
}
