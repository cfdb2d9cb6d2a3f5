package core

import (
	"encoding/binary"
	"fmt"
	"math"

	dlmv1 "dlm/api/dlm/v1"
)

// This file writes and reads the field types of the snapshot format: numbers, flags and texts.

// encoder appends snapshot records to b. It also adds up their digests, which gives the Hash.
type encoder struct {
	format     byte
	b          []byte
	sum        uint64
	lockDigest digest // identifies the lock whose holds and waiters are being encoded

	// A session is hashed in pieces, to leave out the texts of its rejections.
	sessionDigest digest // of the current session's bytes before hashedTo
	hashedTo      int
}

func (e *encoder) number(x uint64) { e.b = binary.AppendUvarint(e.b, x) }

func (e *encoder) numbers(xs ...uint64) {
	for _, x := range xs {
		e.number(x)
	}
}

func (e *encoder) count(n int) { e.number(uint64(n)) }

func (e *encoder) flag(x bool) {
	if x {
		e.number(1)
	} else {
		e.number(0)
	}
}

func (e *encoder) text(s string) {
	e.count(len(s))
	e.b = append(e.b, s...)
}

func (e *encoder) bytes(s []byte) {
	e.count(len(s))
	e.b = append(e.b, s...)
}

// decoder reads what an encoder wrote. After the first error it returns only zero values, so callers
// may read a whole record before they check err.
type decoder struct {
	b      []byte // the unread input
	size   int    // the length of the whole input, for the offset in errors
	format byte
	err    error
}

func (d *decoder) fail(format string, args ...any) {
	if d.err == nil {
		d.err = fmt.Errorf("%w: near byte %d: %s", ErrSnapshot, d.size-len(d.b), fmt.Sprintf(format, args...))
	}
	d.b = nil
}

func (d *decoder) number() uint64 {
	x, n := binary.Uvarint(d.b)
	padded := n > 1 && d.b[n-1] == 0
	if n <= 0 || padded {
		d.fail("invalid varint")
		return 0
	}
	d.b = d.b[n:]
	return x
}

// numberSince reads a number that was added in the given format. It is 0 in older snapshots.
func (d *decoder) numberSince(format byte) uint64 {
	if d.format < format {
		return 0
	}
	return d.number()
}

// upTo reads a number that must not exceed limit.
func (d *decoder) upTo(limit uint64) uint64 {
	x := d.number()
	if x > limit {
		d.fail("got %d, but the maximum is %d", x, limit)
		return 0
	}
	return x
}

// count reads the length of a list. Each item takes at least one byte of the remaining input.
func (d *decoder) count() int { return int(d.upTo(uint64(len(d.b)))) }

// raw returns the next n bytes without copying them.
func (d *decoder) raw(n int) []byte {
	if n > len(d.b) {
		d.fail("%d bytes are missing", n-len(d.b))
		return nil
	}
	x := d.b[:n]
	d.b = d.b[n:]
	return x
}

func (d *decoder) text() string { return string(d.raw(d.count())) }

// textSince reads a text that was added in the given format. It is empty in older snapshots.
func (d *decoder) textSince(format byte) string {
	if d.format < format {
		return ""
	}
	return d.text()
}

func (d *decoder) bytes() []byte        { return append([]byte(nil), d.raw(d.count())...) }
func (d *decoder) flag() bool           { return d.upTo(1) == 1 }
func (d *decoder) key() key             { return toKey(d.raw(16)) }
func (d *decoder) checksum() uint32     { return uint32(d.upTo(math.MaxUint32)) }
func (d *decoder) status() uint32       { return uint32(d.upTo(math.MaxUint32)) }
func (d *decoder) reason() dlmv1.Reason { return dlmv1.Reason(d.upTo(1 << 30)) }
func (d *decoder) mode() dlmv1.Mode     { return dlmv1.Mode(d.upTo(1)) }
