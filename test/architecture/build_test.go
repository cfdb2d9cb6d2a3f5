package architecture

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

// testFiles returns the text of each test file in a directory, by path.
func testFiles(t *testing.T, dir string) map[string]string {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, "*_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		files[path] = string(text)
	}
	return files
}

func TestProgramsAreBuiltByTheKit(t *testing.T) {
	ownBuild := regexp.MustCompile(`"go",.*"(build|run|install)"`)
	for _, p := range load(t).packages {
		for path, text := range testFiles(t, p.Dir) {
			if call := ownBuild.FindString(text); call != "" {
				t.Errorf("%s: %s: use test/kit/gobuild, or a cached result outlives a change of the program", path, call)
			}
		}
	}
}
