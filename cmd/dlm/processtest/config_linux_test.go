package processtest

import (
	"path/filepath"
	"strings"
	"testing"
)

// The cluster prod has TLS, and dev has none. The file's default is prod.
func TestConfigurationFile(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	made := "set -e; dlm certs ca; dlm certs issue server --host 127.0.0.1; dlm certs issue alice"
	if code, out := shell(t, "", dir, made); code != 0 {
		t.Fatalf("exit code %d:\n%s", code, out)
	}
	in := func(name string) string { return filepath.Join(dir, "certs", name) }
	prod, _ := startSecuredServerOn(t, t.TempDir(), filepath.Join(dir, "certs"), "alice")
	dev, _ := startServer(t)
	prelude := "set -e; prod=" + prod + " dev=" + dev + `
unset DLM_SERVER
export DLM_CLUSTERS_FILE=certs/clusters.yaml prod dev
cat >$DLM_CLUSTERS_FILE <<END
default: prod
clusters:
  prod: {server: $prod, ca: ca.crt, cert: alice.crt, key: alice.key}
  dev: {server: $dev}
END
`
	const broken = "echo 'defualt: dev' >>$DLM_CLUSTERS_FILE; "
	for _, c := range []struct{ what, script, says string }{
		{"the default", "dlm status", "cluster prod, server, ca, cert, key from " + in("clusters.yaml")},
		{"sources in JSON", "dlm status -o json", in("clusters.yaml") + `:3"`},
		{"a variable", "DLM_CLUSTER=dev dlm status", "cluster dev from DLM_CLUSTER"},
		{"a flag", "DLM_CLUSTER=prod DLM_SERVER=$prod DLM_CA=none dlm status --cluster dev", dev},
		{"an unknown name", "exits 2 dlm locks --cluster prd", "has dev, prod"},
		{"an empty name", "DLM_CLUSTER= exits 2 dlm locks", "DLM_CLUSTER is empty"},
		{"an address alone", "exits 76 dlm locks --server $prod", "No cluster was chosen"},
		{"an address of the cluster", "dlm status --cluster prod --server $prod", "server from --server; ca"},
		{"an address from elsewhere", "exits 2 dlm locks --cluster prod --server $dev", "not among the addresses"},

		{"for libraries", `dlm lock a -- sh -c 'echo $DLM_SERVER $DLM_KEY'`, prod + " " + in("alice.key")},
		{"nested, without the file", `dlm lock a -- sh -c 'rm $DLM_CLUSTERS_FILE; cd /; dlm lock b -- dlm status'`, prod},
		{"nested, another cluster", `dlm lock a -- sh -c 'cd /; DLM_CLUSTER=dev dlm status'`, dev},
		{"nested, another address", `dlm lock a -- dlm --server $dev lock b -- sh -c 'echo "<$DLM_KEY>"'`, "<>"},
		{"exported", `eval "$(dlm acquire c --ttl 30s --export)"; cd /; DLM_SERVER=$dev dlm status; dlm release`, dev},
		{
			"exported twice", `eval "$(dlm acquire d --ttl 30s --export)"; eval "$(dlm acquire d --ttl 30s --cluster dev --export)"
			dlm release; echo "$DLM_SERVER<$DLM_KEY>"`, dev + "<>",
		},
		{
			"the watchdog", `exits 137 dlm lock e --ttl 10m -- sh -c 'kill -9 $PPID; sleep 600'
			dlm lock e -- echo freed`, "freed",
		},

		{"completion of clusters", "dlm __complete locks --cluster ''", "dev\nprod\n"},
		{"completion of locks", "dlm acquire in-dev --cluster dev --ttl 10m >/dev/null; " + serverResponds + "=1 dlm __complete locks --cluster dev in", "in-dev"},
		{"a broken file", broken + "exits 2 dlm lock a -- true", `clusters.yaml:5: unknown key "defualt"`},
		{"and an address", broken + "DLM_SERVER=$dev dlm status", "server from DLM_SERVER"},
		{"and no need for a cluster", broken + "dlm --help; dlm version; dlm certs issue bob", "for the client bob"},
	} {
		if code, out := shell(t, "", dir, prelude+c.script); code != 0 || !strings.Contains(out, c.says) {
			t.Errorf("%s: exit code %d, want 0 and %q in:\n%s", c.what, code, c.says, out)
		}
	}
}
