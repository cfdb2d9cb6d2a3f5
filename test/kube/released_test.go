package kube

import (
	"path/filepath"
	"testing"
)

// The values of a released chart pass today's schema and render, also with every option turned on.
func TestReleasedValues(t *testing.T) {
	needHelm(t)
	recorded, err := filepath.Glob("../compat/testdata/*/values.yaml")
	if err != nil || len(recorded) == 0 {
		t.Fatal("no recordings", err)
	}
	for _, file := range recorded {
		for _, values := range []string{"", everything} {
			if _, ok := render(t, values, "--values="+file)["StatefulSet/dlm"]; !ok {
				t.Errorf("%s with %q renders no StatefulSet", file, values)
			}
		}
	}
}
