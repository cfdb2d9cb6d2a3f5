package program

import (
	"testing"

	"dlm/cmd/dlm/internal/cli"
)

// An empty DLM_SERVER does not stand for the default, which could be another cluster.
func TestEmptyServerVariable(t *testing.T) {
	t.Setenv("DLM_SERVER", "")
	in := &invocation{}
	newCommands(in)
	if err := cli.CheckServers(in.globals.Server); err == nil {
		t.Errorf("the server is %q", in.globals.Server)
	}
}
