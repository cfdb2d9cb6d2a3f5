package intake

import (
	"context"
	"encoding/binary"
	"errors"
	"io"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"dlm/grpcserver/internal/budget"
)

// transportStream is the part of gRPC's stream that lies below its messages. RecvMsg reads a whole
// message as soon as it is announced, and gRPC has no hook in between.
type transportStream interface {
	// ReadMessageHeader fills b with the next bytes of the stream, whatever they are.
	ReadMessageHeader(b []byte) error
	RecvCompress() string
	WriteStatus(*status.Status) error
}

// maxWaitingCalls limits the calls that wait for a turn, because gRPC buffers a window of each.
const maxWaitingCalls = 512

// RPC reads the messages of one gRPC call or stream.
type RPC struct {
	stream transportStream
	most   int
	header [5]byte
}

// NewRPC returns the reader of a handler's RPC, which accepts messages of up to most bytes. It returns
// nil if the caller has to use RecvMsg: in a program that has added compression, or whose version of
// gRPC lacks the methods.
func NewRPC(ctx context.Context, most int) *RPC {
	stream, ok := grpc.ServerTransportStreamFromContext(ctx).(transportStream)
	if !ok {
		return nil
	}
	if c := stream.RecvCompress(); c != "" && c != "identity" {
		return nil
	}
	return &RPC{stream: stream, most: most}
}

// Next returns the length of the next message, or io.EOF after the last.
func (r *RPC) Next() (length int, err error) {
	if err := r.stream.ReadMessageHeader(r.header[:]); err != nil {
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

// Read fills b, which must not reach beyond the current message. It opens the client's window for
// that many bytes.
func (r *RPC) Read(b []byte) (int, error) {
	if err := r.stream.ReadMessageHeader(b); err != nil {
		return 0, err
	}
	return len(b), nil
}

// Interrupt ends the RPC with [ErrSlow].
func (r *RPC) Interrupt() { _ = r.stream.WriteStatus(status.Convert(ErrSlow)) }

// Frame passes the next message to frames.
func (r *RPC) Frame(frames *Frames) error {
	length, err := r.Next()
	if err != nil {
		return err
	}
	if length > budget.Small {
		return frames.Stream(r, length)
	}
	b := make([]byte, length)
	if _, err := r.Read(b); err != nil {
		return unexpected(err)
	}
	return frames.Decode(b)
}

// Decode reads a message of the length that Next has returned. The caller ends the turns, also after
// an error. The error may be a *Refusal.
func (r *RPC) Decode(ctx context.Context, budgets *budget.Set, turns *budget.Request, length int, m proto.Message) (err error) {
	if length > budget.Small {
		turns.Bytes, err = await(ctx, budgets.ForCall(length), length)
		if err != nil {
			return err
		}
	}
	b := make([]byte, length)
	if _, err := turns.Bytes.Fill(b, r, r.Interrupt); err != nil {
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
		turns.Lists, err = await(ctx, budgets.Lists, l.bytes)
		if err != nil {
			return err
		}
	}
	defer turns.Decoded()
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

func await(ctx context.Context, b *budget.Budget, bytes int) (*budget.Turn, error) {
	if b.Waiting() >= maxWaitingCalls {
		return nil, errNoTurn
	}
	turn, err := b.Take(ctx, bytes)
	return turn, status.FromContextError(err).Err()
}
