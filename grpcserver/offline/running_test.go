package offline

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/grpcserver/readiness"
	"dlm/test/kit/rig"
)

// asked returns a member that reads the question, calls respond, and closes the connection.
func asked(t *testing.T, respond func(net.Conn)) *dlmv1.Member {
	l, err := rig.Listen()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		if c, err := l.Accept(); err == nil {
			defer c.Close()
			_, _ = io.ReadFull(c, make([]byte, len(readiness.Preface)))
			respond(c)
		}
	}()
	return &dlmv1.Member{Address: l.Addr().String()}
}

func TestCheckStopped(t *testing.T) {
	for answer, want := range map[string]string{
		readiness.Preface + readiness.Ready: "has a quorum",
		readiness.Preface + "no leader":     "is not ready",
		"HTTP/1.1 400 Bad Request\r\n":      "",
		"":                                  "",
	} {
		m := asked(t, func(c net.Conn) { _, _ = io.WriteString(c, answer) })
		err := checkStopped(t.Context(), []*dlmv1.Member{{}, m})
		if want == "" && err != nil {
			t.Errorf("%q: %v", answer, err)
		}
		if want != "" && (!errors.Is(err, ErrOthersRunning) || !strings.Contains(err.Error(), want)) {
			t.Errorf("%q: got %v, want %q", answer, err, want)
		}
	}
}

// The time is up only when both members have the question, so they must be asked at once.
func TestSilentMembersCountAsRunning(t *testing.T) {
	ctx, timeUp := context.WithCancel(t.Context())
	questions := make(chan struct{})
	silent := func(net.Conn) {
		questions <- struct{}{}
		<-t.Context().Done()
	}
	go func() {
		<-questions
		<-questions
		timeUp()
	}()
	err := checkStopped(ctx, []*dlmv1.Member{asked(t, silent), asked(t, silent)})
	if err == nil || strings.Count(err.Error(), "does not respond") != 2 {
		t.Errorf("got %v", err)
	}
}
