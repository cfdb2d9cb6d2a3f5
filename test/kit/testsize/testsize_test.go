package testsize

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
)

var _ = flag.String("seeds", "", "stands for any flag of a package's own")

func TestCommandLines(t *testing.T) {
	const asChild = "DLM_TESTSIZE_CHILD"
	if os.Getenv(asChild) != "" {
		report(t)
		return
	}
	t.Setenv(asChild, "1")
	for args, want := range map[string]string{
		"":                              "short",
		"-test.short":                   "short",
		"-test.count 1 -test.timeout=0": "short",
		"-test.short=false":             "long and slow",
		"-test.run=Command":             "long and slow",
		"--test.run Command":            "long and slow",
		"-seeds=1-5":                    "long and slow",
		"-test.short -test.run=":        "short and slow", // make test PKG=...
		"-test.short -seeds 5":          "short and slow",
	} {
		out, err := exec.Command(os.Args[0], strings.Fields(args)...).Output()
		if got, _, _ := strings.Cut(string(out), "\n"); err != nil || got != want {
			t.Errorf("%q: got %q, %v, want %q", args, out, err, want)
		}
	}
}

func report(t *testing.T) {
	defer fmt.Println()
	form := "long"
	if testing.Short() {
		form = "short"
	}
	fmt.Print(form)
	Slow(t)
	fmt.Print(" and slow")
}
