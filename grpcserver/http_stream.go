package grpcserver

import (
	"context"
	"sync"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/grpcserver/internal/listener"
	"dlm/grpcserver/web"
	"dlm/replica"
)

// webStream is the HTTP layer's stream for one client. It needs no goroutine: requests go straight
// into the inbox, and the event loop hands frames to the receiver.
type webStream struct {
	server   *Server
	id       uint64
	client   listener.Identity
	receiver web.Receiver
	closing  sync.Once
	sender   serialDetector // its address identifies the stream to soleSender
}

// connect opens a stream for the caller of an HTTP request. The stream outlives that request.
func (a admitted) connect(ctx context.Context, r web.Receiver) (web.Stream, error) {
	if err := a.admit(ctx); err != nil {
		return nil, err
	}
	client, err := listener.Identify(ctx)
	if err != nil {
		return nil, err
	}
	w := &webStream{server: a.Server, id: a.lastConn.Add(1), client: client, receiver: r}
	if a.share.Streams.Add(1) > a.opts.MaxStreams {
		w.Close()
		return nil, errManyStreams
	}
	origin := replica.Origin{Abandons: true}
	opened := event{kind: eventStream, conn: w.id, peer: w, who: client.Caller, from: origin}
	if !a.inbox.put(opened) {
		w.Close()
		return nil, errStopping
	}
	return w, nil
}

// Send implements web.Stream.
func (w *webStream) Send(requests []*dlmv1.Request) {
	s := service{Server: w.server}
	e := event{kind: eventFrame, conn: w.id, key: w.client.JWT.Key(), frame: &dlmv1.ClientFrame{Requests: requests}}
	// Each HTTP request has its own goroutine, so running one inline does not delay reading the others.
	if s.soleSender(&w.sender) && len(requests) <= maxInlineItems && s.runInline(e) {
		return
	}
	s.inbox.put(e)
}

// Close implements web.Stream.
func (w *webStream) Close() {
	w.closing.Do(func() {
		w.server.inbox.put(event{kind: eventDisconnect, conn: w.id})
		w.server.share.Streams.Add(-1)
	})
}

// Deliver and the methods below implement outbox.Peer.
func (w *webStream) Deliver(f *dlmv1.ServerFrame, _ int64) bool {
	w.receiver.Receive(f)
	return true
}

func (w *webStream) Flush()             {}
func (w *webStream) Await(taken func()) { taken() }
func (w *webStream) Finish(error)       { w.receiver.End() }
func (w *webStream) Abort(error)        { w.receiver.End() }
