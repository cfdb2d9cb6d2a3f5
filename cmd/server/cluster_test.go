package main

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"
)

// scripts/cluster does not take another cluster, which answers at the same addresses, for its own.
func TestClusterThatRunsAlready(t *testing.T) {
	bin := t.TempDir()
	for name, text := range map[string]string{
		"dlm":    "exit 0", // three voters, says whoever answers
		"server": "sleep 0.3; echo first >&2; echo 'server: something else listens there already' >&2; exit 1",
	} {
		if err := os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\n"+text+"\n"), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	var out, errs bytes.Buffer
	cmd := exec.CommandContext(t.Context(), "../../scripts/cluster", bin, t.TempDir())
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &out, &errs, time.Minute
	err := cmd.Run()
	if cmd.ProcessState.ExitCode() != 1 || out.Len() > 0 || errs.String() != "server: something else listens there already\n" {
		t.Errorf("%v, %q, %q", err, out.String(), errs.String())
	}
}
