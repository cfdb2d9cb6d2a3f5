package workloads

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"dlm/test/kit/gobuild"
)

// ttl is that of the holders.
const ttl = 30 * time.Second

// holders has a script for each client that does what the command holder does.
var holders = map[string]string{
	"dlm":        `exec dlm lock "$LOCK" --ttl 30s -- sh -c 'echo $DLM_TOKEN; cat; dlm lock "$LOCK-second" -- true'`,
	"go":         `exec ./holder`,
	"python":     `PYTHONPATH=$ROOT/sdk/python/src exec python3 -B "$ROOT/test/workloads/testdata/holder.py"`,
	"typescript": `exec node "$ROOT/test/workloads/testdata/holder.mjs"`,
	"curl":       `exec bash "$ROOT/test/workloads/testdata/holder.sh"`,
}

func (c *cluster) buildHolders(t *testing.T) {
	gobuild.Build(t, c.dir, "./holder")
	npm := exec.Command("bash", "-ec", `[ node_modules/.package-lock.json -nt package-lock.json ] || npm ci --no-audit --no-fund
		npm run build`)
	npm.Dir = inRepository(t, "sdk/typescript")
	succeeds(t, npm)
}

func (c *cluster) holder(t *testing.T, client, lock string) *exec.Cmd {
	return c.shell(t, holders[client], "ROOT="+inRepository(t, ""), "LOCK="+lock, "DLM_TOKEN_FILE="+c.tokenFile())
}

func (c *cluster) tokenFile() string { return c.dir + "/token" }

// hold is a running holder. finish lets it take its second lock and release both.
type hold struct {
	lock   string
	token  uint64
	finish func()
}

func (c *cluster) hold(t *testing.T, client string) hold {
	h := hold{lock: "billing/" + client}
	cmd := c.holder(t, client, h.lock)
	cmd.Stderr = os.Stderr
	stdin, err := cmd.StdinPipe()
	check(t, err)
	stdout, err := cmd.StdoutPipe()
	check(t, err)
	check(t, cmd.Start())
	if _, err := fmt.Fscan(stdout, &h.token); err != nil {
		t.Fatalf("%s took no lock: %v", client, err)
	}
	h.finish = func() {
		check(t, stdin.Close())
		if err := cmd.Wait(); err != nil {
			t.Errorf("%s: %v", client, err)
		}
	}
	return h
}

func TestServiceAccounts(t *testing.T) {
	need(t, "kube-apiserver", "etcd", "python3", "node", "npm", "curl", "jq")
	api := startAPIServer(t)
	for _, namespace := range []string{"locks", "billing", "billing2"} {
		api.createNamespace(t, namespace)
	}
	serverToken := api.dir + "/dlm.token"
	replaceFile(t, serverToken, api.token(t, "locks"))
	c := startCluster(t, "--oidc-audience", audience, "--oidc-issuer", "k8s="+api.url(),
		"--oidc-ca", "k8s="+api.tls.Server.CA, "--oidc-token-file", "k8s="+serverToken)
	c.buildHolders(t)

	const caller = "@oidc:k8s:system:serviceaccount:billing:app"
	for _, r := range []struct{ name, token, lock, cause string }{
		{"another namespace", api.token(t, "billing2", audience), "billing/a", "system:serviceaccount:billing2:app"},
		{"another audience", api.token(t, "billing", "other.example"), "billing/a", "audience"},
		{"the default audience", api.token(t, "billing"), "billing/a", "audience"},
		{"another lock", api.token(t, "billing", audience), "deploy/shop", caller},
	} {
		replaceFile(t, c.tokenFile(), r.token)
		for client := range holders {
			t.Run(r.name+" is refused/"+client, func(t *testing.T) {
				refused(t, c.holder(t, client, r.lock), r.cause, r.token)
			})
		}
	}

	replaceFile(t, c.tokenFile(), api.token(t, "billing", audience))
	if status := succeeds(t, c.shell(t, "dlm status --token-file token")); !strings.Contains(status, caller) {
		t.Errorf("the status does not name %s:\n%s", caller, status)
	}
	var holds []hold
	for client := range holders {
		h := c.hold(t, client)
		t.Logf("%s holds %s with fencing token %d", client, h.lock, h.token)
		holds = append(holds, h)
	}

	t.Log("the API server goes down for longer than the TTL, just after it has issued a token, and all servers restart")
	unseen := api.token(t, "billing", audience)
	api.process.Kill()
	for member := range c.Addresses {
		check(t, c.Kill(member))
	}
	replaceFile(t, c.tokenFile(), unseen)
	check(t, c.StartAll())
	c.operate(t, "dlm members --wait 2m --voters 3")
	time.Sleep(ttl + ttl/10)
	for _, h := range holds {
		c.operate(t, fmt.Sprintf("dlm check %s %d", h.lock, h.token))
	}

	t.Log("it returns with another key, and each holder takes a second lock with a new token")
	api.startWithNewKey(t)
	replaceFile(t, serverToken, api.token(t, "locks"))
	replaceFile(t, c.tokenFile(), api.token(t, "billing", audience))
	succeeds(t, c.shell(t, "dlm lock billing/newcomer --token-file token --connect-timeout 2m -- true"))
	for _, h := range holds {
		h.finish()
	}
	if locks := c.operate(t, "dlm locks"); strings.Contains(locks, "billing/") {
		t.Errorf("locks were not released:\n%s", locks)
	}
	check(t, c.Check())
}

func TestNewAudienceAndIssuer(t *testing.T) {
	need(t, "kube-apiserver", "etcd", "python3", "node", "npm", "curl", "jq")
	api := startAPIServer(t)
	api.createNamespace(t, "billing")
	serverToken := api.dir + "/dlm.token"
	replaceFile(t, serverToken, api.token(t, "billing"))
	flags := func(audiences string) []string {
		return []string{
			"--oidc-issuer", "k8s=" + api.url(), "--oidc-issuer-audience", audiences,
			"--oidc-ca", "k8s=" + api.tls.Server.CA, "--oidc-token-file", "k8s=" + serverToken,
		}
	}
	c := startCluster(t, flags("k8s=new,k8s=old")...)
	c.buildHolders(t)
	replaceFile(t, c.tokenFile(), api.token(t, "billing", "old"))
	var holds []hold
	for client := range holders {
		holds = append(holds, c.hold(t, client))
	}

	t.Log("the servers drop the holders' audience, for which the kubelet goes on issuing tokens")
	c.flags = flags("k8s=new")
	for member := range c.Addresses {
		check(t, c.Kill(member))
	}
	unused := api.token(t, "billing", "old")
	replaceFile(t, c.tokenFile(), unused)
	check(t, c.StartAll())
	c.operate(t, "dlm members --wait 2m --voters 3")
	refused(t, c.holder(t, "dlm", "billing/a"), "audience", unused)

	t.Log("the API server signs with another address, and a new pod need not wait for the periodic fetch")
	api.process.Kill()
	api.issuerPath = "/moved"
	api.startWithNewKey(t)
	replaceFile(t, serverToken, api.token(t, "billing"))
	replaceFile(t, c.dir+"/newcomer", api.token(t, "billing", "new"))
	succeeds(t, c.shell(t, "dlm lock billing/newcomer --token-file newcomer --connect-timeout 2m -- true"))
	time.Sleep(ttl + ttl/10)
	replaceFile(t, c.tokenFile(), api.token(t, "billing", "new"))
	for _, h := range holds {
		c.operate(t, fmt.Sprintf("dlm check %s %d", h.lock, h.token))
		h.finish()
	}
	check(t, c.Check())
}
