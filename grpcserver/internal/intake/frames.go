// Package intake decodes clients' protobuf messages in bounded memory.
//
// It counts the elements of a message's lists before it decodes them, and reserves memory (package
// budget) while it reads a large message. A frame is not decoded as a whole: its requests are
// passed on in parts as they arrive, so that only a single large request needs a reservation.
package intake

import (
	"bufio"
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/grpcserver/internal/budget"
)

// Refusal says why a request was not decoded.
type Refusal struct {
	Reason dlmv1.Reason
	Detail string
}

func (r *Refusal) Error() string { return r.Detail }

var errNoMemory = &Refusal{dlmv1.Reason_REASON_OVERLOADED, "too many large requests are in progress"}

// ErrClosed means that Frames.Deliver has reported false.
var ErrClosed = errors.New("intake: the stream is closed")

const (
	// partItems limits the requests and reads that are decoded together. An empty one has two bytes,
	// and takes more than a hundred in memory.
	partItems = 512
	// tinyFrame is the size up to which a frame is decoded without first counting the elements of its
	// lists.
	tinyFrame = 512

	// A stream waits for memory for at most 250 ms (patience) in each second (period), because its
	// client's renewals queue up behind the waiting request. Once that time is used up, large requests
	// are skipped and refused.
	patience = 250 * time.Millisecond
	period   = time.Second
)

// frameLayout says where the lists are in a frame's items. An item is a request or a read.
var frameLayout = sync.OnceValue(func() layout {
	return layoutOf((*dlmv1.ClientFrame)(nil).ProtoReflect().Descriptor())
})

// Frames decodes the frames of one stream.
type Frames struct {
	Budgets *budget.Set
	Conn    budget.Conn
	// Unmarshal decodes a frame. It must not retain b.
	Unmarshal func(b []byte, f *dlmv1.ClientFrame) error
	// Deliver takes the next part of a frame, and reports false if the stream takes no more. With a
	// refusal, the part's only request or read has just the fields that identify it.
	Deliver func(part *dlmv1.ClientFrame, refused *Refusal) bool
	// Interrupt ends the stream, so that reads from it fail.
	Interrupt func()

	periodStart time.Time
}

// Decode delivers a frame that has arrived.
func (s *Frames) Decode(frame []byte) error {
	if len(frame) <= tinyFrame {
		return s.deliver(frame)
	}
	n, err := s.deliverWhole(frame)
	if err == nil && n < len(frame) {
		return malformed(errTruncated)
	}
	return err
}

// Stream delivers a frame of the given length while it arrives.
func (s *Frames) Stream(r io.Reader, length int) error {
	in := bufio.NewReaderSize(io.LimitReader(r, int64(length)), budget.Small)
	for length > 0 {
		head, err := in.Peek(min(length, budget.Small))
		if err != nil {
			return unexpected(err)
		}
		n, err := s.deliverWhole(head)
		_, _ = in.Discard(n) // they are buffered
		if err == nil && n == 0 {
			n, err = s.deliverLarge(in, head, length)
		}
		if err != nil {
			return err
		}
		length -= n
	}
	return nil
}

// deliverWhole delivers the items that lie completely within b, and returns their size.
func (s *Frames) deliverWhole(b []byte) (done int, err error) {
	for {
		size, l := nextPart(b[done:])
		if size == 0 {
			return done, nil
		}
		if err := s.deliverMeasured(b[done:done+size], l); err != nil {
			return done, err
		}
		done += size
	}
}

// nextPart chooses the leading items of b that are to be decoded together. It returns their size and the
// totals of their lists. An item with large lists is a part of its own.
func nextPart(b []byte) (size int, all lists) {
	for items := 0; items < partItems && all.bytes <= budget.SmallLists; items++ {
		f, ok := firstField(b[size:])
		if !ok || size+f.end > len(b) {
			break
		}
		with := all
		with.measure(b[size+f.start:size+f.end], frameLayout().field(f.number).inner)
		if with.bytes > budget.SmallLists && items > 0 {
			break
		}
		size, all = size+f.end, with
	}
	return size, all
}

// deliverLarge handles an item that begins in head but does not end there, and returns its size.
// left is what remains of the frame.
func (s *Frames) deliverLarge(in *bufio.Reader, head []byte, left int) (size int, err error) {
	f, ok := firstField(head)
	if !ok || f.end > left {
		return 0, malformed(errTruncated)
	}
	identity := identify(head) // reading overwrites head
	var reserved budget.Request
	defer reserved.Release()
	from := budget.Source{Reader: in, Conn: s.Conn, Interrupt: s.Interrupt}
	item, err := reserved.ReceiveExactly(s.Budgets, from, f.end, func() (*budget.Reservation, error) {
		return s.reserve(s.Budgets.StreamRequests, f.end)
	})
	if errors.Is(err, errNoMemory) {
		reserved.Release()
		if _, err := in.Discard(f.end - len(item)); err != nil {
			return 0, unexpected(err)
		}
		return f.end, s.pass(identity, errNoMemory)
	}
	if err != nil {
		return 0, unexpected(err)
	}
	return s.deliverWhole(item)
}

func (s *Frames) deliverMeasured(part []byte, l lists) error {
	if l.bytes <= budget.SmallLists {
		return s.deliver(part)
	}
	if refused := l.check(); refused != nil {
		return s.pass(identify(part), refused)
	}
	reservation, err := s.reserve(s.Budgets.Lists, l.bytes)
	if err != nil {
		return s.pass(identify(part), errNoMemory)
	}
	defer reservation.Release()
	return s.deliver(part)
}

func (s *Frames) deliver(part []byte) error {
	f := dlmv1.NewClientFrame()
	if err := s.Unmarshal(part, f); err != nil {
		return malformed(err)
	}
	return s.pass(f, nil)
}

func (s *Frames) pass(f *dlmv1.ClientFrame, refused *Refusal) error {
	if !s.Deliver(f, refused) {
		return ErrClosed
	}
	return nil
}

// reserve reserves bytes in b. It fails with errNoMemory once the stream has used up its waiting time
// for this period.
func (s *Frames) reserve(b *budget.Budget, bytes int) (*budget.Reservation, error) {
	if reservation := b.TryReserve(s.Conn, bytes); reservation != nil {
		return reservation, nil
	}
	if time.Since(s.periodStart) >= period {
		s.periodStart = time.Now()
	}
	ctx, cancel := context.WithDeadline(context.Background(), s.periodStart.Add(patience))
	defer cancel()
	reservation, err := b.Reserve(ctx, s.Conn, bytes)
	if err != nil {
		return nil, errNoMemory
	}
	return reservation, nil
}

var errTruncated = errors.New("a field is invalid, or ends beyond the message")

func malformed(err error) error {
	return status.Errorf(codes.Internal, "failed to unmarshal a message: %v", err)
}

// unexpected converts an error in the middle of a message.
func unexpected(err error) error {
	switch {
	case errors.Is(err, io.EOF):
		return status.Error(codes.Internal, io.ErrUnexpectedEOF.Error())
	case errors.Is(err, budget.ErrSlow):
		return ErrSlow
	}
	return err
}

// ErrSlow is [budget.ErrSlow] as a status.
var ErrSlow = status.Error(codes.Unavailable, budget.ErrSlow.Error())
