package grpcserver

import (
	"google.golang.org/grpc/encoding"
	grpcproto "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"
)

// watched is a gRPC response whose sender learns when it has left the process. SendMsg itself returns
// as soon as gRPC has queued a message. sent is not called if the connection fails first.
type watched struct {
	message proto.Message
	sent    func()
}

// newCodec returns gRPC's protobuf codec, extended so that it can also encode a watched response.
func newCodec() encoding.CodecV2 { return codec{encoding.GetCodecV2(grpcproto.Name)} }

type codec struct{ encoding.CodecV2 }

// Marshal does not use gRPC's pool, which takes 1 MiB for any message above 32 KiB.
func (c codec) Marshal(v any) (mem.BufferSlice, error) {
	switch v := v.(type) {
	case watched:
		return v.marshal()
	case proto.Message:
		b, err := proto.Marshal(v)
		return mem.BufferSlice{mem.SliceBuffer(b)}, err
	}
	return c.CodecV2.Marshal(v)
}

func (w watched) marshal() (mem.BufferSlice, error) {
	b, err := proto.Marshal(w.message)
	if err != nil || mem.IsBelowBufferPoolingThreshold(cap(b)) { // gRPC never calls Put for a small buffer
		w.sent()
		return mem.BufferSlice{mem.SliceBuffer(b)}, err
	}
	return mem.BufferSlice{mem.NewBuffer(&b, notifyingPool(w.sent))}, nil
}

// notifyingPool is a mem.BufferPool that calls its function when gRPC returns the buffer, which gRPC
// does once it has written the message.
type notifyingPool func()

func (notifyingPool) Get(length int) *[]byte { return new(make([]byte, length)) }
func (p notifyingPool) Put(*[]byte)          { p() }
