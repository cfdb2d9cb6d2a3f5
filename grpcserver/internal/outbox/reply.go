package outbox

import dlmv1 "dlm/api/dlm/v1"

// Reply is the Peer of a unary call. It takes one frame.
type Reply struct {
	Frame chan *dlmv1.ServerFrame // capacity 1
	Err   chan error              // capacity 1
	Stays bool                    // stay connected after the frame, so that a missed grant can be canceled
}

// NewReply returns a Reply without a frame.
func NewReply() *Reply {
	return &Reply{Frame: make(chan *dlmv1.ServerFrame, 1), Err: make(chan error, 1)}
}

func (r *Reply) Deliver(f *dlmv1.ServerFrame, _ int64) bool {
	select {
	case r.Frame <- f:
	default:
	}
	return r.Stays
}

func (r *Reply) Flush() {}

func (r *Reply) Await(func()) {} // it gets one answer

func (r *Reply) Finish(err error) { r.Abort(err) }

func (r *Reply) Abort(err error) {
	select {
	case r.Err <- err:
	default:
	}
}
