package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"dlm/sim/plan"
	"dlm/sim/run"
)

// A run prints its trace hash last, and its saved plan produces the same hash.
func TestRunCommand(t *testing.T) {
	saved, trace := filepath.Join(t.TempDir(), "new", "plan.json"), filepath.Join(t.TempDir(), "new", "trace")
	last := fmt.Sprintf("\nseed 7 trace %016x\n", run.Run(plan.Expand(7), nil).Hash)
	for _, args := range [][]string{{"run", "-seed=7", "-save=" + saved, "-trace=" + trace}, {"run", "-plan=" + saved}} {
		var out, errs bytes.Buffer
		if code := dispatch(args, &out, &errs); code != exitOK || !strings.HasSuffix(out.String(), last) || errs.Len() > 0 {
			t.Errorf("%q: exit code %d, want it to end in %q:\n%s%s", args, code, last, out.String(), errs.String())
		}
	}
	if b, err := os.ReadFile(trace); err != nil || !bytes.Contains(b, []byte("the server starts")) {
		t.Errorf("the trace says nothing of the server (%v)", err)
	}
}

func TestDrawCommand(t *testing.T) {
	file := filepath.Join(t.TempDir(), "new", "run.html")
	var out, errs bytes.Buffer
	if code := dispatch([]string{"draw", "-seed=7", "-html=" + file}, &out, &errs); code != exitOK || out.String() != "the picture is in "+file+"\n" {
		t.Errorf("exit code %d:\n%s%s", code, out.String(), errs.String())
	}
	if b, err := os.ReadFile(file); err != nil || !bytes.Contains(b, []byte("<html")) {
		t.Errorf("there is no page: %v", err)
	}
}

func TestUsageErrors(t *testing.T) {
	for _, c := range []struct{ args, want string }{
		{"steal", `there is no verb "steal"`},
		{"run", "Give -seed=N"},
		{"draw -plan=no/such.json", "no/such.json"},
		{"run -seed=x", "invalid value"},
		{"run -seed=7 8", `"8" is one argument too many`},
		{"soak -seeds=9-1", "sim soak: "},
		{"-processes=0", "-processes is 0"},
	} {
		var out, errs bytes.Buffer
		if code := dispatch(strings.Fields(c.args), &out, &errs); code != exitUsage || !strings.Contains(errs.String(), c.want) {
			t.Errorf("%s: exit code %d, %q; want %d and %q", c.args, code, errs.String(), exitUsage, c.want)
		}
	}
}
