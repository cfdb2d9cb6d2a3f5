package dlmv1

// Most frames of a client that has its own connection carry one request or one answer.

// NewClientFrame returns an empty frame whose first request can be appended without an allocation.
func NewClientFrame() *ClientFrame {
	f := new(struct {
		frame ClientFrame
		first [1]*Request
	})
	f.frame.Requests = f.first[:0]
	return &f.frame
}

// NewServerFrame returns an empty frame whose first answer can be appended without an allocation.
func NewServerFrame() *ServerFrame {
	f := new(struct {
		frame ServerFrame
		first [1]*Answer
	})
	f.frame.Answers = f.first[:0]
	return &f.frame
}
