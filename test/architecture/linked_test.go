package architecture

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// linked returns the packages that a program is built from.
func linked(t *testing.T, program string) []string {
	t.Helper()
	out, err := exec.Command("go", "list", "-deps", program).Output()
	if err != nil {
		t.Fatalf("go list %s: %v", program, err)
	}
	return strings.Fields(string(out))
}

// Each dlm lock initializes all linked packages twice: for itself, and for its watchdog.
func TestCommandLineDoesNotLinkTheServer(t *testing.T) {
	touch(t, "../..")
	server, dlm := linked(t, "dlm/cmd/server"), linked(t, "dlm/cmd/dlm")
	for _, pkg := range []string{
		"dlm/grpcserver",
		"dlm/grpcserver/web",
		grpc + "/reflection",
		"github.com/prometheus/client_golang/prometheus",
	} {
		if !slices.Contains(server, pkg) {
			t.Errorf("the server does not link %s either, so this list is out of date", pkg)
		}
		if slices.Contains(dlm, pkg) {
			t.Errorf("dlm links %s; 'go list -deps -f \"{{.ImportPath}} {{.Imports}}\" ./cmd/dlm' shows through which package", pkg)
		}
	}
}
