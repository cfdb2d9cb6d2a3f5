package outbox

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	dlmv1 "dlm/api/dlm/v1"
)

// socket takes frames at once unless it is full. Then a send waits for its result from room.
type socket struct {
	full bool
	room chan error
	sent []uint64
}

func (s *socket) Send(f *dlmv1.ServerFrame) error {
	if s.full {
		if err := <-s.room; err != nil {
			return err
		}
		s.full = false
	}
	for _, a := range f.GetAnswers() {
		s.sent = append(s.sent, a.GetSequence())
	}
	return nil
}

func (s *socket) StartSend(f *dlmv1.ServerFrame) func() error {
	if s.full {
		return func() error { return s.Send(f) }
	}
	_ = s.Send(f)
	return nil
}

func TestFlushNeverBlocksAndKeepsOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &socket{room: make(chan error)}
		o := New(&Budget{PerStream: 1 << 20, Total: 1 << 30}, s)
		flush := func(sequence uint64) {
			deliver(o, answers(sequence))
			o.Flush()
		}
		if flush(1); len(s.sent) != 1 {
			t.Fatal("Flush did not write to a socket that has room")
		}
		s.full = true
		flush(2)
		flush(3)
		o.Finish(errStopping)
		s.room <- nil
		<-o.Done()
		if !slices.Equal(s.sent, []uint64{1, 2, 3}) || !errors.Is(o.Err(), errStopping) {
			t.Errorf("sent %v, ended with %v", s.sent, o.Err())
		}
	})
}

func TestFailedSendEndsTheStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &socket{full: true, room: make(chan error)}
		for _, stream := range []Sender{s, struct{ Sender }{s}} { // with and without StartSend
			o := New(&Budget{PerStream: 1 << 20, Total: 1 << 30}, stream)
			deliver(o, answers(1))
			o.Flush()
			s.room <- errFailed
			if <-o.Done(); !errors.Is(o.Err(), errFailed) {
				t.Errorf("%T: ended with %v", stream, o.Err())
			}
		}
	})
}
