package page

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"dlm/client"
	"dlm/test/kit/issuer"
	"dlm/test/kit/rig"
)

func TestTeam(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	both := c.session("release")
	for _, lock := range []string{"deploy/web", "docs", "billing/secret", "docs-secret"} {
		c.hold(both, lock)
	}
	c.jobs("z/secret", fields{}, "secret job")
	c.post("locks/revoke", "z/secret", fields{"why": "secret reason"})
	c.post("pools/set", "secret/pool", fields{"size": 0})
	c.post("pools/set", "deploy/runners", fields{"size": 2})
	const team = "spiffe://example.org/ns/ci/serviceaccount/deployer-for-production"
	tokens := c.restrict("root acquire *\n"+team+" acquire,revoke deploy/*\n"+team+" read docs\n", team)
	for _, lock := range []string{"deploy/web", "billing/secret"} {
		waiter, err := c.client.OpenSession(t.Context(), client.WithLabel("wants "+lock))
		check(t, err)
		go waiter.Lock(t.Context(), lock) // fails when the test ends
	}

	b := open(t, c.url+"#lock/deploy/web")
	b.sees("#refusal", "requires authentication")
	b.review("signin")
	b.signIn(tokens["root"])
	b.sees("#detail", "deploy/web", "release") // the address has outlasted signing in
	b.visit("overview")
	b.sees("#attention", "2 waiters", "billing/secret")
	b.press("header", "Sign out")
	b.lacks("body", "secret", "deploy/web")

	b.signIn(tokens[team])
	b.sees("header", team, "Locks\n2", "Pools\n1")
	b.sees("#content", "1 waiter on 1 lock", "deploy/*, docs", "No pool is full", "No lock was lost", "2 rows")
	b.review("team")
	sessionOf := func(lock string) string { return fmt.Sprint("session/", c.lock(lock).GetHolders()[0].GetSession()) }
	for view, text := range map[string]string{
		"overview": "deploy/web", "waits": "1 row", "locks?find=release": "2 matches", "pools": "deploy/runners",
		"sessions": "2 rows", "history": "No ended holds", "losses": "No losses",
		"lock/docs": "Holders", "pool/deploy/runners": "2 free", "lock/billing/x": "You may not read",
		sessionOf("z/secret"): "No lock that you may read",
	} {
		b.visit(view)
		b.sees("body", text)
		b.lacks("body", "secret", "Revoke", "Resize", "Define", `<button class="slot`)
	}
	b.visit(sessionOf("docs"))
	b.sees("#parts", "deploy/web", "docs", "2 held")
	b.lacks("body", "secret", "Revoke session")
	b.press("#parts", "Revoke")
	b.Type("our own")
	b.confirm("deploy/web", "release")

	check(t, c.client.WithdrawToken(t.Context(), team, "laptop lost"))
	b.sees("#refusal", "laptop lost")
	b.lacks("body", "deploy/web")
}

func TestJWT(t *testing.T) {
	t.Parallel()
	mock, ca, stop, err := issuer.Serve(t.TempDir())
	check(t, err)
	defer stop()
	tls := rig.MutualTLSIn(t.TempDir())
	check(t, tls.Issue())
	addresses, err := rig.FreeAddresses(1)
	check(t, err)
	args := slices.Concat(rig.MemberArgs(t.TempDir(), addresses, 0), tls.ServerArgs(),
		[]string{"--oidc-issuer", "k8s=" + mock.URL, "--oidc-ca", "k8s=" + ca, "--oidc-audience", "dlm"})
	command := func(int) *exec.Cmd { return exec.Command(filepath.Join(programs.Dir(t), "server"), args...) }
	c := &cluster{t: t, Cluster: &rig.Cluster{Addresses: addresses, Command: command}}
	t.Cleanup(c.Close)
	check(t, c.StartAll())
	check(t, c.Bootstrap(t.Context(), tls.ClientOptions()...))
	operator := c.dial(tls.ClientOptions()...)
	for _, lock := range []string{"deploy/web", "secret"} {
		_, err := operator.Lock(t.Context(), lock)
		check(t, err)
	}
	check(t, operator.SetRights(t.Context(), 1, "client operate\n@oidc:k8s:system:serviceaccount:ci:* read deploy/*\n"))

	const subject = "system:serviceaccount:ci:deployer"
	now := time.Now()
	b := open(t, "https://"+addresses[0]+"/")
	b.signIn(mock.Token(subject, "dlm", now.Add(-time.Hour), now.Add(-30*time.Minute)))
	b.sees("#refusal", "expired")
	b.signIn(mock.Token(subject, "dlm", now, now.Add(30*time.Minute)))
	b.sees("body", "@oidc:k8s:"+subject, "deploy/web")
	b.lacks("body", "secret")
}
