package compat

import (
	"os/exec"
	"path/filepath"
	"testing"

	"dlm/test/kit/gobuild"
)

// stablePackages returns the packages of a release whose API must stay compatible.
func stablePackages(commit string) []string {
	const release01 = "5ce0ff2"
	packages := []string{"dlm/api/dlm/v1", "dlm/api/dlm/v1/dlmv1grpc", "dlm/client", "dlm/grpcserver"}
	if commit == release01 {
		return packages
	}
	return append(packages, "dlm/dlmtest", "dlm/replica", "dlm/sim", "dlm/sim/plan", "dlm/wire")
}

// Programs written against the Go packages of a release still compile.
func TestGoAPI(t *testing.T) {
	if !*release {
		t.Skip("this compiles the packages of old releases: make compattest")
	}
	apicheck := filepath.Join(t.TempDir(), "apicheck")
	gobuild.Command{Dir: "../../tools"}.Build(t, apicheck, "./apicheck")
	for _, release := range releases(t) {
		commit := filepath.Base(release)
		t.Run(commit, func(t *testing.T) {
			old := checkout(t, commit)
			if out, err := exec.Command("../../scripts/setmodule", old).CombinedOutput(); err != nil {
				t.Fatalf("setmodule: %v\n%s", err, out)
			}
			args := append([]string{old, "../.."}, stablePackages(commit)...)
			if out, err := exec.Command(apicheck, args...).CombinedOutput(); err != nil {
				t.Errorf("programs written against this release may no longer compile: %v\n%s", err, out)
			}
		})
	}
}
