package processtest

import (
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"dlm/grpcserver"
	"dlm/test/kit/issuer"
)

// jwtTest is a server that trusts a mock issuer. Its clock can be advanced.
type jwtTest struct {
	*testing.T
	dir, addr string
	issuer    *issuer.Issuer
	ahead     atomic.Int64
}

func newJWTTest(t *testing.T) *jwtTest {
	t.Parallel()
	j := &jwtTest{T: t, dir: t.TempDir(), issuer: issuer.New("https://issuer.test")}
	j.run("dlm certs ca; dlm certs issue server --host a.example; dlm certs issue root")
	j.addr, _ = startSecuredServerOn(t, t.TempDir(), filepath.Join(j.dir, "certs"), "root", func(o *grpcserver.Options) {
		o.Date = func() time.Time { return time.Now().Add(time.Duration(j.ahead.Load())) }
		o.OIDC = grpcserver.OIDC{
			Audience: "dlm", Transport: j.issuer, Issuers: []grpcserver.OIDCIssuer{{Name: "ci", URL: j.issuer.URL}},
		}
	})
	j.issue("token", "job/1", "dlm")
	j.run(`printf '%s\n' 'root operate' '@oidc:ci:admin operate' '* acquire *' '@oidc:ci:job/* acquire,append *' >rules
root rights set rules --yes; dlm status`, "@oidc:ci:job/1")
	return j
}

// issue writes a token that is valid for an hour.
func (j *jwtTest) issue(file, subject, audience string) {
	token := j.issuer.Token(subject, audience, time.Now(), time.Now().Add(time.Hour))
	if err := os.WriteFile(filepath.Join(j.dir, file), []byte(token), 0o600); err != nil {
		j.Fatal(err)
	}
}

// run requires that a script succeeds, and prints the texts but no JWT.
func (j *jwtTest) run(script string, texts ...string) {
	j.Helper()
	const head = `set -e; export DLM_CA=certs/ca.crt DLM_TOKEN_FILE=token TMPDIR=$PWD XDG_RUNTIME_DIR=
root() { dlm --token-file= --cert certs/root.crt --key certs/root.key "$@"; }
`
	code, out := shell(j.T, j.addr, j.dir, head+script)
	j.Log(out)
	if code != 0 || strings.Contains(out, ".eyJ") {
		j.Fatalf("exit code %d, or a JWT in the output of:\n%s", code, script)
	}
	for _, text := range texts {
		if !strings.Contains(out, text) {
			j.Errorf("the output lacks %q", text)
		}
	}
}

func TestJWTMessages(t *testing.T) {
	j := newJWTTest(t)
	j.issue("foreign", "job/1", "vault")
	j.issue("stranger", "other", "dlm")
	j.issue("admin", "admin", "dlm")
	j.run("dlm status -o json", `"caller": "@oidc:ci:job/1"`)
	j.run("exits 76 dlm -v --token-file foreign status", "audience")
	j.run("exits 76 dlm --token-file stranger lock a -- true", `"@oidc:ci:other" has no permissions`)
	j.run(`exits 2 dlm --token-file "$(cat token)" status; exits 2 dlm release a --token "$(cat token)"
DLM_TOKEN_FILE=$(cat token) exits 2 dlm lock a -- true
exits 2 root rights token "$(cat token)"; exits 73 root rights withdraw "$(cat token)"
exits 2 root rights set token`, "got a JWT", "must stay secret")
	j.run(`test -z "$(dlm --token-file <(cat admin) rights set rules --dry-run 2>&1 >/dev/null)"
echo '* operate' | dlm --token-file admin rights set - --dry-run`, "this would fail")
}

const useTheHold = `dlm renew; dlm check; echo text | dlm append a log; dlm cat log; dlm rm log; `

func TestJWTExpiresUnderJobs(t *testing.T) {
	j := newJWTTest(t)
	j.run(`root rights token cron --expires 90m --file cron; root rights | grep 'token .*@expires=2'
dlm --token-file cron lock b -- true
dlm acquire a --ttl 10m --export >hold`)
	file := func(name string) string { return filepath.Join(j.dir, name) }
	waiter := start(t, j.addr, "--ca", file("certs/ca.crt"), "--token-file", file("token"),
		"lock", "a", "--ttl", "10m", "--", "sh", "-ec", useTheHold+"dlm lock a -- echo nested")
	j.run(`until dlm status -o json | grep -q '"waiters": 1'; do sleep 0.1; done`)
	j.ahead.Store(int64(2 * time.Hour))
	j.run("exits 76 dlm lock b -- true", "expired at", "Put a new token")
	j.run("exits 76 dlm --token-file cron lock b -- true", "expired at")
	j.run(". ./hold; " + useTheHold + "dlm release")
	waiter.end(0, "nested")
}

func TestJWTIsReplacedDuringAnOutage(t *testing.T) {
	j := newJWTTest(t)
	j.issuer.SetDown(true)
	j.issuer.Rotate(true)
	j.issue("next", "job/1", "dlm")
	j.run(`cp token first; eval "$(dlm acquire a --ttl 10m --export)"; cp next token; ` + useTheHold +
		`dlm release; rmdir dlm-tokens-*`)
	j.run(`cp first token; dlm lock a --ttl 10m -- sh -ec 'cp next token; ` + useTheHold + `'`)
	j.run(`until exits 72 dlm --connect-timeout 2s lock a -- true 2>&1 | grep issuer; do test $((++tries)) -lt 5; done`)
}
