package compat

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"go.yaml.in/yaml/v3"
)

// Every value of a released chart still exists, with the same type. Package kube renders the chart
// with those values.
func TestChartValues(t *testing.T) {
	recorded, err := filepath.Glob("testdata/*/values.yaml")
	if err != nil || len(recorded) == 0 {
		t.Fatal("no recordings", err)
	}
	today := chartValues(t, "../../deploy/helm/dlm/values.yaml")
	for _, file := range recorded {
		noneMissing(t, "a value of "+file, chartValues(t, file), today)
	}
}

// chartValues lists the path and type of each value.
func chartValues(t *testing.T, file string) map[string]bool {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var root map[string]any
	if err := yaml.Unmarshal(text, &root); err != nil {
		t.Fatal(file, err)
	}
	found := map[string]bool{}
	var walk func(at string, values map[string]any)
	walk = func(at string, values map[string]any) {
		for key, v := range values {
			found[fmt.Sprintf("%s.%s (%T)", at, key, v)] = true
			inner, _ := v.(map[string]any)
			walk(at+"."+key, inner)
		}
	}
	walk("", root)
	return found
}
