package engine

import (
	"cmp"
	"slices"
	"sort"
)

// awaitedList holds a session's unanswered requests, ordered by sequence number. Answers arrive
// roughly in that order. Removing a request leaves a gap, because closing it would move all later
// entries. Gaps are dropped when they reach the front, or when there are many.
type awaitedList struct {
	entries []awaitedEntry
	head    int // the index of the first entry in use, which is never a gap
	count   int // the number of requests

	listed []uint64 // the slice that the method sequences last returned
}

type awaitedEntry struct {
	sequence uint64
	request  *request // nil for a gap
}

func (a *awaitedList) list() []awaitedEntry { return a.entries[a.head:] }

// add appends a request, which must have the highest sequence number.
func (a *awaitedList) add(r *request) {
	if len(a.entries) == cap(a.entries) && a.head > len(a.entries)/2 {
		a.compact()
	}
	a.entries = append(a.entries, awaitedEntry{r.sequence, r})
	a.count++
}

// index returns the index in list of the request with a sequence number.
func (a *awaitedList) index(sequence uint64) (int, bool) {
	list := a.list()
	if len(list) == 0 || sequence < list[0].sequence {
		return 0, false
	}
	// Usually the numbers are consecutive.
	i := int(min(sequence-list[0].sequence, uint64(len(list)-1)))
	if list[i].sequence != sequence {
		var found bool
		i, found = slices.BinarySearchFunc(list, sequence, compareSequence)
		if !found {
			return 0, false
		}
	}
	return i, list[i].request != nil
}

func compareSequence(e awaitedEntry, sequence uint64) int { return cmp.Compare(e.sequence, sequence) }

func (a *awaitedList) find(sequence uint64) *request {
	if i, ok := a.index(sequence); ok {
		return a.list()[i].request
	}
	return nil
}

// fewGaps is the number of gaps that is not worth a compaction.
const fewGaps = 64

func (a *awaitedList) remove(sequence uint64) {
	i, ok := a.index(sequence)
	if !ok {
		return
	}
	a.list()[i].request = nil
	a.count--
	for a.head < len(a.entries) && a.entries[a.head].request == nil {
		a.head++
	}
	if gaps := len(a.list()) - a.count; gaps > fewGaps && gaps > a.count {
		a.compact()
	}
}

// compact closes the gaps.
func (a *awaitedList) compact() {
	kept := slices.DeleteFunc(a.list(), func(s awaitedEntry) bool { return s.request == nil })
	n := copy(a.entries, kept)
	clear(a.entries[n:])
	a.entries, a.head = a.entries[:n], 0
}

// all returns the requests in a new slice.
func (a *awaitedList) all() []*request {
	all := make([]*request, 0, a.count)
	for _, s := range a.list() {
		if s.request != nil {
			all = append(all, s.request)
		}
	}
	return all
}

// watermark tells the server which results the client still needs, for the request with the given
// sequence number. The server keeps all results from the watermark on, and the listed ones below it.
// Each gap (a number that is no longer awaited) above the watermark wastes a place in the session's
// window, and each listed number costs bytes. So this returns the lowest watermark that is above floor
// and leaves at most maxGaps gaps between itself and the request.
func (a *awaitedList) watermark(floor, sequence, maxGaps uint64) (watermark uint64, listed []uint64) {
	list := a.list()
	first, last := list[0].sequence, list[len(list)-1].sequence
	allGaps := last - first + 1 - uint64(a.count)
	if allGaps <= maxGaps && first > floor {
		return first, nil
	}
	a.compact()
	list = a.list()
	at, _ := a.index(sequence)
	from := sort.Search(at, func(i int) bool {
		gaps := sequence - list[i].sequence - uint64(at-i)
		return gaps <= maxGaps && list[i].sequence > floor
	})
	return list[from].sequence, a.sequences(list[:from])
}

// sequences returns the sequence numbers of some entries, in a slice that must not be modified. While
// acquires wait for a long time, every new request lists the same numbers, so the slice is reused.
func (a *awaitedList) sequences(entries []awaitedEntry) []uint64 {
	if len(entries) == 0 {
		return nil
	}
	if !slices.EqualFunc(entries, a.listed, func(e awaitedEntry, sequence uint64) bool { return e.sequence == sequence }) {
		a.listed = make([]uint64, len(entries))
		for i, entry := range entries {
			a.listed[i] = entry.sequence
		}
	}
	return a.listed
}
