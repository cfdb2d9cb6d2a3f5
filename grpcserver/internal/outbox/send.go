package outbox

import dlmv1 "dlm/api/dlm/v1"

// Sender sends frames on a stream.
type Sender interface {
	Send(*dlmv1.ServerFrame) error
}

// starter is a Sender that can send without blocking, as wire.Conn.StartSend does.
type starter interface {
	StartSend(*dlmv1.ServerFrame) (finish func() error)
}

// queueing is a Sender whose Send returns before the frame has left the process, as gRPC's does.
type queueing interface {
	// SendWatched is Send, and calls sent once the frame has left, unless the connection fails first.
	SendWatched(f *dlmv1.ServerFrame, sent func()) error
	// HangUp drops what is queued.
	HangUp()
}

// flushBytes is the largest frame that Flush encodes on its caller's goroutine.
const flushBytes = 16 << 10

// Flush implements Peer. It sends what the connection takes at once, and starts a goroutine for the
// rest.
func (o *Outbox) Flush() {
	if !o.Claim() {
		return
	}
	stream, ok := o.stream.(starter)
	if !ok {
		go o.Drain()
		return
	}
	for f, size := o.next(); f != nil; f, size = o.next() {
		if size > flushBytes {
			go o.drainAfter(func() error { return o.stream.Send(f) })
			return
		}
		if finish := stream.StartSend(f); finish != nil {
			go o.drainAfter(finish)
			return
		}
	}
}

// Claim gives the caller the sole right to send, unless another goroutine has it or the stream has
// ended. After a successful Claim the caller must call Drain.
func (o *Outbox) Claim() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.sending || o.ended {
		return false
	}
	o.sending = true
	return true
}

// Drain sends until the queue is empty, which ends the Claim. It blocks while the client does not
// read.
func (o *Outbox) Drain() {
	for f, _ := o.next(); f != nil; f, _ = o.next() {
		if err := o.send(f); err != nil {
			o.Abort(err)
			return
		}
	}
}

// send sends the frame that next has returned.
func (o *Outbox) send(f *dlmv1.ServerFrame) error {
	stream, ok := o.stream.(queueing)
	if !ok {
		return o.stream.Send(f)
	}
	o.mu.Lock()
	reservations := o.outgoing.reservations
	o.outgoing.reservations = nil
	o.mu.Unlock()
	if len(reservations) == 0 {
		return o.stream.Send(f)
	}
	release := func() { releaseAll(reservations) }
	err := stream.SendWatched(f, release)
	if err != nil {
		release()
	}
	return err
}

// drainAfter completes a send, and then drains the queue.
func (o *Outbox) drainAfter(finish func() error) {
	if err := finish(); err != nil {
		o.Abort(err)
		return
	}
	o.Drain()
}
