package main

import (
	"strings"
	"syscall"
	"testing"
)

func TestCatStopsAtAReplacedFile(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	wantOutput(t, addr, "dlm append a f --data old", "3 bytes")
	reader := start(t, addr, "cat", "-f", "f")
	waitFor(t, "the old file", func() bool { return reader.text() == "old" })
	_ = reader.Process.Signal(syscall.SIGSTOP) // so that it does not see the deletion
	wantOutput(t, addr, "dlm rm f && dlm append a f --data 'new and longer'", "14 bytes")
	_ = reader.Process.Signal(syscall.SIGCONT)
	waitFor(t, "the reader to go on", func() bool { return reader.text() != "old" })
	if strings.Contains(reader.text(), "longer") {
		t.Fatalf("dlm cat has printed a mixture: %q", reader.text())
	}
	reader.end(exitAbsent, "was replaced")
}
