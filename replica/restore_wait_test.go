package replica_test

import (
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/replica"
	"dlm/wal"
)

// newRestoredMember starts the sole voter of a cluster that waits for the leases of its predecessor.
func newRestoredMember(t *testing.T, wait time.Duration) *member {
	t.Helper()
	old, err := core.New(core.Config{ClusterID: [16]byte{2}})
	if err != nil {
		t.Fatal(err)
	}
	const oddStamp = 61_234_567_891 // the wait neither begins nor ends at a round cluster time
	old.Replay(2, &dlmv1.Batch{Version: core.NewestVersion, Stamp: oddStamp})
	c, err := core.Reborn(old.Backup(), core.Rebirth{ClusterID: [16]byte{1}, QuietFor: wait})
	if err != nil {
		t.Fatal(err)
	}
	snap := wal.Snapshot{Index: c.Index(), Term: 9, Voters: []uint64{7}, Data: c.Snapshot()}
	return newMemberFrom(t, replica.Config{MemberID: 7}, snap)
}

// openAt sends an open when the member's clock reads exactly at.
func (m *member) openAt(at time.Duration, key []byte) dlmv1.Reason {
	m.t.Helper()
	m.advance(at - m.now)
	conn := uint64(len(m.got) + 1)
	m.node.Connect(m.now, conn)
	open := &dlmv1.Request{Op: &dlmv1.Request_Open{Open: &dlmv1.Open{Key: key}}}
	m.node.Receive(m.now, conn, &dlmv1.ClientFrame{Requests: []*dlmv1.Request{open}})
	m.settle()
	answers := m.answers(conn)
	if len(answers) != 1 {
		m.t.Fatalf("the open gets the answers %v", answers)
	}
	return answers[0].GetReason()
}

// A session that opens a nanosecond early could get a lock that the old cluster's client still holds.
func TestWaitAfterRestoreEndsExactly(t *testing.T) {
	for _, wait := range []time.Duration{time.Microsecond, 1400 * time.Millisecond, 1600 * time.Millisecond, time.Hour + 1} {
		m := newRestoredMember(t, wait)
		for _, at := range []time.Duration{0, wait / 2, wait - 1} {
			if got := m.openAt(at, make16(1)); got != dlmv1.Reason_REASON_OVERLOADED {
				t.Fatalf("%v into a wait of %v, an open gets %v", at, wait, got)
			}
		}
		if got := m.openAt(wait, make16(1)); got != dlmv1.Reason_REASON_OK {
			t.Errorf("at the end of a wait of %v, an open gets %v", wait, got)
		}
	}
}

// The operator's open logs the cluster time, from which the wait resumes. The downtime does not count.
func TestWaitAfterRestoreResumesAfterARestart(t *testing.T) {
	const wait, uptime, downtime = 30 * time.Second, 12300 * time.Millisecond, time.Hour
	m := newRestoredMember(t, wait)
	if got := m.openAt(uptime, []byte(dlmv1.OperatorKey+"12345678")); got != dlmv1.Reason_REASON_OK {
		t.Fatalf("an operator's open gets %v", got)
	}
	m.now += downtime
	m.restart(true)
	if got := m.openAt(downtime+wait-1, make16(1)); got != dlmv1.Reason_REASON_OVERLOADED {
		t.Fatalf("just before the end of the wait, an open gets %v", got)
	}
	if got := m.openAt(downtime+wait, make16(1)); got != dlmv1.Reason_REASON_OK {
		t.Errorf("at the end of the wait, an open gets %v", got)
	}
}
