// Package readiness asks one server whether it is ready.
//
// A follower forwards gRPC health checks to the leader, so a member's own readiness has a protocol of
// its own on the client port. Like health, it needs no credentials:
//
//	client   preface(8)
//	server   preface(8), "ready" or the reason why not, end of stream
package readiness

import (
	"context"
	"errors"
	"io"
	"net"
)

const (
	// Preface begins the question and the answer.
	Preface = "DLM\x05\r\n\r\n"
	// Ready is the answer of a server that is ready.
	Ready = "ready"

	maxReason = 4 << 10
)

// Ask asks the server on c whether it is ready. If it is not, the result why holds the reason. The
// server gives details only if c is local or has a client certificate.
//
// The error wraps [errors.ErrUnsupported] if the other side does not know the question. Ask closes c.
func Ask(ctx context.Context, c net.Conn) (ready bool, why string, err error) {
	defer c.Close()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	preface := make([]byte, len(Preface))
	if _, err = io.WriteString(c, Preface); err == nil {
		_, err = io.ReadFull(c, preface)
	}
	if ctx.Err() != nil {
		return false, "", context.Cause(ctx)
	}
	if err != nil || string(preface) != Preface {
		return false, "", errors.Join(errors.ErrUnsupported, err)
	}
	answer, err := io.ReadAll(io.LimitReader(c, maxReason))
	if err != nil || string(answer) == Ready {
		return err == nil, "", err
	}
	return false, string(answer), nil
}
