package inventory

import (
	"bytes"
	"encoding/binary"
	"iter"
	"math/bits"
)

// Set is a set of slot numbers below MaxSlots. The zero value is empty.
type Set [(MaxSlots + 63) / 64]uint64

// Below returns the numbers below n.
func Below(n uint64) (s Set) {
	s.AddRange(0, int(min(n, MaxSlots)))
	return s
}

// Add adds a number.
func (s *Set) Add(n int) { s[n/64] |= 1 << (n % 64) }

// Remove removes a number.
func (s *Set) Remove(n int) { s[n/64] &^= 1 << (n % 64) }

// AddRange adds the numbers from first to end - 1.
func (s *Set) AddRange(first, end int) {
	for first < end {
		count := min(end-first, 64-first%64)
		s[first/64] |= (1<<count - 1) << (first % 64)
		first += count
	}
}

// Has reports whether n is in the set. n may be MaxSlots or more.
func (s Set) Has(n uint64) bool { return n < MaxSlots && s[n/64]&(1<<(n%64)) != 0 }

// Empty reports whether the set has no number.
func (s Set) Empty() bool { return s == Set{} }

// Len counts the numbers.
func (s Set) Len() (n uint64) {
	for _, word := range s {
		n += uint64(bits.OnesCount64(word))
	}
	return n
}

// And returns the intersection.
func (s Set) And(t Set) Set {
	for i := range s {
		s[i] &= t[i]
	}
	return s
}

// Or returns the union.
func (s Set) Or(t Set) Set {
	for i := range s {
		s[i] |= t[i]
	}
	return s
}

// Without returns the difference.
func (s Set) Without(t Set) Set {
	for i := range s {
		s[i] &^= t[i]
	}
	return s
}

// Overlaps reports whether the sets have a number in common.
func (s Set) Overlaps(t Set) bool { return !s.And(t).Empty() }

// All yields the numbers in ascending order.
func (s Set) All() iter.Seq[int] {
	return func(yield func(int) bool) {
		for i, word := range s {
			for ; word != 0; word &= word - 1 {
				if !yield(64*i + bits.TrailingZeros64(word)) {
					return
				}
			}
		}
	}
}

// Bitmap encodes the set: number n is bit n%8 of byte n/8. It omits trailing zero bytes.
func (s Set) Bitmap() []byte {
	b := make([]byte, 0, 8*len(s))
	for _, word := range s {
		b = binary.LittleEndian.AppendUint64(b, word)
	}
	return bytes.TrimRight(b, "\x00")
}

// FromBitmap undoes Bitmap.
func FromBitmap(b []byte) (s Set) {
	for i, x := range b[:min(len(b), MaxSlots/8)] {
		s[i/8] |= uint64(x) << (8 * (i % 8))
	}
	return s
}
