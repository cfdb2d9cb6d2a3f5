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

func TestElectionPausesAndCampaignsAgain(t *testing.T) {
	if !*enabled {
		t.Skip("run make test SUITE=java")
	}
	t.Parallel()
	code := blocks(t, "java")
	loop := code[slices.IndexFunc(code, func(block string) bool { return strings.Contains(block, "dlm.lead(") })]
	source := filepath.Join(t.TempDir(), "Election.java")
	check(t, os.WriteFile(source, fmt.Appendf(nil, read(t, "testdata/Election.java.template"), loop), 0o644))
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	jars := builtJar(t, "dlm-client") + ":" + builtJar(t, "dlm-testing")
	run(t, exec.CommandContext(ctx, "java", quickStart, "-cp", jars, source))
}
