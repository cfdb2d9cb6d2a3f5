package core

import (
	"cmp"
	"fmt"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
)

// people is a cluster in which each has a session of his own.
type people struct {
	*testing.T
	c        *Core
	sessions map[string]uint64
	sequence uint64
	version  uint64 // of the entries; 0 = the newest
}

func (p *people) apply(who string, r *dlmv1.Request) *dlmv1.Answer {
	p.Helper()
	index := p.c.Index() + 1
	out := p.c.Replay(index, &dlmv1.Batch{Version: cmp.Or(p.version, NewestVersion), Stamp: index, Requests: []*dlmv1.Request{r}, Callers: []string{who}})
	if err := p.c.Check(); err != nil {
		p.Fatal(err)
	}
	again, err := Restore(p.c.Snapshot())
	if err != nil || again.Hash() != p.c.Hash() {
		p.Fatalf("its snapshot is another state: %v", err)
	}
	for _, a := range out.Answers {
		if a.GetSequence() == r.GetSequence() && a.GetSession() == r.GetSession() || r.GetSession() == 0 {
			return a
		}
	}
	return nil
}

func (p *people) open(who string) dlmv1.Reason {
	p.Helper()
	p.sequence++
	a := p.apply(who, &dlmv1.Request{Op: &dlmv1.Request_Open{Open: &dlmv1.Open{Key: fmt.Appendf(nil, "%016d", p.sequence)}}})
	if a.GetReason() == dlmv1.Reason_REASON_OK {
		p.sessions[who] = a.GetSession()
	}
	return a.GetReason()
}

// ask makes a request of who, in the name of a session that may be another's.
func (p *people) ask(who, of string, r *dlmv1.Request) *dlmv1.Answer {
	p.Helper()
	p.sequence++
	r.Session, r.Instance, r.Sequence = p.sessions[of], 1, p.sequence
	return p.apply(who, r)
}

func (p *people) expect(a *dlmv1.Answer, want dlmv1.Reason) *dlmv1.Answer {
	p.Helper()
	if a.GetReason() != want {
		p.Errorf("answered %v (%s), want %v", a.GetReason(), a.GetDetail(), want)
	}
	return a
}

func setRightsTo(version uint64, text string) *dlmv1.Request {
	return &dlmv1.Request{Op: &dlmv1.Request_SetRights{SetRights: &dlmv1.SetRights{Rights: &dlmv1.Rights{Version: version, Text: text}}}}
}

func acquireOf(lock string) *dlmv1.Request {
	return &dlmv1.Request{Op: &dlmv1.Request_Acquire{Acquire: &dlmv1.Acquire{Lock: lock}}}
}

// Rights change while some hold, and some wait. Whoever has lost his keeps what he holds, and can give it back; he gets nothing more.
func TestRights(t *testing.T) {
	c, err := New(Config{})
	if err != nil {
		t.Fatal(err)
	}
	const ok, denied = dlmv1.Reason_REASON_OK, dlmv1.Reason_REASON_DENIED
	p := &people{T: t, c: c, sessions: map[string]uint64{}}
	for _, who := range []string{"alice", "ci", "bob", "dora", ""} {
		if got := p.open(who); got != ok {
			t.Fatalf("%q opens a session: %v", who, got)
		}
	}
	token := p.expect(p.ask("bob", "bob", acquireOf("x")), ok).GetToken()
	waits := map[string]uint64{}
	for _, who := range []string{"dora", "ci", ""} { // dora first
		if a := p.ask(who, who, acquireOf("x")); a != nil {
			t.Fatalf("%q does not wait: %v", who, a)
		}
		waits[who] = p.sequence
	}

	p.expect(p.ask("", "", setRightsTo(0, "alice operate")), denied)
	p.expect(p.ask("bob", "bob", setRightsTo(0, "alice operate")), denied)
	p.expect(p.ask("alice", "alice", setRightsTo(0, "alice fly")), dlmv1.Reason_REASON_INVALID)
	if c.Rights() != nil {
		t.Fatal("there are rights already")
	}
	p.expect(p.ask("alice", "alice", setRightsTo(0, "alice operate\nci acquire x")), ok)
	p.expect(p.ask("alice", "alice", setRightsTo(0, "alice operate")), dlmv1.Reason_REASON_NOT_FOUND)
	p.expect(p.ask("ci", "ci", setRightsTo(1, "ci operate")), denied)

	p.expect(p.ask("bob", "bob", &dlmv1.Request{Op: &dlmv1.Request_KeepAlive{KeepAlive: &dlmv1.KeepAlive{}}}), ok)
	p.expect(p.ask("bob", "bob", acquireOf("y")), denied)
	p.expect(p.ask("ci", "bob", &dlmv1.Request{Op: &dlmv1.Request_Release{Release: &dlmv1.Release{Lock: "x", Token: token}}}), denied)
	if got := p.open("bob"); got != denied {
		t.Errorf("who has no right opens a session: %v", got)
	}
	info := c.Read(&dlmv1.Read{Op: &dlmv1.Read_GetLock{GetLock: &dlmv1.GetLock{Lock: "x"}}}).GetLock()
	if len(info.GetWaiters()) != 1 || info.GetWaiters()[0].GetWho() != "ci" || info.GetHolders()[0].GetWho() != "bob" {
		t.Errorf("the lock is %v", info)
	}
	p.expect(p.ask("bob", "bob", &dlmv1.Request{Op: &dlmv1.Request_Release{Release: &dlmv1.Release{Lock: "x", Token: token}}}), ok)
	info = c.Read(&dlmv1.Read{Op: &dlmv1.Read_GetLock{GetLock: &dlmv1.GetLock{Lock: "x"}}}).GetLock()
	if len(info.GetHolders()) != 1 || info.GetHolders()[0].GetWho() != "ci" {
		t.Errorf("after the release the lock is %v", info)
	}
	p.expect(p.ask("bob", "bob", &dlmv1.Request{Op: &dlmv1.Request_Close{Close: &dlmv1.Close{}}}), ok)

	for who, want := range map[string]dlmv1.Reason{"alice": ok, "ci": ok, "bob": denied, "": denied} {
		r := &dlmv1.Read{Op: &dlmv1.Read_GetLock{GetLock: &dlmv1.GetLock{Lock: "x"}}}
		if got := c.DeniedRead(who, r).GetReason(); got != want {
			t.Errorf("%q reads the lock: %v, want %v", who, got, want)
		}
	}
	test := func(who, whom, verb string) *dlmv1.ReadAnswer {
		return c.DeniedRead(who, &dlmv1.Read{Op: &dlmv1.Read_GetRights{GetRights: &dlmv1.GetRights{Who: whom, Verb: verb, Name: "x"}}})
	}
	if a := test("alice", "ci", "acquire"); !a.GetAllowed() || a.GetLine() != 2 || a.GetWho() != "ci" {
		t.Errorf("an operator asks about ci: %v", a)
	}
	if a := test("bob", "", "acquire"); a.GetReason() != ok || a.GetAllowed() || a.GetWho() != "bob" {
		t.Errorf("bob asks about himself: %v", a)
	}
	for _, a := range []*dlmv1.ReadAnswer{test("bob", "ci", "acquire"), test("bob", "", "")} {
		if a.GetReason() != denied || a.GetRights() != nil {
			t.Errorf("bob asks about others: %v", a)
		}
	}
	restored, err := Reborn(c.Backup(), Rebirth{ClusterID: [16]byte{1}})
	if err != nil || restored.Rights().GetText() != c.Rights().GetText() {
		t.Errorf("restored: %v, %v", restored.Rights(), err)
	}
}

// Those who are granted locks because others have lost their rights get their tokens in an order that a snapshot keeps.
func TestRightsGrantInOrderOfNames(t *testing.T) {
	c, err := New(Config{})
	if err != nil {
		t.Fatal(err)
	}
	p := &people{T: t, c: c, sessions: map[string]uint64{}}
	shared := func(lock string) *dlmv1.Request {
		return &dlmv1.Request{Op: &dlmv1.Request_Acquire{Acquire: &dlmv1.Acquire{Lock: lock, Mode: dlmv1.Mode_MODE_SHARED}}}
	}
	for _, who := range []string{"alice", "bob", "ci"} {
		p.open(who)
	}
	for _, lock := range []string{"b", "c", "a"} {
		p.expect(p.ask("alice", "alice", shared(lock)), dlmv1.Reason_REASON_OK)
		if p.ask("bob", "bob", acquireOf(lock)) != nil || p.ask("ci", "ci", shared(lock)) != nil {
			t.Fatalf("nobody waits for %q", lock)
		}
	}
	p.expect(p.ask("alice", "alice", setRightsTo(0, "alice operate\nci share *")), dlmv1.Reason_REASON_OK)
	last := uint64(0)
	for _, lock := range []string{"a", "b", "c"} {
		holders := c.Read(&dlmv1.Read{Op: &dlmv1.Read_GetLock{GetLock: &dlmv1.GetLock{Lock: lock}}}).GetLock().GetHolders()
		if len(holders) != 2 || holders[1].GetWho() != "ci" || holders[1].GetToken() <= last {
			t.Fatalf("%q is held by %v, and the last token was %d", lock, holders, last)
		}
		last = holders[1].GetToken()
	}
}

// Who has lost the right to a lock is not granted it when others before him in the queue have lost theirs too.
func TestRightsEndAllWaits(t *testing.T) {
	c, err := New(Config{})
	if err != nil {
		t.Fatal(err)
	}
	p := &people{T: t, c: c, sessions: map[string]uint64{}}
	for _, who := range []string{"alice", "bob", "ci"} {
		p.open(who)
	}
	shared := &dlmv1.Request{Op: &dlmv1.Request_Acquire{Acquire: &dlmv1.Acquire{Lock: "a", Mode: dlmv1.Mode_MODE_SHARED}}}
	p.expect(p.ask("alice", "alice", shared), dlmv1.Reason_REASON_OK)
	if p.ask("bob", "bob", acquireOf("a")) != nil || p.ask("ci", "ci", shared) != nil {
		t.Fatal("nobody waits")
	}
	last := c.LastToken()
	p.expect(p.ask("alice", "alice", setRightsTo(0, "alice operate")), dlmv1.Reason_REASON_OK)
	l := c.Read(&dlmv1.Read{Op: &dlmv1.Read_GetLock{GetLock: &dlmv1.GetLock{Lock: "a"}}}).GetLock()
	if len(l.GetHolders()) != 1 || len(l.GetWaiters()) > 0 || c.LastToken() != last {
		t.Errorf("token %d was the last one, now it is %d: %v", last, c.LastToken(), l)
	}
}
