package linear

import (
	"bytes"
	"slices"

	"dlm/sim/history"
)

// dropUnobserved removes the unanswered calls that had no observable effect. Such a call can be
// ordered after all others, so the history is linearizable without it if and only if it is with it.
// The decision uses only the clients' observations and the final content of the disk.
//
// Locks and files that only a removed call connects stay in one partition, because tokens must
// increase across all locks of a partition.
func (m spec) dropUnobserved(part []history.Op) []history.Op {
	if !slices.ContainsFunc(part, func(op history.Op) bool { return unanswered(&op) }) {
		return part
	}
	ends, granted := m.latestEnds(part), map[uint64]bool{}
	for _, op := range part {
		granted[op.Token] = granted[op.Token] || op.Kind == history.Grant
	}
	ops := slices.DeleteFunc(slices.Clone(part), func(op history.Op) bool {
		h := m.holds[op.Token]
		canWrite := granted[op.Token] && !h.Shared && h.Lock == op.Lock
		return unanswered(&op) && (!canWrite || endedBy(ends, op.Token) < op.Call)
	})
	// Drop deletes first: with fewer deletes, more appends are known to survive to the end.
	for _, kind := range []history.Kind{history.Delete, history.Append} {
		files := map[string][]*history.Op{}
		for i, op := range ops {
			if op.File != "" {
				files[op.File] = append(files[op.File], &ops[i])
			}
		}
		ops = slices.DeleteFunc(slices.Clone(ops), func(op history.Op) bool {
			return op.Kind == kind && unanswered(&op) && !observable(&op, files[op.File])
		})
	}
	return ops
}

// unanswered reports whether op is a write without an answer. It may have taken effect at any time
// since its call, or never.
func unanswered(op *history.Op) bool {
	return op.Return == history.Never && (op.Kind == history.Append || op.Kind == history.Delete)
}

// latestEnds returns, for each token, the time by which its hold must have ended: the earliest return
// of its release or of a later conflicting grant.
func (m spec) latestEnds(ops []history.Op) map[uint64]int64 {
	ends := map[uint64]int64{}
	for _, op := range ops {
		switch op.Kind {
		case history.Release:
			ends[op.Token] = min(endedBy(ends, op.Token), op.Return)
		case history.Grant:
			for _, other := range ops {
				if other.Kind == history.Grant && other.Token < op.Token && m.conflicts(other.Token, &op) {
					ends[other.Token] = min(endedBy(ends, other.Token), op.Return)
				}
			}
		}
	}
	return ends
}

func endedBy(ends map[uint64]int64, token uint64) int64 {
	if at, ok := ends[token]; ok {
		return at
	}
	return history.Never
}

// observable reports whether any operation on the file could observe the unanswered call c.
func observable(c *history.Op, file []*history.Op) bool {
	var last *history.Op // the latest read of the whole file
	deleted, until := int64(-1), int64(-1)
	observed := false
	for _, op := range file {
		if op.Kind == history.Delete && op != c {
			deleted = max(deleted, op.Return)
		}
		if unanswered(op) {
			continue
		}
		until = max(until, op.Return)
		readsAll := op.Kind == history.ReadFile && op.Offset == 0 && uint64(len(op.Data)) == op.Length
		if readsAll && (last == nil || op.Call > last.Call) {
			last = op
		}
		observed = observed || op.Return >= c.Call && mayObserve(c, op)
	}
	// An append that no delete can follow must show in the file's final content.
	if c.Kind == history.Append && deleted < c.Call && last != nil && last.Call >= until {
		observed = observed && mayObserve(c, last)
	}
	return observed
}

// mayObserve reports whether op could follow the unanswered call c and depend on its effect.
func mayObserve(c, op *history.Op) bool {
	switch {
	case c.Kind == history.Delete:
		return op.Kind != history.Delete
	case op.Kind == history.Delete:
		return true
	case op.Kind == history.Append:
		return uint64(len(c.Data)) <= op.Offset
	case op.Kind == history.ReadFile:
		somewhere, _ := mayContain(op, c.Data)
		return somewhere
	}
	return false
}

// mayContain reports whether the file that a read saw may contain data: anywhere in the file, and
// visibly, which means overlapping the bytes that were read.
func mayContain(read *history.Op, data []byte) (anywhere, visibly bool) {
	n, from := uint64(len(data)), read.Offset
	to := from + uint64(len(read.Data))
	if n > read.Length {
		return false, false
	}
	matchesAt := func(o uint64) bool { // data at offset o must overlap the bytes that were read
		a, b := max(o, from), min(o+n, to)
		return bytes.Equal(data[a-o:b-o], read.Data[a-from:b-from])
	}
	inside := bytes.Contains(read.Data, data) && n > 0
	for o := from - min(from, n-min(n, 1)); o < from && !inside; o++ {
		inside = o+n <= read.Length && o+n > from && from < to && matchesAt(o)
	}
	for o := max(from, to-min(to, n-min(n, 1))); o < to && !inside; o++ {
		inside = o+n <= read.Length && matchesAt(o)
	}
	fitsBefore, fitsAfter := from >= n, read.Length-min(read.Length, to) >= n
	fitsUnread := n == 0 || fitsBefore || fitsAfter || from == to
	return inside || fitsUnread, inside
}
