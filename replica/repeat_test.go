package replica_test

import (
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/replica"
)

// missedGrant queues an acquire, grants it, and discards its result with a later request. That happens
// to an HTTP client whose mailbox has ended. It returns the acquire, which is that of connection 1.
func missedGrant(m *member, also ...string) (waited *dlmv1.Request, token uint64) {
	m.t.Helper()
	waiter, rival := m.open(1, 'a'), m.open(2, 'b')
	blocking := m.call(2, acquire(rival, 1, "x")).GetToken()
	waited = acquire(waiter, 1, "x")
	waited.GetAcquire().Also = also
	m.send(1, waited)
	m.call(2, release(rival, 2, "x", blocking))
	answers := m.answers(1)
	token = answers[len(answers)-1].GetToken()
	m.reason(dlmv1.Reason_REASON_OK, renewal(waiter, 2, "x", token))
	if stored, _ := m.node.Core().Lookup(waited); stored != nil {
		m.t.Fatalf("the result is still stored: %v", stored)
	}
	return waited, token
}

func TestMissedGrantIsRepeatedWithoutTheIssuersKey(t *testing.T) {
	for _, also := range [][]string{nil, {"y"}} {
		for _, key := range []core.KeyState{core.KeyMissing, core.KeyRefused, core.KeyForeign} {
			m := roomy(t)
			waited, token := missedGrant(m, also...)
			m.node.SetKey(1, key)
			if a := m.call(1, waited); a.GetToken() != token {
				t.Errorf("key state %d, also %q: got %v, want the token %d", key, also, a, token)
			}
			for _, sequence := range []uint64{1, 3} {
				a := m.call(1, acquire(waited.GetSession(), sequence, "z"))
				if a.GetReason() != dlmv1.Reason_REASON_OVERLOADED {
					t.Errorf("key state %d: another acquire with sequence %d got %v", key, sequence, a)
				}
			}
		}
	}
}

func TestMissedGrantIsRepeatedOnAFullDisk(t *testing.T) {
	m := roomy(t)
	waited, token := missedGrant(m)
	session, sequence := waited.GetSession(), uint64(2)
	fillTo := func(level replica.DiskLevel) {
		for m.node.Disk().Level < level {
			sequence++
			m.send(1, renewal(session, sequence, "x", token))
			m.advance(200 * time.Millisecond)
		}
		m.level(level)
	}
	wantGrant := func() {
		t.Helper()
		if a := m.call(1, waited); a.GetToken() != token {
			t.Errorf("the disk is %v: got %v, want the token %d", m.node.Disk().Level, a, token)
		}
	}

	m.disk.SetFree(0)
	fillTo(replica.DiskLow)
	wantGrant()
	m.reason(dlmv1.Reason_REASON_DISK_FULL, acquire(session, 1, "z"))

	fillTo(replica.DiskFull)
	if a := m.call(1, waited); a.GetReason() != dlmv1.Reason_REASON_OVERLOADED {
		t.Errorf("got %v, after which a client does not ask again", a)
	}

	m.disk.SetFree(-1)
	m.advance(3 * time.Second)
	wantGrant()
}
