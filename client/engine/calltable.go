package engine

import "cmp"

// Call identifies a call until its Completion. It is never 0, and is not reused within 2^40 calls.
type Call uint64

// placeBits is the number of low bits that hold a Call's place. The high bits are a serial number.
const placeBits = 24

// Place returns a small index, so that the caller can keep its state for each call in a slice. It is
// less than the peak number of concurrent calls. No other call has the same place until the Flush
// after the one that returned this call's Completion.
func (c Call) Place() int { return int(c & (1<<placeBits - 1)) }

// compareAge orders calls from the oldest to the newest, also when their serial numbers wrap around.
func compareAge(a, b *call) int { return cmp.Compare(int64(a.id-b.id), 0) }

// callTable holds the pending calls.
type callTable struct {
	byPlace []*call // nil where no call is pending
	free    []int   // a stack of unused places
	serial  uint64  // of the last call
	size    int     // pending calls
}

// add registers a call, and sets its ID.
func (t *callTable) add(c *call) {
	place := len(t.byPlace)
	if n := len(t.free); n > 0 {
		place, t.free = t.free[n-1], t.free[:n-1]
	} else {
		t.byPlace = append(t.byPlace, nil)
	}
	t.serial++
	c.id = Call(t.serial<<placeBits) | Call(place)
	t.byPlace[place] = c
	t.size++
}

// get returns a pending call, or nil.
func (t *callTable) get(id Call) *call {
	if place := id.Place(); place < len(t.byPlace) {
		if c := t.byPlace[place]; c != nil && c.id == id {
			return c
		}
	}
	return nil
}

// remove ends a call. Its place stays taken.
func (t *callTable) remove(c *call) {
	if t.byPlace[c.id.Place()] != c {
		panic(broken("call %d ends twice", c.id))
	}
	t.byPlace[c.id.Place()] = nil
	t.size--
}

// release frees the place of a removed call.
func (t *callTable) release(id Call) { t.free = append(t.free, id.Place()) }
