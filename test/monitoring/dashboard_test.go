package monitoring

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
)

type panel struct {
	Title   string
	Targets []struct{ Expr, LegendFormat string }
}

func readPanels(t *testing.T) []panel {
	var dashboard struct{ Panels []panel }
	if err := json.Unmarshal([]byte(read(t, "../../deploy/dashboard.json")), &dashboard); err != nil {
		t.Fatal(err)
	}
	return dashboard.Panels
}

// withVariables fills in what Grafana would.
func withVariables(expr, rateInterval string) string {
	return strings.NewReplacer("$job", "locks", "$namespace", ".*", "$__rate_interval", rateInterval).Replace(expr)
}

type outage int

const (
	hungSingleServer outage = iota
	lostQuorum
)

// duringOutage says what each panel must show: for each of its queries a comparison that all series
// satisfy, or "empty". Before the outage there are a backup, a held lock, and a paused pool of two
// slots with a waiter.
var duringOutage = map[string][2]string{
	"Leaders":              {"== 1", "== 0"},
	"Commit stall":         {">= 5", "empty"},
	"Voters":               {"== 1", "== 3"},
	"Unhealthy members":    {"== 1", "== 3"},
	"Sessions":             {"== 2", "== 2"},
	"Locks":                {"== 2", "== 2"},
	"Waiters":              {"== 1", "== 1"},
	"Last backup":          {"> 5 < 3600", "> 5 < 3600"},
	"Grants":               {"== 0", "== 0"},
	"Wait for a lock":      {"empty, empty", "empty, empty"},
	"Hold time":            {"empty, empty", "empty, empty"},
	"Lost locks":           {"== 0", "== 0"},
	"Responses":            {"empty, == 0, == 0", "empty, == 0, == 0"},
	"Lock table":           {"== 2, == 2, == 1", "== 2, == 2, == 1"},
	"Oldest hold":          {"empty, empty", "empty, empty"},
	"Oldest wait":          {"empty", "empty"},
	"Failed tries":         {"== 0", "== 0"},
	"Wait for a lock, p99": {"empty", "empty"},
	"Hold time, p99":       {"empty", "empty"},
	"Lost locks by prefix": {"== 0", "== 0"},
	"Pool slots":           {"== 0, == 0, == 2", "empty, empty, empty"},
	"Pool waiters":         {"== 1", "empty"},
	"Blocked pools":        {"== 0", "empty"},
	"Leader":               {"== 1", "== 0"},
	"Term":                 {">= 1", ">= 1"},
	"Commit stalls":        {">= 5", "empty"},
	"Replication lag":      {"== 0", "empty"},
	"Log write, p99":       {"empty, >= 5", "empty, >= 0"},
	"Connections":          {">= 0", "== 0"}, // a stream with an unanswered request may outlast its client
	"Pending requests":     {">= 1", "== 0"},
	"Free disk space":      {"> 0", "> 0"},
	"Memory":               {"> 0", "> 0"},
	"CPU":                  {">= 0", ">= 0"},
	"Certificate expiry":   {"empty", "empty"},
}

func TestHungSingleServer(t *testing.T) {
	needsPrometheus(t)
	w := watchServers(t, 1, shippedRules)
	w.fillPanels()
	const calls = "fsync,fdatasync,pwrite64"
	strace := w.background(exec.Command("strace", "-f", "-o", os.DevNull, "-e", "trace="+calls,
		"-e", "inject="+calls+":delay_enter=600s", "-p", strconv.Itoa(w.Server(0).Pid())))
	w.await("strace", func() bool {
		if strace.Ended() {
			t.Fatalf("strace has ended:\n%s", strace.Log())
		}
		return strings.Contains(strace.Log(), "attached")
	})
	w.run(72, "lock job --connect-timeout 5s -- true")

	w.awaitOnlyAlerts("LocksCannotCommit", "LockServerDiskIsStalled")
	w.awaitPanels(hungSingleServer)
	if out := w.run(1, "status"); !strings.Contains(out, "Next: check the disk of") {
		t.Errorf("dlm status does not blame the disk:\n%s", out)
	}
}

func TestLostQuorum(t *testing.T) {
	needsPrometheus(t)
	w := newWatchedCluster(t)
	w.fillPanels()
	w.must(w.Kill(follower))
	w.must(w.Kill(distant))

	w.awaitOnlyAlerts("LocksHaveNoLeader")
	w.awaitPanels(lostQuorum)
	out := w.run(72, "status --connect-timeout 2s")
	t.Logf("dlm status\n%s", out)
	for _, dead := range w.Addresses[follower:] {
		if !strings.Contains(out, dead) {
			t.Errorf("dlm status does not name %s", dead)
		}
	}
}

func (w *watchedCluster) fillPanels() {
	w.backUp()
	w.pausePoolWithAWaiter().Kill() // its session keeps waiting, and sends nothing more
	w.run(0, "acquire held --ttl 10m")
	w.awaitResult("min(dlm_locks) == 2")
}

// awaitOnlyAlerts waits until these alerts fire, and no other is even pending.
func (w *watchedCluster) awaitOnlyAlerts(names ...string) {
	for _, name := range names {
		w.awaitResult(firing(name))
	}
	// Whether the earlier writes were slow depends on the machine.
	w.awaitResult(fmt.Sprintf(`absent(ALERTS{alertname!~"%s|LockServerHasASlowDisk|LockLeaderLeftItsDisk"})`,
		strings.Join(names, "|")))
}

func (w *watchedCluster) awaitPanels(o outage) {
	for _, p := range readPanels(w.t) {
		if len(p.Targets) == 0 {
			continue // a row
		}
		wanted := strings.Split(duringOutage[p.Title][o], ", ")
		if len(wanted) != len(p.Targets) || wanted[0] == "" {
			w.t.Fatalf("duringOutage must cover the %d queries of %q", len(p.Targets), p.Title)
		}
		for i, target := range p.Targets {
			drawn := "(" + withVariables(target.Expr, "8s") + ") > -Inf" // Grafana draws no NaN
			if wanted[i] == "empty" {
				w.awaitResult("absent(" + drawn + ")")
			} else {
				w.awaitResult(fmt.Sprintf("count(%s %s) == count(%[1]s)", drawn, wanted[i]))
			}
		}
	}
}
