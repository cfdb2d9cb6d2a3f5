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

// The service manager, the log and the image's health check all name the command that the server waits for.
func TestSaysThatItWaitsForABootstrap(t *testing.T) {
	const advice = "run 'dlm members bootstrap' once"
	socket := t.TempDir() + "/notify"
	said := listenAsManager(t, socket)
	address := "127.0.0.1:" + reservedPort(t)
	s := launch(t, map[string]string{"NOTIFY_SOCKET": socket}, "--data", t.TempDir(), "--listen", address, "--advertise", address)
	defer s.stop()
	if got := said(); !strings.Contains(got, advice) || strings.Contains(got, "READY") {
		t.Errorf("the first message is %q", got)
	}
	s.log.waitFor(t, advice)
	var out strings.Builder
	code := run(t.Context(), []string{"health", "--listen", address}, nil, &out, &out)
	if code == 0 || !strings.Contains(out.String(), advice) {
		t.Errorf("the health check exits with %d: %s", code, &out)
	}
}

func TestWaitingStatusIsOneLine(t *testing.T) {
	got := waitingStatus(errors.New("first\nsecond"))
	if want := "STATUS=waiting for a cluster: first; second"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
