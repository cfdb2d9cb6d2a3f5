package filequeue

import (
	"cmp"
	"slices"

	"dlm/core"
	"dlm/replica/internal/capacity"
	"dlm/wal"
)

// writeQueue holds the applied appends that are not in their files yet. It groups them by file, so
// that many small appends become one write. They are also in the log, so a server that stops can
// leave them to its next start.
type writeQueue struct {
	files map[uint64]*fileWrites // by file ID
	queue []*fileWrites          // ordered by their first append; may include taken ones
	last  uint64                 // the serial number of the newest append
	n     int                    // the number of queued appends
}

// fileWrites is a series of contiguous appends to one file.
type fileWrites struct {
	id      uint64
	first   uint64            // the serial number of the first append
	ops     []core.FileAppend // Run removes those that it has written
	taken   bool              // it has left the queue
	written int               // the bytes that Run has written
	created int               // how many of the written appends may have created the file
}

func (q *writeQueue) init() { q.files = map[uint64]*fileWrites{} }

func (q *writeQueue) add(op core.FileAppend) {
	q.last++
	w := q.files[op.ID]
	if w == nil {
		w = &fileWrites{id: op.ID, first: q.last}
		q.files[op.ID] = w
		q.queue = append(q.queue, w)
	}
	if len(w.ops) > 0 {
		previous := &w.ops[len(w.ops)-1]
		if end := previous.Offset + uint64(len(previous.Data)); op.Offset != end {
			panic(broken("file %d: an append at offset %d follows one that ends at %d", op.ID, op.Offset, end))
		}
	}
	w.ops = append(w.ops, op)
	q.n++
}

// take removes and returns the queued appends to a file; nil if there are none.
func (q *writeQueue) take(id uint64) *fileWrites {
	w := q.files[id]
	if w != nil {
		w.taken = true
		delete(q.files, id)
		q.n -= len(w.ops)
	}
	return w
}

// oldest returns the appends to the file that has waited longest; nil if the queue is empty.
func (q *writeQueue) oldest() *fileWrites {
	for len(q.queue) > 0 && q.queue[0].taken {
		q.queue[0] = nil
		q.queue = q.queue[1:]
	}
	if len(q.queue) == 0 {
		return nil
	}
	return q.queue[0]
}

// requeue returns appends to their place in the queue, merged with later ones to the same file.
func (q *writeQueue) requeue(undone *fileWrites) {
	w := &fileWrites{id: undone.id, first: undone.first, ops: undone.ops}
	if later := q.take(w.id); later != nil {
		w.ops = append(w.ops, later.ops...)
	}
	q.files[w.id] = w
	q.n += len(w.ops)
	byFirst := func(w *fileWrites, first uint64) int { return cmp.Compare(w.first, first) }
	at, _ := slices.BinarySearchFunc(q.queue, w.first, byFirst)
	q.queue = slices.Insert(q.queue, at, w)
}

// coalesceBytes is the size up to which consecutive appends are combined into one write.
const coalesceBytes = 256 << 10

// Run writes the appends to their file.
func (w *fileWrites) Run(s *wal.Store) error {
	for len(w.ops) > 0 {
		n, data := 1, w.ops[0].Data
		for ; n < len(w.ops) && len(data)+len(w.ops[n].Data) <= coalesceBytes; n++ {
			if n == 1 {
				data = slices.Clone(data) // a log entry may share this memory
			}
			data = append(data, w.ops[n].Data...)
		}
		if err := s.WriteFile(w.id, w.ops[0].Offset, data); err != nil {
			return err
		}
		w.written += len(data)
		for _, op := range w.ops[:n] {
			w.created += capacity.Creates(op)
		}
		w.ops = w.ops[n:]
	}
	return nil
}
