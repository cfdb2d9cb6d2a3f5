package main

import (
	"errors"
	"strings"
	"testing"
)

// The server must not report that it is ready: systemctl start returns only once it serves.
func TestTellsServiceManagerWhyItWaits(t *testing.T) {
	socket := t.TempDir() + "/notify"
	said := listenAsManager(t, socket)
	absent := "127.0.0.1:" + reservedPort(t)
	args := append(onFreePorts(t.TempDir()), "--join", absent)
	s := launch(t, map[string]string{"NOTIFY_SOCKET": socket}, args...)
	defer s.stop()
	got := said()
	if !strings.HasPrefix(got, "STATUS=waiting for a cluster: "+absent) || strings.Contains(got, "READY") {
		t.Errorf("the first message is %q", got)
	}
}

func TestWaitingStatusIsOneLine(t *testing.T) {
	got := waitingStatus(errors.New("first\nsecond"))
	if want := "STATUS=waiting for a cluster: first; second"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
