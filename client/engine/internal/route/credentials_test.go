package route

import (
	"slices"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

func (*bench) Opening() bool                   { return false }
func (*bench) HasSessions() bool               { return false }
func (*bench) RenewedSince(time.Duration) bool { return false }

// holder is a client of one server, with a session.
type holder struct {
	Host
	r       *Router
	now     time.Duration
	renewed bool
}

func (*holder) Uint64() uint64                            { return 0 }
func (*holder) RenewalDeadline() time.Duration            { return Never }
func (*holder) Needed() bool                              { return true }
func (*holder) Calling() bool                             { return true }
func (*holder) Resumes() bool                             { return true }
func (*holder) HasSessions() bool                         { return true }
func (*holder) Linked(time.Duration, Place, *dlmv1.Hello) {}
func (*holder) Unlinked(Place, error)                     {}
func (h *holder) RenewedSince(time.Duration) bool         { return h.renewed }
func (h *holder) Deadline() time.Duration                 { return h.now + 10*sec }

// newHolder returns one that is linked with version 0.
func newHolder(t *testing.T) *holder {
	h := &holder{}
	h.r = New(Config{Servers: 1, AttemptTimeout: 2 * sec, BackoffMin: sec / 50, BackoffMax: 2 * sec}, h, h)
	h.answer(t, 0, unopposed)
	return h
}

// answer requires a dial with a version within 100 ms, and gives the server's verdict on it.
func (h *holder) answer(t *testing.T, version int, verdict Verdict) (rejectedAll bool) {
	t.Helper()
	h.now += sec / 10
	dials := h.r.Poll(h.now)
	h.r.Closes()
	if len(dials) != 1 || dials[0].Credentials != version {
		t.Fatalf("dials %+v, want version %d", dials, version)
	}
	if verdict != unopposed {
		return h.r.Refused(h.now, dials[0].Conn, verdict)
	}
	h.r.Receive(h.now, dials[0].Conn, &dlmv1.ServerFrame{Hello: &dlmv1.Hello{ClusterId: []byte{1}}})
	if h.r.Link() != dials[0].Conn {
		t.Fatalf("version %d is accepted, but not used", version)
	}
	return false
}

func (h *holder) replace(t *testing.T, version int, verdict Verdict) {
	t.Helper()
	h.r.CredentialsChanged(h.now)
	h.answer(t, version, verdict)
}

func TestWorkingVersionOutlastsManyOthers(t *testing.T) {
	h := newHolder(t)
	for version := 1; version < 40; version += 2 {
		h.replace(t, version, Unverified)
		h.replace(t, version+1, unopposed)
		h.r.Denied(h.now, Rejected)
		h.answer(t, 0, unopposed)
	}
	h.r.Disconnected(h.now, h.r.Link())
	h.answer(t, 0, unopposed)
	if kept := h.r.AcceptedCredentials(); len(kept) > maxAccepted {
		t.Errorf("keeps %v", kept)
	}
}

func TestOnlyAllVersionsTogetherAreRejected(t *testing.T) {
	for _, first := range []Verdict{Unverified, Rejected} {
		for _, second := range []Verdict{Unverified, Rejected} {
			h := newHolder(t)
			h.replace(t, 1, unopposed)
			h.r.Disconnected(h.now, h.r.Link())
			early, late := h.answer(t, 1, first), h.answer(t, 0, second)
			if early || late != (first == Rejected && second == Rejected) {
				t.Errorf("verdicts %v and %v: rejected after one: %t, after both: %t", first, second, early, late)
			}
		}
	}
}

func TestVersionsTakeTurnsUntilAllSessionsAreRenewed(t *testing.T) {
	h := newHolder(t)
	h.replace(t, 1, unopposed)
	h.replace(t, 2, unopposed)
	for _, version := range []int{1, 0, 2, 1, 0, 2} {
		h.r.Denied(h.now, Rejected)
		h.answer(t, version, unopposed)
	}
	h.replace(t, 3, Unverified)
	h.r.Denied(h.now, Rejected)
	h.answer(t, 3, unopposed)
	h.renewed = true
	h.r.Disconnected(h.now, h.r.Link())
	if kept := h.r.AcceptedCredentials(); !slices.Equal(kept, []int{3}) {
		t.Errorf("keeps %v", kept)
	}
}

func TestNewWorkWaitsOnlyForAVersionThatMayBeAccepted(t *testing.T) {
	h := newHolder(t)
	expect := func(began time.Duration, want bool) {
		t.Helper()
		if got := h.r.NeedsNewest(h.now, began); got != want {
			t.Fatalf("waits: %t", got)
		}
	}
	expect(0, false)
	h.replace(t, 1, Rejected)
	expect(0, false)
	h.replace(t, 2, Unverified)
	expect(0, true)
	h.answer(t, 2, unopposed)
	expect(0, true)
	expect(h.now+1, false)
}
