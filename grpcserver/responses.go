package grpcserver

import (
	"context"
	"sync/atomic"

	"google.golang.org/grpc/status"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/grpcserver/internal/budget"
	"dlm/grpcserver/internal/listener"
	"dlm/grpcserver/internal/outbox"
)

// callContext is the context of an HTTP request or a unary gRPC call. It holds the memory reservation
// for the call's latest large response. The code that created the context releases the reservation once
// the response has been sent.
type callContext struct {
	context.Context
	response atomic.Pointer[budget.Reservation] // an HTTP request may make several reads at once
}

type callKey struct{}

func (c *callContext) Value(key any) any {
	if key == (callKey{}) {
		return c
	}
	return c.Context.Value(key)
}

// queryReserved makes a read whose response may be large. Most responses are small, and the size is not
// known in advance, so it reads first and reserves memory afterwards. If it has to wait for memory, it
// drops the response, and reads again after the wait.
func (s service) queryReserved(ctx context.Context, call *callContext, r *dlmv1.Read) (*dlmv1.ReadAnswer, error) {
	call.response.Swap(nil).Release() // a call that reads again has sent the previous response
	a, err := s.query(ctx, r)
	size := a.SizeVT()
	if size <= budget.Small {
		return a, err
	}
	responses, bytes := s.budgets.CallResponses, outbox.ReadBytes(a)
	conn := listener.ConnOf(ctx)
	reservation := responses.TryReserve(conn, bytes)
	if reservation == nil {
		if reservation, err = responses.Reserve(ctx, conn, bytes); err != nil {
			return nil, status.FromContextError(err).Err()
		}
		a, err = s.query(ctx, r)
	}
	reservation.Watch(func() { listener.HangUp(call) })
	call.response.Swap(reservation).Release()
	return a, err
}
