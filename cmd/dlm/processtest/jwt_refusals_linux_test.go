package processtest

import (
	"testing"
	"time"
)

func TestExpiredScriptLearnsThatItsSessionHasEnded(t *testing.T) {
	j := newJWTTest(t)
	j.issue("unused", "job/2", "dlm")
	j.run("dlm acquire a --ttl 10m --export >hold")
	j.ahead.Store(int64(2 * time.Hour))
	j.run(`. ./hold; exits 76 dlm --token-file unused renew; dlm renew; root revoke --session $DLM_SESSION --why test --now`)
	j.ahead.Store(int64(3 * time.Hour))
	j.run(`. ./hold
lost() { for _ in 1 2 3 4 5; do "$@" <hold || test $? != 70 || return 0; done; false; } # a slow leader omits its mark
lost dlm renew; lost dlm check; lost dlm append a log; lost dlm release
exits 76 dlm check b 1; exits 76 dlm lock b -- true`, "has ended, or now uses another token")
}

func TestWaitCoversANewKey(t *testing.T) {
	j := newJWTTest(t)
	for range 2 { // the first fetch makes the server put off the second
		j.issuer.Rotate(true)
		j.issue("token", "job/1", "dlm")
		j.run("dlm lock a --wait 2m -- true")
	}
	j.issuer.SetDown(true)
	j.issuer.Rotate(true)
	j.issue("token", "job/1", "dlm")
	j.run(`until exits 72 dlm lock a --wait 2s -- true 2>&1 | grep 'reach the issuer'; do test $((++tries)) -lt 5; done`)
}

func TestRightsSetWarnsOfPublicSubjects(t *testing.T) {
	j := newJWTTest(t)
	j.run(`echo '@oidc:ci:repo:* acquire x' >>rules`)
	for _, flag := range []string{"--dry-run", ""} {
		j.run("root rights set rules >/dev/null "+flag, "warning: rules: line 5:", "everyone with an account")
	}
	j.run("root rights", "repo:*")
}
