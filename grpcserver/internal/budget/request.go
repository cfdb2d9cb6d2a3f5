package budget

import (
	"errors"
	"io"
	"time"
)

// answerTime is how long a decoded request keeps its reservation before the reservation becomes overdue
// and may be evicted. The request may wait in a lock's queue for days. After an eviction, the node's own
// limit on pending requests bounds its memory.
const answerTime = 2 * time.Second

// firstPiece is the least that is reserved for a message that arrives in pieces.
const firstPiece = 2 * Small

// ErrSlow means that a request was evicted before it had arrived.
var ErrSlow = errors.New("timed out receiving a large message: the network is too slow, or the client stopped sending")

// Request holds the reservations for a request's bytes and for its lists. Either may be nil. Its
// owner calls Release, also after an error.
type Request struct{ Bytes, Lists *Reservation }

// Source is where a large request comes from.
type Source struct {
	io.Reader
	Conn Conn
	// Interrupt makes Read fail.
	Interrupt func()
}

// Receive reads a request of at most length bytes. It returns what has arrived, and the error that
// ended it early, such as io.EOF.
//
// The reservation grows as the bytes arrive, so a slow or stalled request reserves at most twice what it
// has sent. It never waits to grow, because two requests could wait for each other. If it cannot grow to
// some size, Receive calls overflow, which reserves at least that size in another budget or fails.
func (q *Request) Receive(s *Set, from Source, length int, overflow func(size int) (*Reservation, error)) (b []byte, err error) {
	for len(b) < length && err == nil {
		size := nextSize(len(b), length)
		if !q.grow(s, from, size) {
			if err := q.moveTo(overflow, size); err != nil {
				return b, err
			}
			q.Bytes.Watch(from.Interrupt)
		}
		b, err = extend(b, from, size)
	}
	return b, q.arrived(err)
}

// ReceiveAtOnce reads a request of exactly length bytes into one buffer, if memory is plentiful.
// Otherwise it does nothing, and returns nil.
func (q *Request) ReceiveAtOnce(s *Set, from Source, length int) ([]byte, error) {
	q.Bytes = s.arriving.reserveSpare(from.Conn, length)
	if q.Bytes == nil {
		return nil, nil
	}
	q.Bytes.Watch(from.Interrupt)
	b, err := extend(nil, from, length)
	return b, q.arrived(err)
}

// ReceiveExactly reads a request of exactly length bytes: at once if memory is plentiful, and otherwise
// in growing pieces. If the reservation cannot grow, it calls reserve, which may wait for a reservation
// of the whole length.
func (q *Request) ReceiveExactly(s *Set, from Source, length int, reserve func() (*Reservation, error)) ([]byte, error) {
	if b, err := q.ReceiveAtOnce(s, from, length); b != nil {
		return b, err
	}
	return q.Receive(s, from, length, func(int) (*Reservation, error) { return reserve() })
}

// nextSize returns a buffer size above have. The sizes double, and end at exactly length.
func nextSize(have, length int) int {
	size := length
	for size/2 > have && size/2 >= firstPiece {
		size /= 2
	}
	return size
}

// grow reports whether the request has a reservation of size bytes, or gets one without waiting.
func (q *Request) grow(s *Set, from Source, size int) bool {
	switch {
	case q.Bytes == nil:
		q.Bytes = s.arriving.TryReserve(from.Conn, size)
		q.Bytes.Watch(from.Interrupt)
		return q.Bytes != nil
	case q.Bytes.budget == s.arriving:
		return q.Bytes.growTo(size)
	}
	return q.Bytes.bytes >= min(size, q.Bytes.budget.size)
}

// moveTo replaces the reservation with one from overflow. Waiting for that is not the client's fault, so
// the old reservation cannot become overdue meanwhile.
func (q *Request) moveTo(overflow func(size int) (*Reservation, error), size int) error {
	if q.Bytes != nil && !q.Bytes.setLimit(nil) {
		return ErrSlow
	}
	larger, err := overflow(size)
	if err != nil {
		return err
	}
	q.Bytes.Release()
	q.Bytes = larger
	return nil
}

// arrived removes the time limit, so that a busy server may take any time to decode the request.
func (q *Request) arrived(err error) error {
	if !q.Bytes.setLimit(nil) {
		return ErrSlow
	}
	return err
}

// extend reads from r until b has size bytes, or r fails.
func extend(b []byte, r io.Reader, size int) ([]byte, error) {
	grown := make([]byte, size)
	n := copy(grown, b)
	for n < size {
		more, err := r.Read(grown[n:])
		n += more
		if err != nil {
			return grown[:n], err
		}
	}
	return grown, nil
}

// Decoded records that the request now waits only for its answer. Its reservations become overdue after
// answerTime.
func (q *Request) Decoded() {
	q.Bytes.expireAfter(answerTime)
	q.Lists.expireAfter(answerTime)
}

// Release releases the reservations.
func (q *Request) Release() {
	q.Bytes.Release()
	q.Lists.Release()
}
