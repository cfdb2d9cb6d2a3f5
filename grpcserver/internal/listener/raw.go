package listener

import (
	"context"
	"errors"
	"io"
	"os"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/wire"
)

func timeToArrive(length int64) time.Duration {
	return largeTime + time.Duration(length)*time.Second/slowestLink
}

// bareStream is a stream over a bare connection.
type RawStream struct{ *wire.Conn }

func (b RawStream) Recv() (*dlmv1.ClientFrame, error) {
	f := &dlmv1.ClientFrame{}
	if err := b.Conn.Recv(f); err != nil {
		return nil, wireError(err)
	}
	return f, nil
}

func (b RawStream) Send(f *dlmv1.ServerFrame) error { return b.Conn.Send(f) }

// errGone: gRPC's clients can end their side alone and wait for what they asked, but of a connection nobody can tell one from the other,
// and a stream that waited for the answer to an acquire in a queue would outlive its client.
var errGone = status.Error(codes.Canceled, "the client has closed the connection")

var errSlow = status.Error(codes.Unavailable, "timed out receiving a large message: the network is too slow, or the client stopped sending")

// wireError gives how a connection ended the status that gRPC has for it.
func wireError(err error) error {
	switch {
	case errors.Is(err, io.EOF):
		return errGone
	case errors.Is(err, wire.ErrTooLarge):
		return status.Error(codes.ResourceExhausted, err.Error())
	case errors.Is(err, wire.ErrMalformed):
		return status.Error(codes.Internal, err.Error())
	case errors.Is(err, os.ErrDeadlineExceeded):
		return errSlow
	}
	return err
}

// serveBare serves a bare connection; its caller closes it.
func (d *Mux) serveRaw(raw *Conn) {
	DetectSilence(raw)
	conn := wire.New(carrier(raw), d.config.MaxMessage) // the door has read the preface and nothing behind it
	conn.LimitTime(timeToArrive)
	err := d.handler.ServeStream(withCaller(context.Background(), raw.who), RawStream{conn})
	// The client may not be reading; then the writer is in the midst of a message.
	defer time.AfterFunc(lastWordTimeout, func() { _ = raw.Close() }).Stop()
	if conn.End(status.Convert(err)) != nil {
		return
	}
	FinishWriting(raw)
}

// tellRefused tells a client that speaks wire why it is sent away.
func tellRefused(c *Conn, why error) {
	_ = c.SetDeadline(time.Now().Add(RefusalTime))
	if wire.New(carrier(c), c.door.config.MaxMessage).End(status.Convert(why)) == nil {
		FinishWriting(c)
	}
}
