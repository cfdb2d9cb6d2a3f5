package processtest

import (
	"path/filepath"
	"strings"
	"testing"

	"dlm/grpcserver"
)

// The steps follow docs/security.md, and check the errors that unauthorized clients get.
func TestSecurity(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	made := `set -e
dlm certs ca; dlm certs issue server --host a.example; dlm certs issue alice; dlm certs issue bob; dlm certs issue carol
dlm certs issue late --valid 1ms
dlm certs ca --dir other; dlm certs issue alice --dir other`
	if code, out := shell(t, "", dir, made); code != 0 {
		t.Fatalf("exit code %d:\n%s", code, out)
	}
	// A cluster that is older than its TLS has no permissions.
	data := t.TempDir()
	_, stop := startServerOn(t, data)
	stop()
	addr, _ := startServerOn(t, data, func(o *grpcserver.Options) {
		o.TLS = serverTLS(filepath.Join(dir, "certs"))
		o.TLS.Operator = "alice"
	})
	as := func(who string) string {
		return "export DLM_CA=certs/ca.crt DLM_CERT=certs/" + who + ".crt DLM_KEY=certs/" + who + ".key\n"
	}
	for _, step := range []struct {
		what, script string
		code         int
		says         string
	}{
		{"no encryption", "dlm acquire web/1 --ttl 30s", exitRefused, "accepts only TLS connections"},
		{"no certificate", "dlm --ca certs/ca.crt acquire web/1 --ttl 30s", exitRefused, "the client presented no certificate"},
		{"another authority", "dlm --ca certs/ca.crt --cert other/alice.crt --key other/alice.key acquire web/1 --ttl 30s", exitRefused, "is signed by an unknown CA"},
		{"an ended one", as("late") + "dlm acquire web/1 --ttl 30s", exitRefused, `"late" expired on`},
		{"a server that is not trusted", "dlm --ca other/ca.crt --cert other/alice.crt --key other/alice.key acquire web/1 --ttl 30s", exitRefused, "unknown authority"},
		{"nothing took effect", as("alice") + "dlm locks web/1 -o json", 0, "[]"},

		{"a client", as("bob") + `dlm acquire web/1 --ttl 5m --export >bob.sh`, 0, ""},
		{"who it is", as("alice") + "dlm locks", 0, "bob: "},
		{"the first rights", "printf '@web = bob\n@web acquire,append web/*\nalice operate\n' >rights\n" + as("alice") + "dlm rights set rights", exitUsage, "every client that no rule names loses access"},
		{"are not there", as("carol") + "dlm lock db --value x -- true\n" + as("alice") + "dlm rights", 0, "no permissions are set"},
		{"another certificate sets none", as("carol") + "dlm rights add carol operate --yes", exitRefused, "DLM_SERVER_OPERATOR"},
		{"nor limits", as("carol") + "dlm limits set files 7", exitRefused, `only the certificate "alice" may operate`},
		{"and takes no backup", as("carol") + "dlm backup stolen", exitRefused, "DLM_SERVER_OPERATOR"},
		{"the first rule", as("alice") + "dlm rights add carol read x", exitUsage, "could then take no lock: bob.\nNothing was changed"},
		{"an empty file", as("alice") + "dlm rights set /dev/null", exitUsage, "may still use all locks and files"},
		{"by one who would be shut out", as("alice") + "echo carol operate | dlm rights set - --yes", exitRefused, `remove your operate permission as "alice"`},
		{"confirmed", as("alice") + "dlm rights set rights --yes && dlm rights", 0, "# version 1"},
		{"a stranger", as("carol") + "dlm acquire web/1 --ttl 30s --try", exitRefused, `"carol" has no permissions`},
		{"reads nothing", as("carol") + "dlm locks web/", exitRefused, "lacks the read permission"},
		{"and has no backup", as("carol") + "dlm backup stolen", exitRefused, "lacks the operate permission"},
		{"another's session", as("alice") + ". ./bob.sh; dlm release", exitRefused, `the session does not belong to "alice"`},
		{"beyond the right", as("bob") + "dlm acquire db --ttl 30s --try", exitRefused, `"bob" lacks the acquire permission for "db"`},
		{"which line decides", as("alice") + "dlm rights test bob append web/log", 0, "allowed by line 2"},
		{"which does not", as("bob") + "dlm rights test - operate", exitRefused, "denied"},

		{"a token", as("alice") + "dlm rights token dora --file dora.token && echo 'dora acquire,append its/* db' >more && dlm rights >rights && cat more >>rights && dlm rights set rights", 0, ""},
		{"instead of a certificate", "export DLM_CA=certs/ca.crt DLM_TOKEN_FILE=dora.token\ndlm acquire db --ttl 5m --export >dora.sh && dlm acquire its/2 --ttl 30s --try", 0, ""},
		{"who it is now", as("alice") + "dlm locks", 0, "dora: "},
		{"in the clear", "dlm --token-file dora.token acquire its/3 --ttl 30s", exitRefused, "accepts only TLS connections"},
		{"a quota", as("alice") + "{ dlm rights; echo 'dora quota locks=2'; } >rights; dlm rights set rights", 0, ""},
		{"that is used up", "dlm --ca certs/ca.crt --token-file dora.token acquire its/4 --ttl 30s --try", exitLimit, `"dora" has 2 locks (held or waited for), and its quota is 2 (line `},
		{"the token is withdrawn", as("alice") + "dlm rights withdraw dora --why 'laptop lost'", 0, ""},
		{"it gets nothing more", "dlm --ca certs/ca.crt --token-file dora.token acquire its/5 --ttl 30s --try", exitRefused, `the token of "dora" was withdrawn: laptop lost`},
		{"it still holds", as("alice") + "dlm locks db", 0, "dora: "},
		{"and gives back", "export DLM_CA=certs/ca.crt DLM_TOKEN_FILE=dora.token\n. ./dora.sh; dlm renew && dlm release", 0, ""},
		{"an unknown token", "echo dlm_invented >invented; dlm --ca certs/ca.crt --token-file invented acquire its/5 --ttl 30s --try", exitRefused, "unknown access token"},

		{"all certificates are new", "for c in 'server --host a.example' alice bob; do dlm certs issue $c --overwrite || exit; done; sleep 1.1", 0, ""},
		{"the holder holds", as("bob") + ". ./bob.sh; dlm renew && echo x | dlm append web/1 web/log", 0, ""},
		{"a right is withdrawn", as("alice") + "dlm rights | grep -v '^@web ' >rights; echo 'carol read web/*' >>rights; dlm rights set rights && dlm rights", 0, "# version 6"},
		{"nothing more is written", as("bob") + ". ./bob.sh; echo y | dlm append web/1 web/log", exitRefused, `"bob" lacks the append permission for "web/log"`},
		{"and the lock given back", as("bob") + ". ./bob.sh; dlm release", 0, ""},
		{"it is free", as("carol") + "dlm locks web/ -o json; dlm cat web/log", 0, "[]\nx"},

		{"a mistake", as("alice") + "printf 'alice operate\\r@web = bob, carol\\r' | dlm rights set - --yes", exitUsage, `standard input: line 2: "bob,": separate names`},
		{"another token", as("alice") + "dlm rights token erik --file erik.token && dlm rights | grep -v '^#' >old && grep -v token old >plain", 0, ""},
		{"a file without tokens", as("alice") + "dlm rights set plain", exitUsage, "of erik is dropped"},
		{"a dry run", as("alice") + "echo 'erik read x*' >>plain; dlm rights set plain --dry-run", 0, "+ erik read x"},
		{"keeping them", as("alice") + "dlm rights set plain --keep-tokens && dlm --token-file erik.token locks x", 0, "+ erik read x*\n"},
		{"a reason that is text", as("alice") + `dlm rights withdraw erik --why "$(printf 'a\033[2J\nb')"; dlm --token-file erik.token locks x`, exitRefused, `withdrawn: a\x1b[2J\nb`},
		{"an older copy", as("alice") + "dlm rights set old", exitUsage, "of erik was revoked, and becomes valid again"},
		{"a stale export", as("alice") + "{ cat old; echo '# version 1'; } | dlm rights set - --yes", exitAbsent, "somebody has changed them meanwhile"},

		{"narrow rights", as("alice") + "{ dlm rights; echo 'bob acquire job/*'; echo 'carol revoke job/*'; } >rights; dlm rights set rights", 0, ""},
		{"a holder", as("bob") + "dlm acquire job/1 --ttl 5m", 0, ""},
		{"counting holders needs a right to read", as("carol") + "dlm revoke job/1", exitRefused, "With --token or --all"},
		{"revoking needs no right to read", as("carol") + "dlm revoke job/1 --all", 0, "revoked job/1"},
		{"nor does renewing under dlm lock", as("bob") + "dlm lock job/2 -- sh -c '(" + as("alice") + "dlm rights | grep -v ^bob >rights; dlm rights set rights) && dlm renew -o json'", 0, `"lock": "job/2"`},
	} {
		code, out := shell(t, addr, dir, step.script)
		if code != step.code || !strings.Contains(out, step.says) {
			t.Fatalf("%s: exit code %d, want %d and %q:\n%s", step.what, code, step.code, step.says, out)
		}
	}
}
