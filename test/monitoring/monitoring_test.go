package monitoring

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"dlm/test/kit/issuer"
	"dlm/test/kit/rig"
)

var deploy = flag.Bool("deploy", false, "run the tests, which need bin/server, bin/dlm, prometheus and promtool")

func needsPrometheus(t *testing.T) {
	t.Helper()
	if !*deploy {
		t.Skip("this needs Prometheus: make test SUITE=deploy")
	}
	t.Parallel()
}

func read(t *testing.T, file string) string {
	t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func TestAlerts(t *testing.T) {
	needsPrometheus(t)
	if out, err := exec.Command("promtool", "test", "rules", "alerts_test.yml", "backups_test.yml").CombinedOutput(); err != nil {
		t.Errorf("promtool: %v\n%s", err, out)
	}
	tests := read(t, "alerts_test.yml")
	for _, rule := range regexp.MustCompile(`- alert: (\w+)`).FindAllStringSubmatch(read(t, "../../deploy/alerts.yml"), -1) {
		if !strings.Contains(tests, fmt.Sprintf("{alertname=%q", rule[1])) {
			t.Errorf("no test makes %s fire", rule[1])
		}
	}
}

// Every query of the dashboard, and every selector of the alerts, finds data in a Prometheus that
// scrapes a real server. So the names of metrics and labels are right.
func TestQueriesFindData(t *testing.T) {
	needsPrometheus(t)
	prometheus, work := scrapedServer(t)
	patience := time.Now().Add(2 * time.Minute)
	find := func(expr string) map[string]string {
		for {
			labels, err := query(prometheus, expr)
			if err == nil {
				return labels
			}
			if time.Now().After(patience) {
				t.Errorf("%s: %v", expr, err)
				return nil
			}
			work() // a rate needs two samples that differ
		}
	}

	queries := 0
	for _, panel := range readPanels(t) {
		for _, target := range panel.Targets {
			queries++
			if !strings.Contains(target.Expr, `job="$job", namespace=~"$namespace"`) {
				t.Errorf("%s: %s is not limited to one cluster", panel.Title, target.Expr)
			}
			// A constant fallback would hide a wrong name.
			labels := find(withVariables(strings.TrimSuffix(target.Expr, " or vector(0)"), "5m"))
			for _, label := range regexp.MustCompile(`{{(\w+)}}`).FindAllStringSubmatch(target.LegendFormat, -1) {
				if labels[label[1]] == "" {
					t.Errorf("%s: the legend uses the label %s, but the result has %v", panel.Title, label[1], labels)
				}
			}
		}
	}
	selectors := regexp.MustCompile(`\bdlm_\w+({[^}]*})?`).FindAllString(read(t, "../../deploy/alerts.yml"), -1)
	for _, selector := range selectors {
		find(selector)
	}
	if queries == 0 || len(selectors) == 0 {
		t.Errorf("found %d queries and %d selectors", queries, len(selectors))
	}
}

// query returns the labels of the first result, or an error if that is not a number.
func query(prometheus, expr string) (map[string]string, error) {
	response, err := http.PostForm("http://"+prometheus+"/api/v1/query", url.Values{"query": {expr}})
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	var answer struct {
		Error string
		Data  struct {
			Result []struct {
				Metric map[string]string
				Value  [2]any
			}
		}
	}
	if err := json.NewDecoder(response.Body).Decode(&answer); err != nil {
		return nil, err
	}
	if len(answer.Data.Result) == 0 || answer.Data.Result[0].Value[1] == "NaN" {
		return nil, fmt.Errorf("no data %s", answer.Error)
	}
	return answer.Data.Result[0].Metric, nil
}

// scrapedServer starts a server with TLS and a Prometheus. work makes two clients contend for a lock.
func scrapedServer(t *testing.T) (prometheus string, work func()) {
	dir := t.TempDir()
	bin, err := filepath.Abs("../../bin")
	if err != nil {
		t.Fatal(err)
	}
	addresses, err := rig.FreeAddresses(3)
	if err != nil {
		t.Fatal(err)
	}
	listen, admin, prometheus := addresses[0], addresses[1], addresses[2]
	shell := func(script string) *exec.Cmd {
		cmd := exec.Command("sh", "-ec", script)
		cmd.Dir = dir
		cmd.Env = []string{
			"PATH=" + bin + ":" + os.Getenv("PATH"), "DLM_SERVER=" + listen,
			"DLM_CA=certs/ca.crt", "DLM_CERT=certs/alice.crt", "DLM_KEY=certs/alice.key",
		}
		return cmd
	}
	run := func(script string) {
		if out, err := shell(script).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", script, err, out)
		}
	}
	start := func(script string) *rig.Server {
		s, err := rig.Start(shell("exec " + script))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if !s.Kill() {
				t.Errorf("%s has ended:\n%s", script, s.Log())
			}
		})
		return s
	}
	run(`dlm certs ca; dlm certs issue server --host 127.0.0.1; dlm certs issue alice
		echo 'scrape_configs: [{job_name: locks, scrape_interval: 1s, static_configs: [{targets: ["` + admin + `"]}]}]' > prometheus.yml`)
	start("prometheus --config.file prometheus.yml --storage.tsdb.path tsdb --web.listen-address " + prometheus)
	mock, mockCA, stop, err := issuer.Serve(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	server := start("server --log-format json --metrics-prefix a --listen " + listen + " --admin " + admin +
		" --oidc-audience locks --oidc-issuer mock=" + mock.URL + " --oidc-ca mock=" + mockCA +
		" --tls-cert certs/server.crt --tls-key certs/server.key --tls-client-ca certs/ca.crt")
	run("dlm members bootstrap --connect-timeout 2m")
	if _, err := server.Ready(t.Context()); err != nil {
		t.Fatal(err)
	}
	run("dlm rights token ci --expires 90d --file ci.token")
	run("dlm pools set gpus --size 2; dlm backup first.backup")
	run("dlm acquire orders/members --permits 2 --value seen=0 --ttl 10m")
	return prometheus, func() {
		run("job='dlm lock a --connect-timeout 1m -- sleep 0.3'; $job & $job; wait")
	}
}
