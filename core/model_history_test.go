package core_test

import (
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
)

// What the model knows of the history and of slots. Its holds last nanoseconds, and its history never
// fills up; history_test.go covers long holds and a full history.

// record describes a hold that ends now, and adds it to the history if it belongs there.
func (m *model) record(h *mHold, end dlmv1.EndedHold_End) *dlmv1.EndedHold {
	e := &dlmv1.EndedHold{
		Number: uint64(len(m.history) + 1), Lock: h.ask.GetLock(), Mode: h.ask.GetMode(), Token: h.token,
		Session: h.session, Label: "someone", BeganUnixMillis: h.date, EndedUnixMillis: m.date,
		HeldNanos: m.now - h.granted, WaitedNanos: h.waited, Ended: m.now, End: end, ExitStatus: h.exit,
	}
	if m.version >= core.Version5 {
		e.Slots = h.ranges()
	}
	if m.version >= core.Version4 && !h.revoked && (end >= dlmv1.EndedHold_END_SESSION_EXPIRED || h.exit != nil) {
		m.history = append(m.history, e)
	}
	return e
}

func (m *model) recordRevocation(h *mHold, why string) {
	e := m.record(h, dlmv1.EndedHold_END_REVOKED)
	e.Why, e.ByLabel = why, "someone"
	if m.session(h.session).revoked {
		e.End = dlmv1.EndedHold_END_SESSION_REVOKED
	}
}

func (m *model) recordFreed(h *mHold) {
	for _, e := range m.history {
		if m.version >= core.Version12 && h.revoked && e.GetToken() == h.token && e.GetEnded() < m.now {
			e.FreedUnixMillis = m.date
		}
	}
}

func (m *model) reportExit(s *mSession, op *dlmv1.ReportExit) dlmv1.Reason {
	if m.version < core.Version4 {
		return dlmv1.Reason_REASON_UNSUPPORTED
	}
	if h := m.byToken(s, op.GetLock(), op.GetToken()); h != nil && !h.revoked {
		h.exit, h.keptOn = new(op.GetStatus()), false
		return dlmv1.Reason_REASON_OK
	}
	for _, e := range m.history {
		if e.GetSession() == s.id && e.GetLock() == op.GetLock() && e.GetToken() == op.GetToken() {
			e.ExitStatus = new(op.GetStatus())
			return dlmv1.Reason_REASON_OK
		}
	}
	return dlmv1.Reason_REASON_NOT_FOUND
}

func (r *run) checkHistory() {
	got := r.core.Read(&dlmv1.Read{Op: &dlmv1.Read_ListHistory{ListHistory: &dlmv1.ListHistory{Limit: 1000}}}).GetHistory()
	slices.Reverse(got)
	if !slices.EqualFunc(got, r.model.history, func(a, b *dlmv1.EndedHold) bool { return proto.Equal(a, b) }) {
		r.t.Fatalf("ListHistory:\n got %v\nwant %v", got, r.model.history)
	}
}

// freeSlots are the lowest numbers that no hold of the lock has, as many as the acquire weighs.
func (m *model) freeSlots(ask *dlmv1.Acquire) (free []uint64) {
	for n := uint64(0); uint64(len(free)) < weight(ask); n++ {
		has := func(h *mHold) bool { return h.ask.GetLock() == ask.GetLock() && slices.Contains(h.slots, n) }
		if !slices.ContainsFunc(m.holds, has) {
			free = append(free, n)
		}
	}
	return free
}

func (h *mHold) ranges() (ranges []*dlmv1.SlotRange) {
	for i, n := range h.slots {
		if i == 0 || h.slots[i-1] != n-1 {
			ranges = append(ranges, &dlmv1.SlotRange{First: n})
		}
		ranges[len(ranges)-1].Count++
	}
	return ranges
}

func slotsText(ranges []*dlmv1.SlotRange) (text string) {
	for _, r := range ranges {
		text += fmt.Sprintf(" slots=%d+%d", r.GetFirst(), r.GetCount())
	}
	return text
}
