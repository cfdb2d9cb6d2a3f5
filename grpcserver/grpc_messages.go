package grpcserver

import (
	"context"
	"errors"
	"io"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/api/dlm/v1/dlmv1grpc"
	"dlm/grpcserver/internal/budget"
	"dlm/grpcserver/internal/intake"
	"dlm/grpcserver/internal/listener"
)

// Every gRPC service receives its messages through package intake, and not through RecvMsg, so that
// large ones stay within the memory budgets (package budget).

// newRPC returns a reader for the messages of the RPC whose handler got ctx. It returns nil if the
// caller has to use RecvMsg instead.
func (s *Server) newRPC(ctx context.Context) *intake.RPC {
	rpc, err := intake.NewRPC(ctx, listener.ConnOf(ctx), maxMessageBytes)
	if err != nil {
		s.unbudgeted.Do(func() {
			s.opts.Logger.Warn("gRPC requests bypass the memory budgets, so many large ones can exhaust the memory", "why", err)
		})
	}
	return rpc
}

// budgetedServer registers services whose unary calls stay within the server's budgets.
type budgetedServer struct {
	*grpc.Server
	owner *Server
}

// RegisterService implements grpc.ServiceRegistrar.
func (g budgetedServer) RegisterService(desc *grpc.ServiceDesc, service any) {
	budgeted := *desc
	budgeted.Methods = nil
	for _, m := range desc.Methods {
		budgeted.Methods = append(budgeted.Methods, grpc.MethodDesc{MethodName: m.MethodName, Handler: g.wrap(m.Handler)})
	}
	g.Server.RegisterService(&budgeted, service)
}

func (g budgetedServer) wrap(handle grpc.MethodHandler) grpc.MethodHandler {
	return func(service any, ctx context.Context, decode func(any) error, next grpc.UnaryServerInterceptor) (any, error) {
		var reserved budget.Request
		defer reserved.Release()
		if rpc := g.owner.newRPC(ctx); rpc != nil {
			decode = func(m any) error { return receiveOnly(ctx, rpc, g.owner.budgets, &reserved, m) }
		}
		call := &callContext{Context: ctx}
		response, err := handle(service, call, decode, next)
		reservation := call.response.Load()
		if err != nil || reservation == nil {
			reservation.Release()
			return response, err
		}
		return watched{message: response.(proto.Message), sent: reservation.Release}, nil
	}
}

// receiveOnly decodes the request of a unary call.
func receiveOnly(ctx context.Context, rpc *intake.RPC, budgets *budget.Set, reserved *budget.Request, m any) error {
	err := receive(ctx, rpc, budgets, reserved, m)
	if errors.Is(err, io.EOF) {
		return status.Error(codes.Internal, "cardinality violation: received no request for a unary call")
	}
	if err != nil {
		return err
	}
	return rpc.ExpectEnd()
}

// receive decodes the next message of an RPC.
func receive(ctx context.Context, rpc *intake.RPC, budgets *budget.Set, reserved *budget.Request, m any) error {
	length, err := rpc.Next()
	if err != nil {
		return err
	}
	if length > budget.Small { // an unauthenticated client gets no reservation
		if err := listener.Refusal(ctx); err != nil {
			return err
		}
	}
	err = rpc.Decode(ctx, budgets, reserved, length, m.(proto.Message))
	refused, ok := errors.AsType[*intake.Refusal](err)
	if !ok {
		return err
	}
	reason, detail := refused.Reason, refused.Detail
	if _, isRead := m.(*dlmv1.Read); isRead {
		return reasonError(reason, detail, &dlmv1.ReadAnswer{Reason: reason, Detail: detail})
	}
	return reasonError(reason, detail, &dlmv1.Answer{Reason: reason, Detail: detail})
}

// budgetedStream is a stream whose RecvMsg stays within the server's budgets.
type budgetedStream struct {
	grpc.ServerStream
	owner *Server
}

func (s budgetedStream) RecvMsg(m any) error {
	rpc := s.owner.newRPC(s.Context())
	if rpc == nil {
		return s.ServerStream.RecvMsg(m)
	}
	var reserved budget.Request
	defer reserved.Release()
	return receive(s.Context(), rpc, s.owner.budgets, &reserved, m)
}

// grpcStream is a client's stream of frames over gRPC.
type grpcStream struct {
	dlmv1grpc.Locks_StreamServer
	rpc *intake.RPC // may be nil
}

func (s grpcStream) Receive(frames *intake.Frames) error {
	if s.rpc != nil {
		return s.rpc.Frame(frames)
	}
	f, err := s.Recv()
	if err == nil && !frames.Deliver(f, nil) {
		return intake.ErrClosed
	}
	return err
}

func (grpcStream) Unmarshal(b []byte, f *dlmv1.ClientFrame) error { return proto.Unmarshal(b, f) }

func (s grpcStream) SendWatched(f *dlmv1.ServerFrame, sent func()) error {
	return s.SendMsg(watched{message: f, sent: sent})
}

// HangUp closes the connection, because gRPC keeps the unsent data of a stream that has ended.
func (s grpcStream) HangUp() { listener.HangUp(s.Context()) }
