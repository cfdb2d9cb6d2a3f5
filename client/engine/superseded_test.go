package engine

import (
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// A server with a slow disk keeps the first keep-alive until it is logged, and refuses the next ones.
func TestRefusedKeepAlivesDoNotDisplaceAPendingOne(t *testing.T) {
	s := newScript(t, Config{BackoffMin: time.Millisecond, BackoffMax: 100 * time.Millisecond})
	id := s.open()
	before, _ := s.e.SessionEnd(id)
	var pending *dlmv1.Request
	for refused := 0; refused <= 2*maxSuperseded; {
		at, _ := s.e.NextTimer()
		s.now = max(s.now+1, at)
		if s.now >= before {
			t.Fatalf("the lease has ended after only %d refusals", refused)
		}
		for _, r := range s.requests() {
			if pending == nil {
				pending = r
				continue
			}
			refused++
			s.answer(&dlmv1.Answer{Session: id, Sequence: r.GetSequence(), Reason: dlmv1.Reason_REASON_OVERLOADED})
		}
	}
	logged := s.now - time.Hour
	s.answer(&dlmv1.Answer{
		Session: id, Sequence: pending.GetSequence(), Index: 9,
		Stamp: stampAt(logged), SessionDeadline: stampAt(logged + 10*time.Second),
	})
	if after, _ := s.e.SessionEnd(id); after < before+2*time.Second {
		t.Errorf("the answer has extended the lease by only %v", after-before)
	}
}

// Another copy of a refused keep-alive may have been accepted.
func TestNewestKeepAlivesAreRememberedEvenIfRefused(t *testing.T) {
	s := newScript(t, Config{})
	session := s.e.sessions[s.open()]
	for sequence := range uint64(3 * maxSuperseded) {
		session.remember(supersededKeepAlive{sequence: sequence})
	}
	for sequence := range uint64(maxSuperseded) {
		session.remember(supersededKeepAlive{sequence: 100 + sequence, refused: true})
	}
	if n := len(session.superseded); n != 2*maxSuperseded || session.superseded[maxSuperseded].sequence != 100 {
		t.Errorf("it remembers %v", session.superseded)
	}
}
