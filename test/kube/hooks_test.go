package kube

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"dlm/test/kit/rig"
)

// release is up to four pods with TLS on loopback, and the hooks that the chart runs against them.
type release struct {
	*testing.T
	ctx  context.Context
	dir  string
	pods *rig.Cluster
	size int            // how many pods the headless Service lists
	sync map[int]object // the rendered hook, by the number of replicas
}

func newRelease(t *testing.T) *release {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	t.Cleanup(cancel)
	addresses, err := rig.FreeAddresses(4)
	if err != nil {
		t.Fatal(err)
	}
	r := &release{T: t, ctx: ctx, dir: t.TempDir(), size: 3, sync: map[int]object{}}
	set := render(t, withTLS)["StatefulSet/dlm"]
	r.pods = &rig.Cluster{Addresses: addresses, Command: func(pod int) *exec.Cmd {
		return command(ctx, t, set, r.local(pod, "admin"))
	}}
	t.Cleanup(r.pods.Close)
	return r
}

// local turns a pod's paths and addresses into those of the test.
func (r *release) local(pod int, certificate string) *strings.Replacer {
	own := r.pods.Addresses[pod]
	return strings.NewReplacer("$(POD_NAME)."+peers, own, "$(POD_NAME)", fmt.Sprint("dlm-", pod),
		peers, strings.Join(r.pods.Addresses[:r.size], ","), "$(OWN_NAMESPACE)", "locks",
		"0.0.0.0:50051", own, "0.0.0.0:50052", "127.0.0.1:0", "/data", rig.MemberDir(r.dir, pod),
		"/etc/dlm/tls/tls", r.dir+"/server", "/etc/dlm/admin/tls", r.dir+"/"+certificate,
		"/etc/dlm/tls", r.dir, "/etc/dlm/admin", r.dir, "/etc/dlm/peer", r.dir)
}

// syncHook returns the hook of a sync to so many replicas. It is patient, for a starved machine.
func (r *release) syncHook(replicas int, certificate string, flags ...string) *exec.Cmd {
	if _, rendered := r.sync[replicas]; !rendered {
		r.sync[replicas] = render(r.T, fmt.Sprint(withTLS, ",replicas=", replicas), asArgoCD)[syncJob]
	}
	cmd := command(r.ctx, r.T, r.sync[replicas], r.local(0, certificate))
	cmd.Args = slices.Concat(cmd.Args, []string{"--wait=2m", "--connect-timeout=1m"}, flags)
	return cmd
}

// rollbackHook derives that hook from the other, because Helm renders it only with a cluster.
func (r *release) rollbackHook(replicas int, certificate string) *exec.Cmd {
	cmd := r.syncHook(replicas, certificate)
	cmd.Args = slices.Replace(cmd.Args, 1, 3, "members", "keep")
	cmd.Env = append(cmd.Env, "DLM_CHART_SKIP_WITHOUT_QUORUM=true")
	return cmd
}

// dlm returns a command of the operator.
func (r *release) dlm(args string) *exec.Cmd {
	cmd := r.syncHook(1, "admin")
	cmd.Args = strings.Fields("dlm " + args)
	return cmd
}

func (r *release) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *release) expect(what string, cmd *exec.Cmd, succeeds bool, says string) {
	r.Helper()
	if out, err := cmd.CombinedOutput(); (err == nil) != succeeds || !strings.Contains(string(out), says) {
		r.Fatalf("%s: %v, want success: %t, and %q:\n%s", what, err, succeeds, says, out)
	}
}

// await waits until the list of members has a text so many times.
func (r *release) await(text string, times int) {
	for ; ; time.Sleep(200 * time.Millisecond) {
		r.must(r.ctx.Err())
		if out, _ := r.dlm("members").Output(); strings.Count(string(out), text) == times {
			return
		}
	}
}

// The hooks that run before every sync and rollback stop only a scale-down that could take the quorum.
func TestHooksHinderOnlyUnsafeScaleDowns(t *testing.T) {
	needHelm(t)
	const none, brief = "no member is removed", "--connect-timeout=500ms"
	r := newRelease(t)
	r.expect("a first sync that creates the certificate", r.syncHook(3, "admin"), true, none)
	for _, args := range []string{"ca", "issue server --host 127.0.0.1", "issue admin", "issue former"} {
		r.expect("certificates", r.dlm("certs "+args+" --dir "+r.dir), true, "")
	}
	r.expect("a first sync", r.syncHook(3, "admin", brief), true, none)

	rights := filepath.Join(r.dir, "rights")
	r.must(os.WriteFile(rights, []byte("admin operate\n"), 0o600))
	r.must(os.WriteFile(filepath.Join(r.dir, "secret"), []byte("a-secret-of-this-test"), 0o600))
	r.must(r.pods.Start(0, 1, 2))
	r.expect("a sync before the bootstrap", r.syncHook(3, "admin", brief), true, none)
	r.expect("bootstrap", r.dlm("members bootstrap --expect=3 --wait=2m"), true, "")
	r.expect("three voters", r.dlm("members --wait=2m --voters=3"), true, "")
	r.size = 4
	r.must(r.pods.Start(3))
	r.await("dlm-3", 1)
	r.expect("a sync of the same size", r.syncHook(4, "admin"), true, none)
	r.expect("a scale-up", r.syncHook(5, "admin"), true, none)

	r.expect("permissions", r.dlm("rights set --yes --connect-timeout=1m "+rights), true, "")
	r.expect("a denied sync of the same size", r.syncHook(4, "former"), true, none)
	r.expect("a denied scale-down", r.syncHook(1, "former"), false, "tls.adminSecret")
	r.expect("a scale-down without a certificate", r.syncHook(1, "missing"), false, "tls.adminSecret")
	r.expect("a denied rollback of the same size", r.rollbackHook(4, "former"), true, none)
	r.expect("a denied rollback to one replica", r.rollbackHook(1, "former"), false, "--no-hooks")

	r.must(r.pods.Stop(3))
	r.must(r.pods.Stop(1))
	r.await("silent for", 2)
	r.expect("a repair", r.syncHook(4, "admin"), true, none)
	r.expect("a repair beside a leftover member", r.syncHook(3, "admin", "--wait=1ms"), true, "a later sync")
	r.expect("a scale-down onto a broken pod", r.syncHook(2, "admin", "--wait=1ms"), false, "dlm-1 is to stay")
	r.must(r.pods.Start(1))
	r.expect("a scale-down", r.syncHook(1, "admin"), true, "the cluster has 1 member")
}
