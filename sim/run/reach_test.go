package run

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// No soak requires a check that reach.tsv lacks.
func TestEveryCheckIsRecorded(t *testing.T) {
	files, err := filepath.Glob("../internal/*/*.go")
	if err != nil || len(files) == 0 {
		t.Fatalf("no source files: %v", err)
	}
	checked := regexp.MustCompile(`\bChecked\("([^"]+)"\)`)
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range checked.FindAllStringSubmatch(string(source), -1) {
			if !strings.Contains(recordedReach, "\n"+match[1]+"\t") {
				t.Errorf("%s: no recorded soak has reached %q; see Coverage in sim/README.md", file, match[1])
			}
		}
	}
}
