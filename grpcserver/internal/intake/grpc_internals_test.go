package intake

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/encoding/gzip"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/internal/memnet"
)

// These tests state what grpc_internals.go relies on. If one fails after an update of gRPC, adapt
// that file.

// countingConn counts what a client sends.
type countingConn struct {
	net.Conn
	sent atomic.Int64
	mute atomic.Bool // it loses what it sends, so the server's reads cannot open the window
}

func (c *countingConn) Write(b []byte) (int, error) {
	c.sent.Add(int64(len(b)))
	if c.mute.Load() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

// inUnaryCall passes the context of a unary handler and the client's side of that call to f.
func inUnaryCall(t *testing.T, f func(*testing.T, context.Context, grpc.ClientStream, *countingConn), options ...grpc.CallOption) {
	synctest.Test(t, func(t *testing.T) {
		called := make(chan context.Context)
		handler := func(_ any, ctx context.Context, _ func(any) error, _ grpc.UnaryServerInterceptor) (any, error) {
			called <- ctx
			<-t.Context().Done()
			return nil, io.EOF
		}
		server, l := grpc.NewServer(grpc.StaticStreamWindowSize(StreamWindow), grpc.StaticConnWindowSize(8*StreamWindow)), memnet.Listen(1<<16)
		server.RegisterService(&grpc.ServiceDesc{ServiceName: "s", Methods: []grpc.MethodDesc{{MethodName: "m", Handler: handler}}}, nil)
		go func() { _ = server.Serve(l) }()
		defer server.Stop()
		conn := &countingConn{}
		dial := func(context.Context, string) (_ net.Conn, err error) {
			conn.Conn, err = l.Dial(t.Context())
			return conn, err
		}
		cc, err := grpc.NewClient("passthrough:///s", grpc.WithContextDialer(dial), grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			t.Fatal(err)
		}
		defer cc.Close()
		call, err := cc.NewStream(t.Context(), &grpc.StreamDesc{}, "/s/m", options...)
		if err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		select {
		case ctx := <-called:
			f(t, ctx, call, conn)
		default:
			t.Fatal("gRPC waits for the request before it calls a unary handler")
		}
	})
}

func mustStream(t *testing.T, ctx context.Context) byteStream {
	s, err := byteStreamOf(ctx)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

var threeWindows = &dlmv1.Append{Data: bytes.Repeat([]byte("abc"), StreamWindow)}

func TestInternalsReadAMessageInPieces(t *testing.T) {
	inUnaryCall(t, func(t *testing.T, ctx context.Context, call grpc.ClientStream, _ *countingConn) {
		s := mustStream(t, ctx)
		_ = call.SendMsg(threeWindows)
		body, _ := threeWindows.MarshalVT()
		want := append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(body))), body...)
		for size := 1; len(want) > 0; size *= 3 {
			got := make([]byte, min(size, len(want)))
			if _, err := s.Read(got); err != nil || !bytes.HasPrefix(want, got) {
				t.Fatalf("a read of %d bytes has other content, or the error %v", len(got), err)
			}
			want = want[len(got):]
		}
		if _, err := s.Read(make([]byte, 5)); !errors.Is(err, io.EOF) {
			t.Errorf("got the error %v after the last byte", err)
		}
	})
}

func TestInternalsOpenTheWindowOnlyForARead(t *testing.T) {
	inUnaryCall(t, func(t *testing.T, ctx context.Context, call grpc.ClientStream, conn *countingConn) {
		s := mustStream(t, ctx)
		_ = call.SendMsg(threeWindows)
		_, _ = s.Read(make([]byte, 5))
		synctest.Wait()
		if sent := conn.sent.Load(); sent < StreamWindow || sent > StreamWindow+4096 {
			t.Errorf("the client has sent %d bytes that nobody reads", sent)
		}
		conn.mute.Store(true)
		go func() { _, _ = s.Read(make([]byte, threeWindows.SizeVT())) }()
		synctest.Wait()
		if sent := conn.sent.Load(); sent < 3*StreamWindow {
			t.Errorf("the client could send only %d bytes of a large read", sent)
		}
	})
}

func TestInternalsInterruptARead(t *testing.T) {
	inUnaryCall(t, func(t *testing.T, ctx context.Context, call grpc.ClientStream, _ *countingConn) {
		s := mustStream(t, ctx)
		go func() {
			synctest.Wait()
			s.interrupt()
		}()
		if _, err := s.Read(make([]byte, 5)); err == nil {
			t.Error("the read has succeeded")
		}
		if err := call.RecvMsg(&dlmv1.Answer{}); !errors.Is(err, ErrSlow) {
			t.Errorf("the client got the error %v", err)
		}
	})
}

func TestInternalsAreRefusedWhereTheyCannotWork(t *testing.T) {
	if _, err := byteStreamOf(t.Context()); !errors.Is(err, errNoInternals) {
		t.Errorf("without the methods: %v", err)
	}
	inUnaryCall(t, func(t *testing.T, ctx context.Context, _ grpc.ClientStream, _ *countingConn) {
		if _, err := byteStreamOf(ctx); !errors.Is(err, errCompressed) {
			t.Errorf("with compression: %v", err)
		}
	}, grpc.UseCompressor(gzip.Name))
}
