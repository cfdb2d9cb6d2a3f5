// Package testsize makes a plain `go test` the quick suite. In a package whose tests import it:
//
//	go test, or go test -short    short forms, without the slow tests
//	go test -short=false          long forms, with the slow tests
//	go test -run NAME, -seeds=N   the same, but -short selects the short forms
//
// It changes the default of -short, because rapid also reads that flag. Flags are part of the key
// of a cached result, which a variable of the environment that is read at startup is not.
package testsize

import (
	"flag"
	"os"
	"slices"
	"strings"
	"testing"
)

// selected is known before the flags are parsed, so no package needs a TestMain.
var selected = slices.ContainsFunc(os.Args[1:], selects)

func init() {
	if selected {
		return
	}
	testing.Init() // registers the flag
	if err := flag.Set("test.short", "true"); err != nil {
		panic(err)
	}
}

// selects reports whether an argument is -run, or a flag of the package itself, such as -seeds.
func selects(arg string) bool {
	if !strings.HasPrefix(arg, "-") {
		return false
	}
	name, _, _ := strings.Cut(strings.TrimLeft(arg, "-"), "=")
	return name == "test.run" || !strings.HasPrefix(name, "test.")
}

// Quick reports whether this is the quick suite. Call it from the test function itself, not from a
// helper: `make test SUITE=slow` runs the functions that call Quick or Slow.
func Quick() bool { return testing.Short() && !selected }

// Slow skips a test or subtest in the quick suite. A test is slow if it takes seconds, and quicker
// ones still sample its package and harness.
func Slow(t testing.TB) {
	t.Helper()
	if Quick() {
		t.Skip("slow: name it with -run, or pass -short=false")
	}
}
