package grpcserver

import (
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"dlm/grpcserver/internal/listener"
)

var overflowSlots = listener.DivideFiles(listener.FilesLimit()).Overflow

// Whoever comes when there are enough connections is told so. Those that are there work on, and when one goes there is room.
func TestTooManyConnections(t *testing.T) {
	checkLeaks(t)
	var log lines
	s := start(t, Options{Dir: t.TempDir(), MaxConnections: 3, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	first, second := overBare(s), overBare(s)
	c, cc := s.connect()
	third := openStream(t, c)
	for range 2 * overflowSlots {
		late := s.bare()
		if _, err := late.Recv(); status.Code(err) != codes.ResourceExhausted {
			t.Errorf("refused with %v", err)
		}
		_ = late.raw.Close()
		s.left(3, 3)
	}
	other, otherConn := s.connect()
	got, err := healthpb.NewHealthClient(otherConn).Check(timeout(t), &healthpb.HealthCheckRequest{})
	if err != nil || got.GetStatus() != healthpb.HealthCheckResponse_SERVING {
		t.Errorf("health of a server with many clients: %v, %v", got, err)
	}
	err = status.Error(codes.Unavailable, "")
	for status.Code(err) == codes.Unavailable { // the connection lasts for a second only
		_, err = other.Call(timeout(t), open("z", 0))
	}
	if status.Code(err) != codes.ResourceExhausted || !strings.Contains(err.Error(), "ulimit") {
		t.Errorf("a call was refused with %v", err)
	}
	_ = otherConn.Close()
	s.left(3, 3)
	var silent []net.Conn
	for range 2 * overflowSlots { // more than are told of it
		silent = append(silent, s.dialRaw())
	}
	for _, raw := range silent {
		_, _ = io.Copy(io.Discard, raw)
		_ = raw.Close()
	}
	for i, st := range []stream{first, second, third} {
		st.send(open(string(rune('a'+i)), 0))
		st.answer()
	}
	first.leave()
	s.left(2, 2)
	overBare(s).leave()
	if got := log.with("refusing connections"); len(got) != 1 || !strings.Contains(got[0], "connections=3") {
		t.Errorf("the log says %q", got)
	}
	_ = cc.Close()
	s.stop()
}
