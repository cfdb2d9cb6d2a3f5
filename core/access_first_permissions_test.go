package core

import (
	"strings"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core/internal/permission"
)

func may(c *Core, caller, verb string) bool {
	return c.DeniedRead(caller, &dlmv1.Read{Op: &dlmv1.Read_GetRights{GetRights: &dlmv1.GetRights{Verb: verb, Name: "x"}}}).GetAllowed()
}

func TestFirstPermissions(t *testing.T) {
	for _, operator := range []string{"admin", `Ann "the boss" #1`, "spiffe://example.org/ops", "*.example.org"} {
		text, err := FirstPermissions(operator)
		if err != nil {
			t.Fatal(err)
		}
		first, err := New(Config{Permissions: text})
		if err != nil {
			t.Fatal(err)
		}
		restored, err := Reborn(first.Backup(), Rebirth{ClusterID: [16]byte{1}})
		if err != nil {
			t.Fatal(err)
		}
		for _, c := range []*Core{first, restored} {
			for verb := range permission.Verbs {
				if !may(c, operator, verb) || may(c, "cron", verb) || may(c, "", verb) {
					t.Errorf("%s under\n%s", verb, text)
				}
			}
		}
	}
	for _, caller := range []string{"", "*", "@admins", "@oidc:ci:job", byToken("ci", "one")} {
		if text, err := FirstPermissions(caller); err == nil {
			t.Errorf("%q bootstraps with\n%s", caller, text)
		}
	}
}

func TestTokenOperatesOnlyByARule(t *testing.T) {
	const ok, denied = dlmv1.Reason_REASON_OK, dlmv1.Reason_REASON_DENIED
	for version, want := range map[uint64]dlmv1.Reason{Version10: ok, Version11: denied} {
		c, _ := New(Config{})
		p := &people{T: t, c: c, sessions: map[string]uint64{}, version: version}
		ci, lines := byToken("ci", "one"), "ci token "+TokenHash("one")+"\n"
		p.open("alice")
		p.expect(p.ask("alice", "alice", setRightsTo(0, lines)), ok)
		p.open(ci)
		p.expect(p.ask(ci, ci, acquireOf("a")), ok)
		if may(c, ci, "operate") != (want == ok) || !may(c, ci, "revoke") || !may(c, ci, "pools") || !may(c, "alice", "operate") {
			t.Errorf("version %d reports other permissions", version)
		}
		p.expect(p.ask(ci, ci, setRightsTo(1, lines)), want)

		lines += "alice operate\nci operate\n"
		p.expect(p.ask("alice", "alice", setRightsTo(c.Rights().GetVersion(), lines)), ok)
		p.expect(p.ask(ci, ci, setRightsTo(c.Rights().GetVersion(), lines)), ok)
		p.expect(p.ask(ci, ci, setRightsTo(c.Rights().GetVersion(), strings.Replace(lines, "\n", " withdrawn\n", 1))), denied) // its own
	}
}

// Without TLS there are no certificates, so an unauthenticated client sets the first rules.
func TestFirstRulesWithoutCredentials(t *testing.T) {
	token := "root token " + TokenHash("one")
	for _, row := range []struct {
		version uint64
		text    string
		allowed bool
	}{
		{Version11, token + "\nroot operate", true},
		{Version10, token + "\nroot operate", false},
		{Version11, "root operate", false},
		{Version11, token + "\nroot acquire *\nalice operate", false},
		{Version11, token + " withdrawn\nroot operate", false},
		{Version11, token + " # @expires=2099-01-01\nroot operate", false},
	} {
		c, _ := New(Config{})
		p := &people{T: t, c: c, sessions: map[string]uint64{}, version: row.version}
		p.open("")
		if a := p.ask("", "", setRightsTo(0, row.text)); (a.GetReason() == dlmv1.Reason_REASON_OK) != row.allowed {
			t.Errorf("version %d, %q: %v", row.version, row.text, a)
		}
	}
}

func TestNeedsCertificate(t *testing.T) {
	const today = 1_800_000_000_000 // in 2027
	token := "ci token " + TokenHash("one")
	for text, want := range map[string]bool{
		"":                                    false,
		token:                                 false,
		"admin operate":                       true,
		"admin operate\n* acquire *":          true,
		"admin operate\n" + token:             true,
		"ci operate\n" + token:                false,
		"admin operate\n* read a\n" + token:   false,
		"ci operate\n" + token + " withdrawn": true,
		"@oidc:ci:job operate\n" + token:      true,
		"ci operate\n" + token + " # @expires=2020-01-01": true,
		"ci operate\n" + token + " # @expires=2090-01-01": false,
	} {
		c, err := New(Config{Permissions: text})
		if err != nil {
			t.Fatal(err)
		}
		if got := c.NeedsCertificate(today); got != want {
			t.Errorf("got %v for\n%s", got, text)
		}
	}
}

func TestDenialNamesTheCommand(t *testing.T) {
	c, err := New(Config{Permissions: "admin operate\nbob read a\n"})
	if err != nil {
		t.Fatal(err)
	}
	for want, n := range map[string]permission.Need{
		"bob acquire db":     {Verb: permission.Acquire, Name: "db"},
		"bob operate":        {Verb: permission.Operate},
		"bob read 'web/*'":   {Verb: permission.Read, Name: "web/", Prefix: true},
		"bob append '$HOME'": {Verb: permission.Append, Name: "$HOME"},
		"-- bob share --yes": {Verb: permission.Share, Name: "--yes"},
		"bob acquire NAME":   {Verb: permission.Acquire, Name: "*"},
		"bob revoke NAME":    {Verb: permission.Revoke, Name: "a\u202eb"},
		"bob pools NAME":     {Verb: permission.Pools, Name: `a\'; id; '`},
	} {
		if got := c.authorize("bob", n).Detail.String(); !strings.HasSuffix(got, ": dlm rights add "+want) {
			t.Errorf("got %q, want the command for %s", got, want)
		}
	}
	for who, want := range map[string]string{"carol": "carol", "*": "WHO", "@ops": "WHO", "Ann Lee": "'Ann Lee'"} {
		got := c.authorize(who, permission.Need{Verb: permission.Any}).Detail.String()
		if !strings.HasSuffix(got, ": dlm rights add "+want+" acquire,append NAME") {
			t.Errorf("%q is told %q", who, got)
		}
	}
}
