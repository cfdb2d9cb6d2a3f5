package fleethealth

import (
	"cmp"
	"slices"

	dlmv1 "dlm/api/dlm/v1"
)

// lister fills the lists of a fleet's description.
type lister struct {
	out   *dlmv1.Fleet
	bytes int // that are left
}

// itemOverhead is the most that a message's tag and length take.
const itemOverhead = 6

func (l *lister) fits(size int) bool {
	l.bytes -= size + itemOverhead
	l.out.Truncated = l.bytes < 0
	return !l.out.Truncated
}

// AddLists adds the workers and partitions to the result of Counts, up to maxBytes.
func (j *Judgement) AddLists(out *dlmv1.Fleet, maxBytes int) {
	l := lister{out, maxBytes}
	l.addFreeSlots(j.facts)
	var calm []*worker
	for _, w := range withMergedCopies(j.workers) {
		if w.needsAttention() {
			l.addWorker(w)
		} else {
			calm = append(calm, w)
		}
	}
	for _, w := range calm {
		l.addWorker(w)
	}
}

func (w *worker) needsAttention() bool {
	unhealthy := func(h *Hold) bool { return w.stateOf(h) != dlmv1.Fleet_PARTITION_STATE_HEALTHY }
	return w.state.Sick() || slices.ContainsFunc(w.holds, unhealthy)
}

// withMergedCopies keeps the dead copies of a crash loop from filling a screen. The silent ones get one
// entry, and so do the newer ones, which still seem to stand by.
func withMergedCopies(workers []*worker) (merged []*worker) {
	type kind struct {
		origin
		state dlmv1.Fleet_WorkerState
	}
	hasSilent := map[origin]bool{}
	for _, w := range workers {
		if w.state == dlmv1.Fleet_WORKER_STATE_SILENT {
			hasSilent[originOf(w.Label, w.Who)] = true
		}
	}
	entries := map[kind]*worker{}
	for _, w := range workers {
		k := kind{originOf(w.Label, w.Who), w.state}
		mayBeDead := w.state == dlmv1.Fleet_WORKER_STATE_SILENT || w.state == dlmv1.Fleet_WORKER_STATE_STANDING_BY
		if !mayBeDead || !hasSilent[k.origin] {
			merged = append(merged, w)
			continue
		}
		entry := entries[k]
		if entry == nil {
			entries[k] = &worker{Party: w.Party, state: w.state, holds: slices.Clone(w.holds)}
			merged = append(merged, entries[k])
			continue
		}
		if w.Since > entry.Since {
			entry.Party = w.Party
		}
		entry.copies = max(entry.copies, 1) + 1
		entry.holds = append(entry.holds, w.holds...)
	}
	return merged
}

func (l *lister) addWorker(w *worker) {
	entry := &dlmv1.Fleet_Worker{
		Session: w.Session, Label: w.Label, Who: w.Who, State: w.state, Joined: w.Since, Copies: w.copies,
	}
	if w.copies > 0 {
		entry.Label = withoutPID(w.Label)
	}
	if !l.fits(entry.SizeVT()) {
		return
	}
	l.out.Workers = append(l.out.Workers, entry)
	byNumber := func(a, b *Hold) int { return cmp.Compare(a.Slot.Number, b.Slot.Number) }
	for _, h := range slices.SortedFunc(slices.Values(w.holds), byNumber) {
		p := &dlmv1.Fleet_Partition{
			Number: h.Slot.Number, Name: h.Slot.Name, Draining: h.Slot.OutOfService,
			Token: h.Token, Granted: h.Since, State: w.stateOf(h),
		}
		if !l.fits(p.SizeVT()) {
			return
		}
		entry.Partitions = append(entry.Partitions, p)
	}
}

func (l *lister) addFreeSlots(f *Facts) {
	var held []uint64
	for _, h := range f.Holds {
		held = append(held, h.Slot.Number)
	}
	slices.Sort(held)
	if !f.Pool {
		first := uint64(0)
		for _, end := range append(held, f.N) {
			l.addRange(&l.out.UnownedSlots, Slot{Number: first}, end-first)
			first = end + 1
		}
	}
	for _, slot := range f.Slots {
		_, isHeld := slices.BinarySearch(held, slot.Number)
		switch {
		case isHeld:
		case slot.OutOfService:
			l.addRange(&l.out.PausedSlots, slot, 1)
		default:
			l.addRange(&l.out.UnownedSlots, slot, 1)
		}
	}
}

// addRange extends the last range if it can.
func (l *lister) addRange(list *[]*dlmv1.SlotRange, first Slot, count uint64) {
	r := &dlmv1.SlotRange{First: first.Number, Count: count}
	if first.Name != "" {
		r.Named = &dlmv1.NamedSlot{Name: first.Name}
	}
	if n := len(*list); n > 0 && r.Named == nil {
		if last := (*list)[n-1]; last.First+last.Count == r.First {
			last.Count += count
			return
		}
	}
	if count > 0 && l.fits(r.SizeVT()) {
		*list = append(*list, r)
	}
}
