package core

import (
	"strings"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core/internal/permission"
)

// Whoever has a token is whom the rights say. When it was withdrawn he keeps what he holds and can give it back; he gets nothing more, not
// even what he has waited for.
func TestAccessTokens(t *testing.T) {
	c, err := New(Config{})
	if err != nil {
		t.Fatal(err)
	}
	const ok, denied = dlmv1.Reason_REASON_OK, dlmv1.Reason_REASON_DENIED
	p := &people{T: t, c: c, sessions: map[string]uint64{}}
	p.open("alice")
	lines := "ci token " + TokenHash("one") + "\nci token " + TokenHash("two") + "\n"
	p.expect(p.ask("alice", "alice", setRightsTo(0, lines)), ok)
	one, two := c.AccessTokens().Caller("one"), c.AccessTokens().Caller("two")
	if permission.ClientName(one) != "ci" || permission.ClientName(two) != "ci" || one == two || c.AccessTokens().Caller("three") != "" {
		t.Fatalf("callers %q and %q", one, two)
	}
	if c.authorize("stranger", permission.Need{Verb: permission.Acquire, Name: "x"}).Reason != ok {
		t.Error("a token alone takes rights away")
	}

	p.open(one)
	p.open(two)
	p.expect(p.ask("alice", "alice", acquireOf("a")), ok)
	x := p.expect(p.ask(one, one, acquireOf("x")), ok).GetToken()
	y := p.expect(p.ask(one, one, acquireOf("y")), ok).GetToken()
	for _, who := range []string{one, two} {
		if a := p.ask(who, who, acquireOf("a")); a != nil {
			t.Fatalf("%q does not wait: %v", who, a)
		}
	}
	const with = " withdrawn \"laptop lost\"\n"
	p.expect(p.ask("alice", "alice", setRightsTo(1, strings.Replace(lines, "\n", with, 1))), ok)

	waiters := c.Read(&dlmv1.Read{Op: &dlmv1.Read_GetLock{GetLock: &dlmv1.GetLock{Lock: "a"}}}).GetLock().GetWaiters()
	if len(waiters) != 1 || waiters[0].GetSession() != p.sessions[two] || waiters[0].GetWho() != "ci" {
		t.Errorf("there wait %v", waiters)
	}
	release := func(lock string, token uint64) *dlmv1.Request {
		return &dlmv1.Request{Op: &dlmv1.Request_Release{Release: &dlmv1.Release{Lock: lock, Token: token}}}
	}
	if a := p.expect(p.ask(one, one, acquireOf("z")), denied); !strings.Contains(a.GetDetail(), `the token of "ci" was withdrawn: laptop lost`) {
		t.Errorf("it says %q", a.GetDetail())
	}
	if got := p.open(one); got != denied {
		t.Errorf("it opens a session: %v", got)
	}
	p.expect(p.ask(one, "alice", release("a", 1)), denied) // not his, although there are no rights
	p.expect(p.ask(one, one, &dlmv1.Request{Op: &dlmv1.Request_KeepAlive{KeepAlive: &dlmv1.KeepAlive{}}}), ok)
	p.expect(p.ask(one, one, release("x", x)), ok)
	p.expect(p.ask(two, one, release("y", y)), ok) // the same client, by its other token
	if a := p.expect(p.ask(one, one, &dlmv1.Request{Op: &dlmv1.Request_Close{Close: &dlmv1.Close{}}}), denied); a.GetIndex() != 0 {
		t.Errorf("the other token could still send this request, and its refusal is final: %v", a)
	}
	if a := c.DeniedRead(one, &dlmv1.Read{Op: &dlmv1.Read_GetRights{GetRights: &dlmv1.GetRights{Verb: "operate"}}}); a.GetAllowed() || a.GetWho() != "ci" {
		t.Errorf("it may still operate: %v", a)
	}

	p.expect(p.ask("alice", "alice", setRightsTo(2, "alice operate")), ok)
	p.expect(p.ask(two, two, acquireOf("z")), denied)

	for text, want := range map[string]string{
		"ci token":                                      "invalid token line",
		"ci token abc":                                  `invalid token hash "abc"`,
		"* token " + TokenHash("x"):                     "a single client",
		"ci token " + TokenHash("x") + "00":             "invalid token hash",
		"ci token " + TokenHash("x") + " gone":          "invalid token line",
		lines + "bob token " + TokenHash("one"):         "is listed twice",
		"ci token " + TokenHash("x") + " withdrawn a b": "invalid token line",
	} {
		if _, bad := permission.Parse(text); !strings.Contains(bad, want) {
			t.Errorf("%q: %q, want %q", text, bad, want)
		}
	}
}

// A withdrawn token releases, and does not choose the next holder. Entries of version 2 let it do
// that, and act for a session that another token of its name has opened.
func TestWithdrawnTokenByVersion(t *testing.T) {
	for version, allowed := range map[uint64]bool{Version2: true, Version3: false} {
		c, _ := New(Config{})
		p := &people{T: t, c: c, sessions: map[string]uint64{}, version: version}
		old, lines := byToken("ci", "old"), "ci token "+TokenHash("new")+"\nci token "+TokenHash("old")
		p.open("alice")
		p.ask("alice", "alice", setRightsTo(0, lines))
		for _, who := range []string{old, byToken("ci", "new"), "bob"} {
			p.open(who)
		}
		token := p.ask(old, old, acquireOf("a")).GetToken()
		p.ask("alice", "alice", acquireOf("a"))
		p.ask("bob", "bob", acquireOf("a"))
		p.ask("alice", "alice", setRightsTo(1, lines+" withdrawn"))

		a := p.ask(old, byToken("ci", "new"), &dlmv1.Request{Op: &dlmv1.Request_KeepAlive{KeepAlive: &dlmv1.KeepAlive{}}})
		if (a.GetReason() == dlmv1.Reason_REASON_OK) != allowed {
			t.Errorf("version %d, in the session of the new token: %v", version, a)
		}
		a = p.ask(old, old, &dlmv1.Request{Op: &dlmv1.Request_Release{Release: &dlmv1.Release{Lock: "a", Token: token, To: p.sessions["bob"]}}})
		if next := c.locks.byName["a"].holds.First.session.who; a.GetReason() != dlmv1.Reason_REASON_OK || (next == "bob") != allowed {
			t.Errorf("version %d: the lock goes to %s: %v", version, next, a)
		}
	}
}

// A caller that could no longer acquire a lock keeps it only as long as its acquire asked for.
func TestKeepingNeedsThePermissionToAcquire(t *testing.T) {
	const asked, wanted = 60 * second, 3600 * second
	ci, lines := byToken("ci", "secret"), "alice operate\nci token "+TokenHash("secret")
	for _, c := range []struct {
		name, rights  string
		version, kept uint64
	}{
		{"unchanged", lines + "\nci acquire a", Version6, wanted},
		{"withdrawn", lines + " withdrawn\nci acquire a", Version6, asked},
		{"other lock", lines + "\nci acquire b", Version6, asked},
		{"only shared", lines + "\nci share a", Version6, asked},
		{"withdrawn, in an old entry", lines + " withdrawn\nci acquire a", Version5, wanted},
	} {
		for _, closes := range []bool{false, true} {
			table, _ := New(Config{})
			p := &people{T: t, c: table, sessions: map[string]uint64{}, version: c.version}
			p.open("alice")
			p.expect(p.ask("alice", "alice", setRightsTo(0, lines+"\nci acquire a")), ok)
			p.open(ci)
			acquire := acquireOf("a")
			acquire.GetAcquire().MinHoldNanos = asked
			token := p.ask(ci, ci, acquire).GetToken()
			p.expect(p.ask("alice", "alice", setRightsTo(1, c.rights)), ok)
			ending := &dlmv1.Ending{KeepNanos: wanted}
			end := &dlmv1.Request{Op: &dlmv1.Request_Release{Release: &dlmv1.Release{Lock: "a", Token: token, Ending: ending}}}
			if closes {
				end.Op = &dlmv1.Request_Close{Close: &dlmv1.Close{Ending: ending}}
			}
			p.expect(p.ask(ci, ci, end), ok)
			if h := table.Glance("a", true).GetHolders()[0]; h.HoldDeadline-h.Granted != c.kept {
				t.Errorf("%s, by a Close: %v: the lock is kept for %d, want %d", c.name, closes, h.HoldDeadline-h.Granted, c.kept)
			}
		}
	}
}
