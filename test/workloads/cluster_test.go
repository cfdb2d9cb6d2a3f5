package workloads

import (
	"context"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"dlm/test/kit/rig"
)

var enabled = flag.Bool("workloads", false, "run the tests, which need the programs in bin/")

const (
	audience = "locks.example"
	// patience only ends a test that hangs.
	patience = 3 * time.Minute
)

// packages says where each program comes from.
var packages = map[string]string{
	"kube-apiserver": "conda-forge's kubernetes-server",
	"etcd":           "conda-forge's etcd",
	"actionlint":     "conda-forge's actionlint",
	"python3":        "Python 3.15 or later",
	"node":           "Node 26 or later",
	"npm":            "npm",
	"curl":           "curl",
	"jq":             "jq",
}

func need(t *testing.T, programs ...string) {
	t.Helper()
	if !*enabled {
		t.Skip("run by 'make test SUITE=oidc'")
	}
	for _, program := range programs {
		if _, err := exec.LookPath(program); err != nil {
			t.Errorf("%s is not in PATH: install %s", program, packages[program])
		}
	}
	if t.Failed() {
		t.FailNow()
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// await repeats try until it succeeds.
func await(t *testing.T, try func() error) {
	t.Helper()
	end := time.Now().Add(patience)
	for err := try(); err != nil; err = try() {
		if time.Now().After(end) {
			t.Fatal(err)
		}
		time.Sleep(200 * time.Millisecond)
	}
}

// replaceFile writes a file atomically, as the kubelet does.
func replaceFile(t *testing.T, path, text string) {
	t.Helper()
	check(t, os.WriteFile(path+".new", []byte(text), 0o600))
	check(t, os.Rename(path+".new", path))
}

func inRepository(t *testing.T, path string) string {
	t.Helper()
	path, err := filepath.Abs("../../" + path)
	check(t, err)
	return path
}

// manualBlock returns the first code block below a heading of the manual.
func manualBlock(t *testing.T, heading string) string {
	t.Helper()
	page, err := os.ReadFile(inRepository(t, "docs/workloads.md"))
	check(t, err)
	_, section, _ := strings.Cut(string(page), "\n## "+heading+"\n")
	parts := strings.Split(section, "```")
	if len(parts) < 3 {
		t.Fatalf("the manual has no block below %q", heading)
	}
	_, block, _ := strings.Cut(parts[1], "\n")
	return block
}

// cluster is three servers with TLS and the manual's permissions.
type cluster struct {
	*rig.Cluster
	dir, ca string
	flags   []string // for the next start of a server
}

func startCluster(t *testing.T, flags ...string) *cluster {
	addresses, err := rig.FreeAddresses(3)
	check(t, err)
	dir := t.TempDir()
	tls := rig.MutualTLSIn(dir + "/certs")
	c := &cluster{Cluster: &rig.Cluster{Addresses: addresses}, dir: dir, ca: tls.Server.CA, flags: flags}
	c.Command = func(member int) *exec.Cmd {
		args := slices.Concat(rig.MemberArgs(rig.MemberDir(dir, member), addresses, member), tls.ServerArgs(), c.flags)
		return exec.Command(inRepository(t, "bin/server"), args...)
	}
	c.operate(t, "dlm certs ca; dlm certs issue server --host 127.0.0.1; dlm certs issue admin")
	t.Cleanup(func() {
		for member := range addresses {
			if s := c.Server(member); s != nil && t.Failed() {
				t.Logf("member %d:\n%s", member+1, s.Log())
			}
		}
		c.Close()
	})
	check(t, c.StartAll())
	c.operate(t, "dlm members bootstrap --connect-timeout 2m --server "+addresses[0])
	replaceFile(t, dir+"/rights.txt", manualBlock(t, "Grant permissions"))
	c.operate(t, "dlm members --wait 2m --voters 3; dlm rights set rights.txt --yes")
	return c
}

// shell prepares a script that knows the servers and their CA, and none of the developer's settings.
func (c *cluster) shell(t *testing.T, script string, env ...string) *exec.Cmd {
	ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
	t.Cleanup(cancel)
	cmd := exec.CommandContext(ctx, "bash", "-eo", "pipefail", "-c", script)
	cmd.Dir = c.dir
	cmd.SysProcAttr = rig.DieWithParent()
	cmd.WaitDelay = 10 * time.Second
	cmd.Env = append([]string{
		"PATH=" + inRepository(t, "bin") + ":" + os.Getenv("PATH"), "HOME=" + c.dir, "TMPDIR=" + c.dir,
		"DLM_SERVER=" + strings.Join(c.Addresses, ","), "DLM_CA=" + c.ca,
	}, env...)
	return cmd
}

// operate runs a script with the operator's certificate.
func (c *cluster) operate(t *testing.T, script string) string {
	t.Helper()
	return succeeds(t, c.shell(t, script, "DLM_CERT=certs/admin.crt", "DLM_KEY=certs/admin.key"))
}

func succeeds(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return string(out)
}

// refused requires a command to fail with a message that names the cause, and not the token.
func refused(t *testing.T, cmd *exec.Cmd, cause, token string) {
	t.Helper()
	out, err := cmd.CombinedOutput()
	if err == nil || !strings.Contains(string(out), cause) {
		t.Errorf("got %v, want a failure that says %q:\n%s", err, cause, out)
	}
	if signature := token[strings.LastIndex(token, ".")+1:]; strings.Contains(string(out), signature) {
		t.Errorf("the message has the token:\n%s", out)
	}
}
