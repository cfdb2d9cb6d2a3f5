package engine

import (
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// The server refuses a release under the name of another lock. The loss is then still to be declared,
// or the Close would skip the lock-delay.
func TestMisnamedUnlockKeepsTheLoss(t *testing.T) {
	for _, guarded := range []bool{false, true} {
		s := newScript(t, Config{})
		session := s.open()
		s.e.Lock(s.now, 0, session, &dlmv1.Acquire{Lock: "a", HoldLimitNanos: uint64(time.Second)})
		s.logged(session, s.requests()[0], &dlmv1.Answer{Token: 5, HoldDeadline: stampAt(time.Second)})
		endGuard := func(time.Duration) {}
		if guarded {
			endGuard = s.e.Guard(session, 5)
		}
		s.now += time.Second
		s.flush() // without a guard, this sends a release that is lost
		s.e.Unlock(s.now, 0, session, "b", 5)
		s.logged(session, s.requests()[0], &dlmv1.Answer{Reason: dlmv1.Reason_REASON_STALE_TOKEN})
		endGuard(s.now)
		s.e.CloseSession(s.now, 0, session)
		holds := s.requests()[0].GetClose().GetHolds()
		if len(holds) != 1 || holds[0].GetEnding().GetKind() != dlmv1.Ending_KIND_HOLD_LIMIT {
			t.Errorf("guarded %v: the Close lists %v, want the hold as lost to its limit", guarded, holds)
		}
	}
}
