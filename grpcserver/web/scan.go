package web

import "bytes"

// The libraries send a batch for every acquire and every release, and encoding/json would cost more
// than the lock table does. So a scanner reads the plain batches and polls that they usually send.
// It gives up on anything else, such as an escape, a null or a rare field, and leaves that body to
// encoding/json. It therefore reports no errors, and FuzzScan checks that the two agree.

// scannable is an object that a scanner can fill.
type scannable interface {
	// field returns a pointer to the field with this exact name, or nil.
	field(name []byte) any
}

func (in *batchIn) field(name []byte) any {
	switch string(name) {
	case "client":
		return &in.Client
	case "requests":
		return &in.Requests
	case "awaited":
		return &in.Awaited
	}
	return nil
}

func (in *requestIn) field(name []byte) any {
	switch string(name) {
	case "op":
		return &in.Op
	case "session":
		return &in.Session
	case "sequence":
		return &in.Sequence
	case "lock":
		return &in.Lock
	case "token":
		return &in.Token
	case "wait":
		in.Wait = new(span)
		return in.Wait
	case "mode":
		return &in.Mode
	case "permits":
		return &in.Permits
	case "pool":
		return &in.Pool
	case "selector":
		in.Selector = new(string)
		return in.Selector
	case "clean":
		return &in.Clean
	case "weight":
		return &in.Weight
	case "hold_limit":
		return &in.HoldLimit
	case "lock_delay":
		return &in.LockDelay
	case "at_least":
		return &in.AtLeast
	case "value":
		return &in.Value
	case "keep":
		return &in.Keep
	case "file":
		return &in.File
	case "base64":
		return &in.Base64
	}
	return nil
}

func (in *awaitedIn) field(name []byte) any {
	switch string(name) {
	case "session":
		return &in.Session
	case "sequences":
		return &in.Sequences
	}
	return nil
}

func (in *pollIn) field(name []byte) any {
	switch string(name) {
	case "client":
		return &in.Client
	case "mailbox":
		return &in.Mailbox
	case "after":
		return &in.After
	case "poll":
		return &in.Poll
	}
	return nil
}

// scanBody reads a body that is valid UTF-8. If it returns false, in may be partly filled.
func scanBody(b []byte, in scannable) bool {
	s := scanner{rest: b}
	if !s.object(in) {
		return false
	}
	s.skipSpace()
	return len(s.rest) == 0
}

// scanner consumes JSON. Its methods return false or nil to give up.
type scanner struct{ rest []byte }

func (s *scanner) value(to any) bool {
	switch to := to.(type) {
	case *string:
		quoted := s.quoted()
		if quoted == nil {
			return false
		}
		*to = string(quoted[1 : len(quoted)-1])
		return true
	case *bool: // the libraries leave out a field that is false
		s.skipSpace()
		s.rest, *to = bytes.CutPrefix(s.rest, []byte("true"))
		return *to
	case *number:
		return to.UnmarshalJSON(s.scalar()) == nil
	case *span:
		return to.UnmarshalJSON(s.scalar()) == nil
	case *mode:
		quoted := s.quoted()
		return quoted != nil && to.UnmarshalJSON(quoted) == nil
	case *[]requestIn:
		return scanArray(s, to)
	case *[]awaitedIn:
		return scanArray(s, to)
	case *[]number:
		return scanArray(s, to)
	case scannable:
		return s.object(to)
	}
	return false
}

func (s *scanner) object(in scannable) bool {
	if !s.take('{') {
		return false
	}
	for {
		name := s.quoted()
		if name == nil || !s.take(':') {
			return false
		}
		if !s.value(in.field(name[1 : len(name)-1])) {
			return false
		}
		if !s.take(',') {
			return s.take('}')
		}
	}
}

func scanArray[T any](s *scanner, to *[]T) bool {
	if *to != nil || !s.take('[') { // encoding/json merges the arrays of a repeated field
		return false
	}
	*to = []T{}
	if s.take(']') {
		return true
	}
	for {
		var zero T
		*to = append(*to, zero)
		if !s.value(&(*to)[len(*to)-1]) {
			return false
		}
		if !s.take(',') {
			return s.take(']')
		}
	}
}

// quoted returns a string without escapes, including its quotes.
func (s *scanner) quoted() []byte {
	s.skipSpace()
	if len(s.rest) == 0 || s.rest[0] != '"' {
		return nil
	}
	for i, c := range s.rest[1:] {
		if c == '"' {
			return s.next(i + 2)
		}
		if c < ' ' || c == '\\' {
			return nil
		}
	}
	return nil
}

// scalar returns a string as quoted does, or a number without a sign or an exponent.
func (s *scanner) scalar() []byte {
	if quoted := s.quoted(); quoted != nil {
		return quoted
	}
	n := leadingDigits(s.rest)
	if n == 0 || n > 1 && s.rest[0] == '0' {
		return nil
	}
	fraction, hasPoint := bytes.CutPrefix(s.rest[n:], []byte("."))
	if digits := leadingDigits(fraction); hasPoint && digits > 0 {
		n += 1 + digits
	}
	return s.next(n)
}

func leadingDigits(b []byte) (n int) {
	for n < len(b) && '0' <= b[n] && b[n] <= '9' {
		n++
	}
	return n
}

// take consumes c if it comes next.
func (s *scanner) take(c byte) bool {
	s.skipSpace()
	if len(s.rest) == 0 || s.rest[0] != c {
		return false
	}
	s.next(1)
	return true
}

func (s *scanner) next(n int) (b []byte) {
	b, s.rest = s.rest[:n], s.rest[n:]
	return b
}

func (s *scanner) skipSpace() {
	for len(s.rest) > 0 && (s.rest[0] == ' ' || s.rest[0] == '\n') {
		s.next(1)
	}
}
