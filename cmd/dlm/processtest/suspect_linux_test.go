package processtest

import (
	"fmt"
	"strings"
	"testing"
)

// A terminal gets warnings and notes. Without one, the same script prints none, and the same results.
func TestOnlyATerminalIsTold(t *testing.T) {
	t.Parallel()
	const script = `set -e
dlm rights token list >token; dlm --token-file token locks
dlm rights withdraw list
dlm append journal journal.log --data x >/dev/null; dlm rm journal.log
dlm limits set max-lock-delay 2h
dlm acquire hung --ttl 1h >/dev/null; dlm revoke hung >/dev/null
eval "$(dlm acquire billing --ttl 1h --export)"; dlm revoke --session $DLM_SESSION >/dev/null
`
	addr, _ := startServer(t)
	got := atTerminal(t, addr, script)
	for _, want := range []string{
		"created an access token for the client list",
		"revoked the access tokens that match list", "deleted journal.log", "max-lock-delay is now 2h",
	} {
		if !strings.Contains(got.terminal, want) {
			t.Errorf("exit code %d, and no %q in:\n%s", got.code, want, got.terminal)
		}
	}
	checkProposals(t, got.terminal)
	addr, _ = startServer(t)
	if code, out := shell(t, addr, t.TempDir(), script); code != 0 || got.code != 0 || out != got.stdout {
		t.Errorf("exit code %d:\n%s\nbut at a terminal %d:\n%s", code, out, got.code, got.stdout)
	}
	if got := atTerminal(t, addr, "dlm lock build --value dlm_"+strings.Repeat("aB3", 14)+"x -q -- true"); got != (outcome{}) {
		t.Errorf("with -q: %+v", got)
	}
}

// A revocation names its victim, and recognizes a token in the place of a session ID. The reads behind
// that give up on a slow machine, so the test tries again.
func TestRevokeSaysWhom(t *testing.T) {
	t.Parallel()
	for script, want := range map[string]string{
		"dlm revoke hung":                   "dlm: hung was held by dlm acquire ",
		"dlm revoke --session $DLM_SESSION": " belonged to dlm acquire ",
		"dlm revoke --session $DLM_TOKEN":   "is the fencing token of hung. Did you mean:\n  dlm revoke --token ",
	} {
		var got outcome
		for try := 0; try < 5 && !strings.Contains(got.terminal, want); try++ {
			addr, _ := startServer(t)
			got = atTerminal(t, addr, `dlm lock a --and b -- true; eval "$(dlm acquire hung --ttl 1h --export)"; `+script)
		}
		if !strings.Contains(got.terminal, want) {
			t.Errorf("%s: no %q in:\n%s", script, want, got.terminal)
		}
		checkProposals(t, got.terminal)
	}
}

func TestMisplacedTokenInAVariable(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	secret := strings.Repeat("aB3", 14) + "x"
	for _, name := range []string{"DLM_TOKEN", "DLM_TOKEN_FILE", "DLM_SERVER", "DLM_CA"} {
		script := fmt.Sprintf("DLM_LOCK=x DLM_SESSION=1 %s=dlm_%s dlm renew", name, secret)
		code, out := shell(t, addr, t.TempDir(), script)
		if code != exitUsage || strings.Contains(out, secret[:20]) || !strings.Contains(out, name+" contains an access token") {
			t.Errorf("%s: exit code %d:\n%s", name, code, out)
		}
	}
}

func TestUnknownSubcommandOfAGroupFails(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	wantOutput(t, addr, "set -e; exits 2 dlm certs isue; exits 2 dlm debug log; dlm certs; dlm certs help; dlm certs x -h",
		`unknown command "isue" for "dlm certs"`)
}
