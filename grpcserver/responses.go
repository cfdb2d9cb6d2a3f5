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

// callContext is the context of an HTTP request or a unary gRPC call. It has the turn of the call's
// latest large response, which its owner ends once the response has been sent.
type callContext struct {
	context.Context
	response atomic.Pointer[budget.Turn] // an HTTP request may make several reads at once
}

type callKey struct{}

func (c *callContext) Value(key any) any {
	if key == (callKey{}) {
		return c
	}
	return c.Context.Value(key)
}

// queryInTurn makes a read whose response may be large. Its size is not known in advance, and most are
// small. So a large one that finds no turn is dropped, and the read is repeated in its turn.
func (s service) queryInTurn(ctx context.Context, call *callContext, r *dlmv1.Read) (*dlmv1.ReadAnswer, error) {
	call.response.Swap(nil).End() // a call that reads again has sent the previous response
	a, err := s.query(ctx, r)
	size := a.SizeVT()
	if size <= budget.Small {
		return a, err
	}
	responses, bytes := s.budgets.CallResponses, outbox.ReadBytes(a)
	turn := responses.TryTake(bytes)
	if turn == nil {
		if turn, err = responses.Take(ctx, bytes); err != nil {
			return nil, status.FromContextError(err).Err()
		}
		a, err = s.query(ctx, r)
	}
	turn.Limit(budget.TransferTime(int64(bytes)), func() { listener.HangUp(call) })
	call.response.Swap(turn).End()
	return a, err
}
