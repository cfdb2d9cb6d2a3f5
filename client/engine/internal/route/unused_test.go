package route

import "testing"

// mark requires a dial with a version, and refuses it as expired and unused.
func (h *holder) mark(t *testing.T, version int, wantAll bool) {
	t.Helper()
	h.now += sec / 10
	dials := h.r.Poll(h.now)
	if len(dials) != 1 || dials[0].Credentials != version {
		t.Fatalf("dials %+v, want version %d", dials, version)
	}
	if all := h.r.Unused(dials[0].Conn); all != wantAll {
		t.Fatalf("after version %d, all are unused: %v", version, all)
	}
	h.r.Refused(h.now, dials[0].Conn, Rejected)
}

func TestEveryAcceptedVersionNeedsTheMark(t *testing.T) {
	h := newHolder(t)
	h.replace(t, 1, unopposed)
	h.r.Disconnected(h.now, h.r.Link())
	h.mark(t, 1, false)
	h.answer(t, 0, unopposed)
	h.r.Disconnected(h.now, h.r.Link())
	h.mark(t, 0, false) // the other mark is older than the link
	h.mark(t, 1, true)
}
