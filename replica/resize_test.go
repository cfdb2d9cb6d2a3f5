package replica_test

import (
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica"
)

// A server that is alone compacts its log without taking a snapshot. Others can still join it, both
// the first time and after the cluster has shrunk to one server again.
func TestJoinAfterWorkingAlone(t *testing.T) {
	g := newGroup(t, 1, replica.Config{Self: &dlmv1.Member{Id: 1, Address: "one"}})
	s, seq := g.open(1, 1, 1), uint64(0)
	for _, addresses := range [][2]string{{"two", "three"}, {"four", "five"}} {
		for range 100 {
			seq++
			g.call(1, 1, release(s, seq, "l", 1))
		}
		a, b := g.join(addresses[0]), g.join(addresses[1])
		g.wantVoters(1, a, b)
		g.advance(2 * time.Second)
		for _, id := range []uint64{a, b} {
			g.remove(id)
			g.down[id] = true
		}
	}
}

// A read is waiting for a heartbeat response when both followers are removed. No response will come,
// and the remaining server answers it alone.
func TestReadWhileShrinkingToOne(t *testing.T) {
	g := three(t)
	leader := g.leader()
	m := g.member(leader)
	g.alter = func(_ uint64, data []byte) []byte {
		if raftMessage(data).GetType() == raftpb.MessageType_MsgHeartbeatResp {
			return nil
		}
		return data
	}
	m.node.Connect(g.now, 9)
	m.node.Receive(g.now, 9, &dlmv1.ClientFrame{Reads: []*dlmv1.Read{{Id: 1, Op: &dlmv1.Read_GetStatus{GetStatus: &dlmv1.GetStatus{}}}}})
	g.settle()
	if !m.node.ReadsWait() {
		t.Fatal("the read does not wait for a quorum")
	}
	g.leaves(leader, leader%3+1)
	g.leaves(leader, (leader+1)%3+1)
	g.advance(time.Second)
	var answers []*dlmv1.ReadAnswer
	for _, f := range m.got[9] {
		answers = append(answers, f.GetReads()...)
	}
	if len(answers) != 1 || answers[0].GetStatus() == nil {
		t.Errorf("with members %v the read got the answers %v, want one status", m.node.Members(), answers)
	}
}
