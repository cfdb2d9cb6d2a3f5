package monitoring

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// A backupStory is what three members do, in hours since the chart's rules were installed.
type backupStory struct {
	maxAge, length int
	backups        [3][]int
	restarts       [3][]int // each member was also started long ago
	newCronJob     bool     // kube-state-metrics reports it as created at hour 0
	ownSchedule    bool     // backup.enabled is off
	firesFrom      int      // the first hour of the alert, or 0 if there is none
}

const longAgo = -9000

func every(step, from, to int) (hours []int) {
	for hour := from; hour <= to; hour += step {
		hours = append(hours, hour)
	}
	return hours
}

func TestAlertForScheduledBackups(t *testing.T) {
	needsPrometheus(t)
	type members = [3][]int
	for name, story := range map[string]backupStory{
		"daily backups stop": {maxAge: 26, length: 130, backups: members{{1, 25}}, firesFrom: 53},
		"only one succeeds":  {maxAge: 26, length: 60, backups: members{{1}}, firesFrom: 29},
		"none succeeds":      {maxAge: 26, length: 60, newCronJob: true, firesFrom: 26},
		"none is scheduled":  {maxAge: 26, length: 60, ownSchedule: true},
		"an own schedule stops": {
			maxAge: 3, length: 90, ownSchedule: true, backups: members{{1, 2}}, restarts: members{{4}, {4}, {4}}, firesFrom: 7,
		},
		"Prometheus starts late": {maxAge: 26, length: 60, backups: members{{-36}}, firesFrom: 1},
		"weekly backups stop":    {maxAge: 180, length: 200, backups: members{{1}}, firesFrom: 183},
		"the members forget the last one": {
			maxAge: 26, length: 90, backups: members{{1}}, restarts: members{{10}, {10}, {10}}, firesFrom: 29,
		},
		"a member keeps restarting": {
			maxAge: 26, length: 90, backups: members{{1}}, restarts: members{1: every(5, 0, 90)}, firesFrom: 29,
		},
		"rolling restart": {
			maxAge: 26, length: 90, backups: members{{1, 25}, {-500}, {49, 73}}, restarts: members{{26}, {27}, {28}},
		},
		"weekly, with a rolling restart": {
			maxAge: 180, length: 340, backups: members{every(168, 1, 340)}, restarts: members{{2}, {3}, {4}},
		},
		"weekly, and only a former leader remembers one": {
			maxAge: 180, length: 340, backups: members{{-167, 169, 337}, {1}}, restarts: members{1: {2}},
		},
		"enabled on an old cluster": {maxAge: 26, length: 60, backups: members{{24, 48}}},
		"enabled after a manual backup": {
			maxAge: 26, length: 60, backups: members{{-700, 24, 48}}, newCronJob: true,
		},
	} {
		for _, history := range []string{"1d", "15d"} {
			t.Run(name+"/"+history, func(t *testing.T) { story.check(t, history) })
		}
	}
}

type fields = map[string]any

// check requires the right number of alerts at every hour.
func (s backupStory) check(t *testing.T, history string) {
	var checks []fields
	for hour := range s.length {
		want := 0
		if s.firesFrom > 0 && hour >= s.firesFrom {
			want = 1
		}
		checks = append(checks, fields{
			"expr":        `count(ALERTS{alertname="LockBackupsHaveStopped",alertstate="firing"}) or vector(0)`,
			"eval_time":   fmt.Sprint(hour, "h"),
			"exp_samples": []fields{{"labels": "{}", "value": want}},
		})
	}
	file := writeYAML(t, fields{
		"rule_files":          []string{s.chartRules(t, history)},
		"evaluation_interval": "1h",
		"tests":               []fields{{"interval": "1h", "input_series": s.series(), "promql_expr_test": checks}},
	})
	if out, err := exec.Command("promtool", "test", "rules", file).CombinedOutput(); err != nil {
		t.Errorf("promtool: %v\n%.2000s", err, out)
	}
}

func (s backupStory) series() (all []fields) {
	add := func(name string, value func(hour int) any) {
		var values []string
		for hour := range s.length {
			values = append(values, fmt.Sprint(value(hour)))
		}
		all = append(all, fields{"series": name, "values": strings.Join(values, " ")})
	}
	for member := range 3 {
		labels := fmt.Sprintf(`{job="dlm",namespace="locks",instance="dlm-%d"}`, member)
		add("dlm_build_info"+labels, func(int) any { return 1 })
		add("process_start_time_seconds"+labels, func(hour int) any { return 3600 * latest(s.restarts[member], hour) })
		add("dlm_last_backup_timestamp_seconds"+labels, func(hour int) any {
			if backup := latest(s.backups[member], hour); backup > latest(s.restarts[member], hour) {
				return 3600 * backup
			}
			return "_"
		})
	}
	if s.newCronJob {
		add(`kube_cronjob_created{job="kube-state-metrics",namespace="locks",cronjob="dlm-backup"}`, func(int) any { return 0 })
	}
	return all
}

func latest(hours []int, now int) int {
	for _, hour := range slices.Backward(hours) {
		if hour <= now {
			return hour
		}
	}
	return longAgo
}

// chartRules returns a file with the chart's rules. promtool has no retention, so their ranges are
// cut to the history instead.
func (s backupStory) chartRules(t *testing.T, history string) string {
	helm := exec.Command("helm", "template", "dlm", "../../deploy/helm/dlm", "--namespace=locks", "--kube-version=1.34.0",
		"--show-only=templates/monitoring.yaml", "--set=insecure=true,monitoring.podMonitor.enabled=true",
		fmt.Sprint("--set=backup.enabled=", !s.ownSchedule),
		fmt.Sprintf("--set=monitoring.prometheusRule.enabled=true,monitoring.prometheusRule.backupMaxAge=%dh", s.maxAge))
	out, err := helm.CombinedOutput()
	_, text, found := strings.Cut(string(out), "kind: PrometheusRule")
	if err != nil || !found {
		t.Fatalf("helm: %v\n%s", err, out)
	}
	var rule struct{ Spec fields }
	if err := yaml.Unmarshal([]byte(strings.ReplaceAll(text, "[15d]", "["+history+"]")), &rule); err != nil {
		t.Fatal(err)
	}
	return writeYAML(t, rule.Spec)
}

func writeYAML(t *testing.T, content fields) string {
	file := filepath.Join(t.TempDir(), "file.yml")
	text, err := yaml.Marshal(content)
	if err == nil {
		err = os.WriteFile(file, text, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	return file
}
