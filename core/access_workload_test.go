package core

import (
	"crypto/sha256"
	"strings"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core/internal/permission"
)

func byJWT(name, token string, expires int64) string {
	return WorkloadCaller(name, JWTID(sha256.Sum256([]byte(token)), expires))
}

func TestWorkloadSyntax(t *testing.T) {
	hash := TokenHash("x")
	for text, want := range map[string]string{
		"@oidc:* read x":                      "expected @oidc:ISSUER:SUBJECT",
		"@oidc:*:a read x":                    "an issuer's name",
		"@oidc:ci: read x":                    "the subject is empty",
		"@oidc:ci:acme* read x":               "only at the end",
		"@r = @oidc:ci:*:main":                "only at the end",
		"@oidc:ci:a token " + hash:            "cannot have an access token",
		"@r = @oidc:ci:a\n@oidc:ci:a = alice": "only client names",
	} {
		if _, problem := permission.Parse(text); !strings.Contains(problem, want) {
			t.Errorf("%q: %q, want %q", text, problem, want)
		}
	}
	for _, text := range []string{"@oidc:ci:* read x", "@r = @oidc:ci:a"} {
		for version := uint64(Version1); version <= NewestVersion; version++ {
			_, problem := permission.ParseIn(version, text)
			if accepted := problem == ""; accepted != (version >= Version7) {
				t.Errorf("%q in version %d: %q", text, version, problem)
			}
		}
	}
}

func TestStoredLinesAdmitNoWorkload(t *testing.T) {
	const name = "@oidc:ci:a"
	for _, text := range []string{
		"", "* quota locks=1", "* operate", "alice operate\na read *\nci:a read *\nci:* read *\noidc:ci:* read *",
		"@oidc:ci:a operate\n@oidc:ci:a = alice", "@oidc:ci:* = alice\n@oidc:ci:* operate",
	} {
		c, _ := New(Config{})
		p := &people{T: t, c: c, sessions: map[string]uint64{}, version: Version6}
		p.open("alice")
		if text != "" {
			p.expect(p.ask("alice", "alice", setRightsTo(0, text)), dlmv1.Reason_REASON_OK)
		}
		caller := byJWT(name, "", 100)
		test := &dlmv1.Read{Op: &dlmv1.Read_GetRights{GetRights: &dlmv1.GetRights{Who: name, Verb: "read", Name: "x"}}}
		if c.Knows(caller) || c.mayOperate(caller) || c.DeniedRead("alice", test).GetAllowed() {
			t.Errorf("%q admits a workload", text)
		}
		if !c.isForeign(c.sessions.byID[p.sessions["alice"]], caller) || !c.isForeign(&session{who: name}, caller) {
			t.Errorf("under %q, a workload may use a certificate's session", text)
		}
	}
}
