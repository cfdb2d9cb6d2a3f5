package docs

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// The example of alerts is YAML of the form that Prometheus reads, and asks for metrics and labels that there are.
func TestAlerts(t *testing.T) {
	var file struct {
		Groups []struct {
			Name  string
			Rules []struct {
				Alert, Record, Expr, For string
				Labels, Annotations      map[string]string
			}
		}
	}
	dec := yaml.NewDecoder(strings.NewReader(read(t, "deploy/alerts.yml")))
	dec.KnownFields(true)
	if err := dec.Decode(&file); err != nil {
		t.Fatal(err)
	}
	there := metricNames(t)
	alerts := 0
	for _, g := range file.Groups {
		for _, r := range g.Rules {
			alerts++
			names := regexp.MustCompile(`\bdlm_[a-z_]+`).FindAllString(r.Expr, -1)
			described := r.Record != "" || r.Alert != "" && r.Annotations["summary"] != ""
			if !described || len(names) == 0 {
				t.Errorf("%+v lacks a name, a summary or a metric", r)
			}
			for _, name := range names {
				if !slices.Contains(there, strings.TrimSuffix(name, "_bucket")) {
					t.Errorf("%s: there is no metric %s", r.Alert, name)
				}
			}
			if strings.Count(r.Expr, "(") != strings.Count(r.Expr, ")") {
				t.Errorf("%s: its parentheses do not match: %s", r.Alert, r.Expr)
			}
		}
	}
	if alerts < 5 {
		t.Errorf("%d alerts were read", alerts)
	}
}
