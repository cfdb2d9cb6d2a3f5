package replica_test

import (
	"slices"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica"
	"dlm/wal"
)

// A replacement is ready only once it votes, however long the others take to commit that.
func TestReadyMeansPromoted(t *testing.T) {
	g := three(t)
	g.crash(3)
	g.advance(time.Second)
	g.join("three")
	// Once the leader has added the learner, member 2 gets no further membership change.
	g.alter = func(to uint64, data []byte) []byte {
		var p dlmv1.PeerMessage
		var m raftpb.Message
		if to == 2 && slices.Contains(g.member(1).node.Members().GetLearners(), 4) && p.UnmarshalVT(data) == nil && proto.Unmarshal(p.GetRaft(), &m) == nil &&
			slices.ContainsFunc(m.GetEntries(), func(e *raftpb.Entry) bool { return e.GetType() == raftpb.EntryType_EntryConfChangeV2 }) {
			return nil
		}
		return data
	}
	g.advance(5 * time.Second)
	if !g.member(4).node.CaughtUp() || g.member(4).node.Ready() {
		t.Fatalf("before its promotion: caught up %v, ready %v", g.member(4).node.CaughtUp(), g.member(4).node.Ready())
	}
	g.alter = nil
	g.advance(5 * time.Second)
	if g.wantVoters(1, 2, 4); !g.member(4).node.Ready() {
		t.Error("it votes, and is not ready")
	}
}

// A learner that will stay one is ready.
func TestSpareIsReady(t *testing.T) {
	g := three(t)
	spare := g.join("four")
	g.advance(5 * time.Second)
	if g.wantVoters(1, 2, 3); !g.member(spare).node.Ready() {
		t.Error("it is not ready")
	}
}

// If a spare takes the lost voter's place, the replacement stays a learner. It is ready only when the
// change is over, because until then the quorum of the old voters is needed too.
func TestReadyWaitsForTheSparesPromotion(t *testing.T) {
	g := three(t)
	g.join("four")
	g.advance(2 * time.Second)
	g.crash(3)
	g.advance(time.Second)
	replacement := g.join("three")
	for _, end := range []bool{false, true} { // member 2 lacks the start of the change, and then its end
		g.alter = func(to uint64, data []byte) []byte {
			if to == 2 && slices.Contains(g.member(1).node.Members().GetLearners(), replacement) && changeIn(raftMessage(data), end) != 0 {
				return nil
			}
			return data
		}
		for range 300 {
			if g.advance(10 * time.Millisecond); g.member(replacement).node.Ready() {
				t.Fatalf("it is ready, and the configuration is %v", g.member(1).node.Members())
			}
		}
	}
	g.alter = nil
	g.advance(5 * time.Second)
	if !g.member(replacement).node.Ready() {
		t.Error("the change is over, and it is not ready")
	}
}

func TestReadyWhileAQuorumRemains(t *testing.T) {
	g := three(t)
	g.crash(g.leader())
	for range 1000 {
		g.advance(10 * time.Millisecond)
		if !g.member(2).node.Ready() || !g.member(3).node.Ready() {
			t.Fatalf("the leader's failure has made a member unready at %v", g.now)
		}
	}
	g.crash(2)
	if g.advance(7 * time.Second); g.member(3).node.Ready() {
		t.Error("it is ready without a quorum")
	}
}

func TestUnheardMemberIsNotReady(t *testing.T) {
	g := three(t)
	unheard, heard := g.followers(g.leader())
	g.advance(2 * time.Second)
	g.alter = editPeerMessages(t, func(m *dlmv1.PeerMessage) bool { return m.GetReport().GetMember().GetId() != unheard })
	g.advance(9 * time.Second)
	if g.member(unheard).node.Ready() || !g.member(heard).node.Ready() {
		t.Errorf("ready: %v without the leader's answers, %v with them", g.member(unheard).node.Ready(), g.member(heard).node.Ready())
	}
}

// The hello of a member that has just started already has the voters that its log has committed.
func TestDescribeBeforeTheLogIsApplied(t *testing.T) {
	g := three(t)
	g.crash(1)
	m := g.member(1)
	_, rec, err := wal.Open(m.disk.FS(), "data", wal.Options{SegmentBytes: 128 << 10})
	m.ok(err)
	node, err := replica.Start(m.cfg, rec, g.now)
	m.ok(err)
	if h := node.Describe(); !slices.Equal(h.GetVoters(), []uint64{1, 2, 3}) || len(h.GetMembers().GetMembers()) != 3 {
		t.Errorf("%v", h)
	}
}

// A new leader counts a member's silence from its own election, also before its first tick.
func TestSilenceCountsFromTheElection(t *testing.T) {
	g := three(t)
	g.advance(time.Minute)
	g.crash(1)
	for _, m := range g.member(g.leader()).node.Group() {
		if silent := time.Duration(m.GetSilentNanos()); silent > time.Second {
			t.Errorf("member %d is silent for %v", m.GetMember().GetId(), silent)
		}
	}
}
