package java

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// divides reports whether a block calls divide, which would keep later examples from running.
func divides(code string) bool { return strings.Contains(code, "dlm.divide(") }

func TestFleetWorksOnEveryPartitionAndLeaves(t *testing.T) {
	if !*enabled {
		t.Skip("run make test SUITE=java")
	}
	t.Parallel()
	code := blocks(t, "java")
	call := slices.IndexFunc(code, divides)
	if call < 0 {
		t.Skip("this README has no fleet")
	}
	source := filepath.Join(t.TempDir(), "Fleet.java")
	check(t, os.WriteFile(source, fmt.Appendf(nil, read(t, "testdata/Fleet.java.template"), code[call]), 0o644))
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	jars := builtJar(t, "dlm-client") + ":" + builtJar(t, "dlm-testing")
	run(t, exec.CommandContext(ctx, "java", quickStart, "-cp", jars, source))
}
