package core

import (
	"strings"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core/internal/permission"
)

// A client that is past its quota hears which, whatever session it asks in. Others get what they ask for, and what it gives back it may take again.
func TestQuotas(t *testing.T) {
	c, err := New(Config{})
	if err != nil {
		t.Fatal(err)
	}
	const ok, limit = dlmv1.Reason_REASON_OK, dlmv1.Reason_REASON_LIMIT
	p := &people{T: t, c: c, sessions: map[string]uint64{}}
	p.open("alice")
	p.open("ci")
	first := p.sessions["ci"]
	p.expect(p.ask("alice", "alice", setRightsTo(0, `
@jobs = ci bob
@jobs quota locks=3 waiters=1 requests=7
ci    quota locks=9 sessions=2
*     quota sessions=1`)), ok)

	if c.authorize("stranger", permission.Need{Verb: permission.Acquire, Name: "x"}).Reason != ok {
		t.Error("a quota alone takes rights away")
	}
	for who, want := range map[string]uint64{"ci": 7, "bob": 7, "alice": 0, "": 0} {
		if _, most, line := c.RequestQuota(who); most != want || want > 0 && line != 3 {
			t.Errorf("%q may make %d requests a second by line %d, want %d", who, most, line, want)
		}
	}
	says := func(a *dlmv1.Answer, most uint64, text string) {
		t.Helper()
		if p.expect(a, limit); a.GetLimit() != most || !strings.Contains(a.GetDetail(), text) {
			t.Errorf("it says %d, %q; want %d, %q", a.GetLimit(), a.GetDetail(), most, text)
		}
	}
	if got := p.open("alice"); got != limit {
		t.Errorf("alice opens a second session: %v", got)
	}
	if got := p.open("ci"); got != ok {
		t.Errorf("ci opens a second session: %v", got)
	}
	if got := p.open("ci"); got != limit {
		t.Errorf("ci opens a third session: %v", got)
	}
	if got := p.open("bob"); got != ok {
		t.Errorf("bob opens a session: %v", got)
	}

	p.expect(p.ask("alice", "alice", acquireOf("a")), ok)
	p.expect(p.ask("alice", "alice", acquireOf("b")), ok)
	second := p.sessions["ci"]
	p.expect(p.ask("ci", "ci", acquireOf("x")), ok)
	if a := p.ask("ci", "ci", acquireOf("a")); a != nil {
		t.Fatalf("ci does not wait: %v", a)
	}
	p.sessions["ci"] = first
	says(p.ask("ci", "ci", acquireOf("b")), 1, `"ci" has 1 waiting acquires, and its quota is 1 (line 3 of the permissions)`)
	token := p.expect(p.ask("ci", "ci", acquireOf("y")), ok).GetToken()
	says(p.ask("ci", "ci", acquireOf("z")), 3, `"ci" has 3 locks (held or waited for), and its quota is 3`)
	p.expect(p.ask("bob", "bob", acquireOf("z")), ok)
	p.expect(p.ask("ci", "ci", &dlmv1.Request{Op: &dlmv1.Request_Release{Release: &dlmv1.Release{Lock: "y", Token: token}}}), ok)
	p.expect(p.ask("ci", "ci", acquireOf("y")), ok)
	p.sessions["ci"] = second
	p.expect(p.ask("ci", "ci", &dlmv1.Request{Op: &dlmv1.Request_Close{Close: &dlmv1.Close{}}}), ok)
	if got := p.open("ci"); got != ok {
		t.Errorf("ci opens a session in the place of one that it has closed: %v", got)
	}

	for text, want := range map[string]string{
		"ci quota":                   "empty quota",
		"ci quota locks":             `invalid quota "locks"`,
		"ci quota locks=0":           "above 0",
		"ci quota locks=1,waiters=2": "invalid quota",
		"ci quota doors=1":           "invalid quota",
		"ci quota locks=1 locks=2":   "sets locks twice",
		"@x quota locks=1":           "undefined role @x",
	} {
		if _, bad := permission.Parse(text); !strings.Contains(bad, want) {
			t.Errorf("%q: %q, want %q", text, bad, want)
		}
	}
}

// What a client has lost counts while it takes memory, and an upgrade waits like any other acquire.
func TestQuotasCountWhatIsLeftBehind(t *testing.T) {
	const ok, limit = dlmv1.Reason_REASON_OK, dlmv1.Reason_REASON_LIMIT
	c, _ := New(Config{})
	p := &people{T: t, c: c, sessions: map[string]uint64{}}
	for _, who := range []string{"alice", "ci", "bob"} {
		p.open(who)
	}
	p.expect(p.ask("alice", "alice", setRightsTo(0, "ci quota locks=1\nbob quota waiters=1")), ok)
	acquire := func(who string, op *dlmv1.Acquire) *dlmv1.Answer {
		return p.ask(who, who, &dlmv1.Request{Op: &dlmv1.Request_Acquire{Acquire: op}})
	}

	token := p.expect(acquire("ci", &dlmv1.Acquire{Lock: "a"}), ok).GetToken()
	p.expect(p.ask("alice", "alice", &dlmv1.Request{Op: &dlmv1.Request_Revoke{Revoke: &dlmv1.Revoke{Lock: "a", Now: true}}}), ok)
	p.expect(acquire("ci", &dlmv1.Acquire{Lock: "b"}), limit)
	p.ask("ci", "ci", &dlmv1.Request{Op: &dlmv1.Request_Release{Release: &dlmv1.Release{Lock: "a", Token: token}}})

	p.expect(acquire("ci", &dlmv1.Acquire{Lock: "b", HoldLimitNanos: 1, LockDelayNanos: 1000}), ok)
	p.expect(p.ask("ci", "ci", &dlmv1.Request{Op: &dlmv1.Request_Close{Close: &dlmv1.Close{}}}), ok)
	p.open("ci")
	if a := p.expect(acquire("ci", &dlmv1.Acquire{Lock: "c"}), limit); !strings.Contains(a.GetDetail(), "1 in lock-delay") {
		t.Errorf("it says %q", a.GetDetail())
	}
	if a := acquire("ci", &dlmv1.Acquire{Lock: "b"}); a != nil {
		t.Errorf("it cannot wait for the end of its own lock-delay: %v", a)
	}

	p.expect(acquire("alice", &dlmv1.Acquire{Lock: "s", Mode: dlmv1.Mode_MODE_SHARED}), ok)
	token = p.expect(acquire("bob", &dlmv1.Acquire{Lock: "s", Mode: dlmv1.Mode_MODE_SHARED}), ok).GetToken()
	acquire("bob", &dlmv1.Acquire{Lock: "b"})
	p.expect(acquire("bob", &dlmv1.Acquire{Lock: "s", Replaces: token}), limit)
}
