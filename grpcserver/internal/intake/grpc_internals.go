package intake

import (
	"context"
	"errors"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
)

// This file has every use of methods that are not part of gRPC's public API. RecvMsg reads a whole
// message as soon as it is announced, and has no hook at which memory could be reserved.
// grpc_internals_test.go fails if an update changes how these methods behave.

// transportStream is the part of gRPC's stream that lies below its messages.
type transportStream interface {
	ReadMessageHeader(b []byte) error
	RecvCompress() string
	WriteStatus(*status.Status) error
}

// The reasons why an RPC must be read with RecvMsg, outside the budgets.
var (
	errNoInternals = errors.New("this version of gRPC lacks the methods that read a message in pieces")
	errCompressed  = errors.New("the client compresses its messages")
)

// byteStream has the bytes that a client sends in one RPC, including the messages' headers.
type byteStream struct{ stream transportStream }

// byteStreamOf takes a handler's context. It requires that gRPC has not yet read from the RPC.
func byteStreamOf(ctx context.Context) (byteStream, error) {
	stream, ok := grpc.ServerTransportStreamFromContext(ctx).(transportStream)
	if !ok {
		return byteStream{}, errNoInternals
	}
	if c := stream.RecvCompress(); c != "" && c != "identity" {
		return byteStream{}, errCompressed
	}
	return byteStream{stream}, nil
}

// Read fills b, and extends the client's flow-control window by that many bytes. After the client's last
// byte it returns io.EOF.
func (s byteStream) Read(b []byte) (int, error) {
	if err := s.stream.ReadMessageHeader(b); err != nil {
		return 0, err
	}
	return len(b), nil
}

// interrupt ends the RPC with [ErrSlow], and makes a blocked Read fail.
func (s byteStream) interrupt() { _ = s.stream.WriteStatus(status.Convert(ErrSlow)) }
