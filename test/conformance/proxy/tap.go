package proxy

import (
	"slices"

	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/wire"
)

// Content is what a message on a stream says. At most one field is set.
type Content struct {
	Request *dlmv1.Request
	Answer  *dlmv1.Answer
	Hello   *dlmv1.Hello
}

// Tap is a [Rule] that also sees the content of a message, and may change it. That stages answers which
// a real cluster gives only rarely, or never one without the other. It works only on a stream.
type Tap func(Message, Content) Fate

// SetTap replaces the rule with a tap. The next SetRule removes it.
func (p *Proxy) SetTap(tap Tap) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rule, p.tap = nil, tap
}

// contentOf takes a frame with at most one request or answer.
func contentOf(frame wire.Message) (c Content) {
	switch f := frame.(type) {
	case *dlmv1.ClientFrame:
		if len(f.GetRequests()) > 0 {
			c.Request = f.GetRequests()[0]
		}
	case *dlmv1.ServerFrame:
		c.Hello = f.GetHello()
		if len(f.GetAnswers()) > 0 {
			c.Answer = f.GetAnswers()[0]
		}
	}
	return c
}

// answerTo returns the proxy's own answer to a request that it refuses.
func (f Fate) answerTo(r *dlmv1.Request) *dlmv1.ServerFrame {
	a := &dlmv1.Answer{Reason: dlmv1.Reason_REASON_OVERLOADED}
	if f.Answer != nil {
		a = proto.CloneOf(f.Answer)
	}
	a.Session, a.Sequence = r.GetSession(), r.GetSequence()
	a.Key = slices.Concat(r.GetOpen().GetKey(), r.GetAttach().GetKey())
	return &dlmv1.ServerFrame{Answers: []*dlmv1.Answer{a}}
}
