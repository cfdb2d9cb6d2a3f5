package intake

import (
	"context"
	"encoding/binary"
	"errors"
	"io"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"dlm/grpcserver/internal/budget"
)

// StreamWindow is gRPC's flow-control window: how much a client may send in an RPC before the server
// reads it. A smaller window would keep a distant client's renewals behind its appends for several round
// trips.
const StreamWindow = 1 << 20

// RPC reads the messages of one gRPC call or stream.
type RPC struct {
	budget.Source
	most   int
	header [5]byte
}

// NewRPC returns a reader for the RPC whose handler got ctx. The parameter most limits a message's size.
// The error says why the caller has to use RecvMsg instead.
func NewRPC(ctx context.Context, conn budget.Conn, most int) (*RPC, error) {
	stream, err := byteStreamOf(ctx)
	if err != nil {
		return nil, err
	}
	return &RPC{Source: budget.Source{Reader: stream, Conn: conn, Interrupt: stream.interrupt}, most: most}, nil
}

// Next returns the length of the next message, or io.EOF after the last.
func (r *RPC) Next() (length int, err error) {
	if _, err := r.Read(r.header[:]); err != nil {
		return 0, err
	}
	if r.header[0] != 0 {
		return 0, status.Error(codes.Internal, "grpc: compressed flag set with identity or empty encoding")
	}
	n := binary.BigEndian.Uint32(r.header[1:])
	if int64(n) > int64(r.most) {
		return 0, status.Errorf(codes.ResourceExhausted, "grpc: received message larger than max (%d vs. %d)", n, r.most)
	}
	return int(n), nil
}

// Frame passes the next message to frames.
func (r *RPC) Frame(frames *Frames) error {
	length, err := r.Next()
	if err != nil {
		return err
	}
	if length > budget.Small {
		return r.largeFrame(frames, length)
	}
	b := make([]byte, length)
	if _, err := r.Read(b); err != nil {
		return unexpected(err)
	}
	return frames.Decode(b)
}

// largeFrame passes a large frame to frames. If the frame nearly fills the flow-control window and
// memory is plentiful, it uses a single read. gRPC extends the window only for such a read, which saves
// a distant client round trips. Otherwise the frame is decoded in parts as it arrives.
func (r *RPC) largeFrame(frames *Frames, length int) error {
	if length <= StreamWindow*3/4 { // gRPC may not have reopened the last quarter yet
		return frames.Stream(r, length)
	}
	var reserved budget.Request
	defer reserved.Release()
	b, err := reserved.ReceiveAtOnce(frames.Budgets, r.Source, length)
	switch {
	case err != nil:
		return unexpected(err)
	case b == nil:
		return frames.Stream(r, length)
	}
	return frames.Decode(b)
}

// Decode reads a message of the length that Next has returned. The caller releases reserved, also
// after an error. The error may be a *Refusal.
func (r *RPC) Decode(ctx context.Context, budgets *budget.Set, reserved *budget.Request, length int, m proto.Message) error {
	b, err := r.receive(ctx, budgets, reserved, length)
	if err != nil {
		return unexpected(err)
	}
	var l lists
	if length > tinyFrame {
		l.measure(b, layoutOf(m.ProtoReflect().Descriptor()))
	}
	if refused := l.check(); refused != nil {
		return refused
	}
	if l.bytes > budget.SmallLists {
		reserved.Lists, err = r.await(ctx, budgets, length, budgets.Lists, l.bytes)
		if err != nil {
			return err
		}
	}
	defer reserved.Decoded()
	if err := proto.Unmarshal(b, m); err != nil {
		return malformed(err)
	}
	return nil
}

// ExpectEnd fails unless the client has sent its last message.
func (r *RPC) ExpectEnd() error {
	_, err := r.Next()
	if errors.Is(err, io.EOF) {
		return nil
	}
	if err == nil {
		return status.Error(codes.Internal, "cardinality violation: received a second request for a unary call")
	}
	return err
}

func (r *RPC) receive(ctx context.Context, budgets *budget.Set, reserved *budget.Request, length int) ([]byte, error) {
	if length <= budget.Small {
		b := make([]byte, length)
		_, err := r.Read(b)
		return b, err
	}
	return reserved.ReceiveExactly(budgets, r.Source, length, func() (*budget.Reservation, error) {
		return r.await(ctx, budgets, length, budgets.ForCall(length), length)
	})
}

// await reserves bytes in b, and waits if necessary. length is the size of the call's request. gRPC
// buffers up to StreamWindow bytes of each waiting call, so waiting needs a reservation too. Without
// one, await fails with errNoMemory.
func (r *RPC) await(ctx context.Context, budgets *budget.Set, length int, b *budget.Budget, bytes int) (*budget.Reservation, error) {
	if reservation := b.TryReserve(r.Conn, bytes); reservation != nil {
		return reservation, nil
	}
	buffered := budgets.ForWaiting(length).TryReserve(nil, min(length, StreamWindow))
	if buffered == nil {
		return nil, errNoMemory
	}
	defer buffered.Release()
	reservation, err := b.Reserve(ctx, r.Conn, bytes)
	return reservation, status.FromContextError(err).Err()
}
