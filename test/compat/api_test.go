package compat

import (
	"bytes"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"dlm/test/kit/gobuild"
)

var stablePackages = []string{"dlm/api/dlm/v1", "dlm/api/dlm/v1/dlmv1grpc", "dlm/client", "dlm/dlmtest"}

// acceptedChanges has lines of apicheck about names that no page of the last release's manual shows.
// Each needs an upgrade step in the changelog. Recording the next release empties the list.
var acceptedChanges = []string{
	"dlm/api/dlm/v1: ComparisonsUnsupported: removed",
	"dlm/api/dlm/v1: ComparisonsVersion: removed",
	"dlm/api/dlm/v1: NamedSlotsVersion: removed",
}

// Programs written against the Go packages of the last release still compile.
func TestGoAPI(t *testing.T) {
	if !*release {
		t.Skip("this compiles the packages of the last release: make test SUITE=compat")
	}
	apicheck := filepath.Join(t.TempDir(), "apicheck")
	gobuild.Command{Dir: "../../tools"}.Build(t, apicheck, "./apicheck")
	_, commit := lastRelease(t)
	old := checkout(t, commit)
	if out, err := exec.Command("../../scripts/setmodule", old).CombinedOutput(); err != nil {
		t.Fatalf("setmodule: %v\n%s", err, out)
	}

	cmd := exec.Command(apicheck, append([]string{old, "../.."}, stablePackages...)...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	const foundChanges = 1
	if err != nil && cmd.ProcessState.ExitCode() != foundChanges {
		t.Fatalf("apicheck: %v\n%s", err, &stderr)
	}
	changes := strings.FieldsFunc(string(out), func(r rune) bool { return r == '\n' })
	for _, change := range changes {
		if !slices.Contains(acceptedChanges, change) {
			t.Errorf("programs written against the release may no longer compile: %s", change)
		}
	}
	for _, change := range acceptedChanges {
		if !slices.Contains(changes, change) {
			t.Errorf("this change is accepted, but apicheck does not report it: %s", change)
		}
	}
}
