package replica_test

import (
	"testing"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica"
)

// The read that completes a session renewal over HTTP is served when the client's quota is spent.
func TestQuotaSparesTheReadOfARenewal(t *testing.T) {
	m := newMember(t, replica.Config{})
	s := m.open(1, 1)
	m.node.Knows(1, "ci")
	rights := &dlmv1.SetRights{Rights: &dlmv1.Rights{Text: "ci quota requests=1\n"}}
	if a := m.call(1, &dlmv1.Request{Session: s, Instance: 1, Sequence: 1, Op: &dlmv1.Request_SetRights{SetRights: rights}}); a.GetReason() != 0 {
		t.Fatal(a)
	}
	var reads []*dlmv1.Read
	for i, expiring := range []bool{false, false, true} {
		reads = append(reads, &dlmv1.Read{Id: uint64(i), Op: &dlmv1.Read_ListHolds{ListHolds: &dlmv1.ListHolds{Session: s, Expiring: expiring}}})
	}
	m.node.Receive(m.now, 1, &dlmv1.ClientFrame{Reads: reads})
	m.settle()
	got := map[uint64]*dlmv1.ReadAnswer{}
	for _, f := range m.got[1] {
		for _, a := range f.GetReads() {
			got[a.GetId()] = a
		}
	}
	if got[1].GetReason() != dlmv1.Reason_REASON_OVERLOADED || !got[2].GetCurrent() {
		t.Errorf("beyond the quota an ordinary read got %v, and that of a renewal %v", got[1], got[2])
	}
	if s := m.node.Stats(); s.QuotaRefusals == 0 || s.QuotaRefusals != s.Answers[dlmv1.Reason_REASON_OVERLOADED] {
		t.Errorf("%d refusals are counted for quotas, of %d", s.QuotaRefusals, s.Answers[dlmv1.Reason_REASON_OVERLOADED])
	}
}
