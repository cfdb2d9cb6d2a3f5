package architecture

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	testDeclaration = regexp.MustCompile(`^Test\w+\(\w+ \*testing\.T\)`)
	slowMark        = regexp.MustCompile(`testsize\.(Slow|Quick)\(`)
	shortForm       = regexp.MustCompile(`testing\.Short\(`)
	shortByDefault  = regexp.MustCompile(`"dlm/test/kit/(testsize|seeded)"`)
)

// No test may be missed by both `make test` and `make test SUITE=slow`, and the former samples every package.
func TestMarksOfSlowTests(t *testing.T) {
	for _, p := range load(t).packages {
		quick, slow := 0, 0
		for path, text := range testFiles(t, p.Dir) {
			for function := range strings.SplitSeq(text, "\nfunc ") {
				isTest, isMarked := testDeclaration.MatchString(function), slowMark.MatchString(function)
				switch {
				case isTest && isMarked:
					slow++
				case isTest:
					quick++
				case isMarked:
					t.Errorf("%s: make test SUITE=slow misses a call of package testsize outside a test function", path)
				}
			}
		}
		if slow > 0 && quick == 0 {
			t.Errorf("every test of %s is slow", p.ImportPath)
		}
	}
}

func TestShortFormsAreTheDefault(t *testing.T) {
	for _, p := range load(t).packages {
		if p.ImportPath == "dlm/test/kit/testsize" || p.ImportPath == "dlm/test/conformance" {
			continue // the latter runs only on request
		}
		texts := slices.Collect(maps.Values(testFiles(t, p.Dir)))
		if !slices.ContainsFunc(texts, shortForm.MatchString) {
			continue
		}
		if !slices.ContainsFunc(texts, shortByDefault.MatchString) {
			t.Errorf("a plain go test runs the long forms of %s: import test/kit/testsize", p.ImportPath)
		}
	}
}
