package architecture

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var testDeclaration = regexp.MustCompile(`(?m)^func (Test\w+)\(\w+ \*testing\.T\)`)

func testsIn(t *testing.T, dir string) (names []string) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "*_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range testDeclaration.FindAllSubmatch(text, -1) {
			names = append(names, string(match[1]))
		}
	}
	return names
}

// `make test` skips a listed name in every package, but `make slowtest` runs only the listed packages.
// No test may be missed by both, and `make test` must still sample every package.
func TestListOfSlowTests(t *testing.T) {
	text, err := os.ReadFile("../slow.txt")
	if err != nil {
		t.Fatal(err)
	}
	listedDirs, slow := map[string]bool{}, map[string]bool{}
	for line := range strings.Lines(string(text)) {
		fields := strings.Fields(line)
		if len(fields) == 0 || strings.HasPrefix(line, "#") {
			continue
		}
		dir, err := filepath.Abs(filepath.Join("../..", fields[0]))
		if err != nil {
			t.Fatal(err)
		}
		if len(fields) < 2 || !slices.Contains(testsIn(t, dir), fields[1]) {
			t.Fatalf("slow.txt: there is no such test: %s", line)
		}
		listedDirs[dir], slow[fields[1]] = true, true
	}
	for _, p := range load(t).packages {
		all := testsIn(t, p.Dir)
		skipped := slices.DeleteFunc(slices.Clone(all), func(name string) bool { return !slow[name] })
		switch {
		case len(skipped) == 0:
		case !listedDirs[p.Dir]:
			t.Errorf("nothing runs %v in %s, because slow.txt lists that name for another package", skipped, p.ImportPath)
		case len(skipped) == len(all):
			t.Errorf("slow.txt lists every test of %s", p.ImportPath)
		}
	}
}
