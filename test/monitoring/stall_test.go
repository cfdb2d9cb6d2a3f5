package monitoring

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"dlm/test/kit/rig"
)

// The members in these tests.
const (
	firstLeader = iota
	follower
	distant // behind a link that can be throttled
)

const stallPages = `ALERTS{alertname="LocksCannotCommit", severity="page", alertstate="firing"}`

func TestStalledClusterPages(t *testing.T) {
	needsPrometheus(t)
	for name, c := range map[string]struct{ dies, statusCode int }{
		"the leader stays": {follower, 1},
		"the leader dies":  {firstLeader, 72}, // its successor cannot serve reads yet
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWatchedCluster(t)
			w.run(0, "members transfer "+w.Addresses[firstLeader])
			w.must(w.Stop(distant))
			w.run(0, "append journal journal")
			w.throttled.Store(true)
			w.must(w.Start(distant))
			w.await("a download", func() bool { return strings.Contains(w.run(0, "members"), " MiB.") })
			w.run(0, "status")

			w.must(w.Kill(c.dies))
			w.run(72, "lock job --connect-timeout 5s -- true")
			w.await("a page", func() bool { return w.finds(stallPages) })
			w.requireExplanation("status --connect-timeout 5s", c.statusCode, c.dies)
			w.requireExplanation("lock job --connect-timeout 5s -- true", 72, c.dies)

			w.throttled.Store(false)
			w.await("the page's end", func() bool { return w.finds("absent(" + stallPages + ")") })
			w.run(0, "lock other -- true")
			w.run(0, "status")
		})
	}
}

func (w *watchedCluster) requireExplanation(command string, code, dead int) {
	out := w.run(code, command)
	w.t.Logf("dlm %s\n%s", command, out)
	wanted := []string{"cannot commit", w.Addresses[dead] + " (unreachable)", w.Addresses[distant] + " (downloading"}
	if code == 1 {
		wanted = append(wanted, "last token", "Next: start "+w.Addresses[dead])
	}
	for _, text := range wanted {
		if !strings.Contains(out, text) {
			w.t.Errorf("dlm %s does not say %q", command, text)
		}
	}
	for _, text := range []string{"elect", "One more failure"} {
		if strings.Contains(out, text) {
			w.t.Errorf("dlm %s says %q", command, text)
		}
	}
}

func TestRollingRestartIsQuiet(t *testing.T) {
	needsPrometheus(t)
	w := newWatchedCluster(t)
	w.pausePoolWithAWaiter()
	w.backUp()
	for member, address := range w.Addresses {
		w.run(0, "members transfer "+address)
		w.must(w.Stop(member))
		w.run(0, "append journal journal") // the member will need a snapshot
		w.await("a failed scrape", func() bool { return w.finds("up == 0") })
		w.must(w.Start(member))
		w.run(0, "members --wait 2m")
		w.await("all scrapes", func() bool { return w.finds("sum(up) == 3") })
	}
	// That is longer than an idle cluster would need to page by mistake.
	w.await("an idle period", func() bool { return w.finds("sum(min_over_time(up[20s])) == 3") })
	w.run(0, "status")
	for _, expr := range []string{
		`absent_over_time(ALERTS{alertstate="firing"}[1h])`,
		`absent_over_time(ALERTS{alertname=~"LockPoolIsBlocked|LockBackupsHaveStopped"}[1h])`,
		`max(max_over_time(dlm_commit_stalled_seconds[1h])) == 0`,
	} {
		if !w.finds(expr) {
			t.Errorf("%s does not hold", expr)
		}
	}
}

// watchedCluster is up to three servers, and a Prometheus.
type watchedCluster struct {
	rig.Cluster
	t          *testing.T
	ctx        context.Context
	prometheus string
	throttled  atomic.Bool
}

const shippedRules = "../../deploy/alerts.yml"

func newWatchedCluster(t *testing.T) *watchedCluster { return watchServers(t, 3, shippedRules) }

func watchServers(t *testing.T, servers int, rules string) *watchedCluster {
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
	t.Cleanup(cancel)
	w, dir := &watchedCluster{t: t, ctx: ctx}, t.TempDir()
	free, err := rig.FreeAddresses(7)
	w.must(err)
	listen, admin := free[:3], free[3:6]
	w.prometheus = free[6]
	w.Addresses = []string{listen[firstLeader], listen[follower], w.proxy(listen[distant])}[:servers]
	w.Command = func(member int) *exec.Cmd {
		args := rig.MemberArgs(rig.MemberDir(dir, member), w.Addresses, member)
		args = append(args, "--listen", listen[member], "--advertise", w.Addresses[member],
			"--admin", admin[member], "--snapshot-bytes", "1MiB", "--metrics-prefix", "gpus")
		return exec.Command("../../bin/server", args...)
	}
	t.Cleanup(w.Close)
	w.must(w.StartAll())
	w.must(w.Bootstrap(ctx))
	_, err = w.WaitHealthy(ctx)
	w.must(err)
	w.startPrometheus(dir, rules, admin[:servers])
	return w
}

func (w *watchedCluster) startPrometheus(dir, rules string, targets []string) {
	rules, err := filepath.Abs(rules)
	w.must(err)
	config := fmt.Sprintf(`global: {scrape_interval: 1s, evaluation_interval: 1s}
rule_files: [%q]
scrape_configs: [{job_name: locks, static_configs: [{targets: ["%s"]}]}]
`, rules, strings.Join(targets, `", "`))
	w.must(os.WriteFile(filepath.Join(dir, "prometheus.yml"), []byte(config), 0o600))
	cmd := exec.Command("prometheus", "--config.file", "prometheus.yml", "--storage.tsdb.path", "tsdb",
		"--web.listen-address", w.prometheus)
	cmd.Dir = dir
	s, err := rig.Start(cmd)
	w.must(err)
	w.t.Cleanup(func() { s.Kill() })
	w.await("the first scrapes", func() bool { return w.finds(fmt.Sprint("sum(up) == ", len(targets))) })
}

// proxy returns an address that forwards to the target.
func (w *watchedCluster) proxy(target string) string {
	l, err := rig.Listen()
	w.must(err)
	w.t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			in, err := l.Accept()
			if err != nil {
				return
			}
			out, err := net.Dial("tcp", target)
			if err != nil {
				_ = in.Close()
				continue
			}
			go w.forward(out, in)
			go w.forward(in, out)
		}
	}()
	return l.Addr().String()
}

// forward copies one direction of a connection, at 64 KiB/s while the link is throttled.
func (w *watchedCluster) forward(to, from net.Conn) {
	defer to.Close()
	for {
		if _, err := io.CopyN(to, from, 4<<10); err != nil {
			return
		}
		if w.throttled.Load() {
			time.Sleep(time.Second / 16)
		}
	}
}

func (w *watchedCluster) dlm(command string) *exec.Cmd {
	cmd := exec.CommandContext(w.ctx, "../../bin/dlm", strings.Fields("--connect-timeout 1m "+command)...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "DLM_SERVER=" + strings.Join(w.Addresses, ",")}
	return cmd
}

// run runs dlm with 12 MiB of input, requires an exit code, and returns the output.
func (w *watchedCluster) run(code int, command string) string {
	w.t.Helper()
	cmd := w.dlm(command)
	cmd.Stdin = bytes.NewReader(make([]byte, 12<<20))
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != code {
		w.t.Fatalf("dlm %s: %v, want exit code %d\n%s", command, err, code, out)
	}
	return string(out)
}

func (w *watchedCluster) finds(expr string) bool {
	_, err := query(w.prometheus, expr)
	return err == nil
}

func (w *watchedCluster) await(what string, happened func() bool) {
	w.t.Helper()
	for !happened() {
		if w.ctx.Err() != nil {
			w.logServers()
			w.t.Fatalf("timed out waiting for %s", what)
		}
		time.Sleep(500 * time.Millisecond)
	}
}

func (w *watchedCluster) awaitResult(expr string) {
	w.t.Helper()
	w.await(expr, func() bool { return w.finds(expr) })
}

// background runs a process until the test ends, unless the caller ends it sooner.
func (w *watchedCluster) background(cmd *exec.Cmd) *rig.Server {
	process, err := rig.Start(cmd)
	w.must(err)
	w.t.Cleanup(func() { process.Kill() })
	return process
}

func (w *watchedCluster) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *watchedCluster) logServers() {
	for member := range w.Addresses {
		if s := w.Server(member); s != nil {
			w.t.Logf("member %d:\n%s", member+1, s.Log())
		}
	}
}
