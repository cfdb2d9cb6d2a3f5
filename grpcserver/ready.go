package grpcserver

import (
	"context"
	"errors"
	"io"
	"net"
	"time"

	"google.golang.org/grpc/status"

	"dlm/grpcserver/internal/listener"
)

// A follower forwards gRPC health checks to the leader, so a member's own readiness has a protocol of
// its own on the client port. Like health, it needs no credentials:
//
//	client   preface(8)
//	server   preface(8), "ready" or the reason why not, end of stream
const (
	readyPreface = "DLM\x05\r\n\r\n"
	readyAnswer  = "ready"
	maxReason    = 4 << 10
)

// notReady returns nil if the server is ready, and otherwise the reason.
func (s *Server) notReady() error {
	if s.Ready() {
		return nil
	}
	return errors.New(status.Convert(s.why()).Message())
}

// reasonFor words why the server is not ready, for a caller that may or may not get the detail.
func reasonFor(getsDetail bool, why error) string {
	if !getsDetail {
		return status.Convert(listener.ErrNoDetail).Message()
	}
	return why.Error()
}

func (s *Server) serveReadiness(c *listener.Conn) {
	answer := readyAnswer
	if why := s.notReady(); why != nil {
		answer = reasonFor(c.GetsDetail(), why)
	}
	_ = c.SetDeadline(time.Now().Add(listener.RefusalTime))
	_, _ = io.WriteString(c, readyPreface+answer)
}

// AskReady asks the server on c for the result of its [Server.Ready]. If that is false, why has the
// reason, provided that c is local or has a client certificate.
//
// The error wraps [errors.ErrUnsupported] if the other side does not know the question, as servers
// up to release 0.2 do not. AskReady closes c.
func AskReady(ctx context.Context, c net.Conn) (ready bool, why string, err error) {
	defer c.Close()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	preface := make([]byte, len(readyPreface))
	if _, err = io.WriteString(c, readyPreface); err == nil {
		_, err = io.ReadFull(c, preface)
	}
	if ctx.Err() != nil {
		return false, "", context.Cause(ctx)
	}
	if err != nil || string(preface) != readyPreface {
		return false, "", errors.Join(errors.ErrUnsupported, err)
	}
	answer, err := io.ReadAll(io.LimitReader(c, maxReason))
	if err != nil || string(answer) == readyAnswer {
		return err == nil, "", err
	}
	return false, string(answer), nil
}
