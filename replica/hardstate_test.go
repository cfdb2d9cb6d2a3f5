package replica

import (
	"testing"

	"go.etcd.io/raft/v3/raftpb"
)

// A vote for the same candidate in a later term is a new one: it is written twice like the first, so that no damage passes for a torn frame.
func TestVoteForSameCandidateIsWrittenTwice(t *testing.T) {
	l := logState{written: &raftpb.HardState{Term: new(uint64(4)), Vote: new(uint64(0)), Commit: new(uint64(1))}}
	for term := uint64(5); term < 8; term++ {
		l.add(&raftpb.Message{
			Term: new(term), Vote: new(uint64(1)), Commit: new(uint64(1)), Responses: []*raftpb.Message{{Type: raftpb.MessageType_MsgVoteResp.Enum()}},
		})
		task := l.start(0, 0, true, true)
		l.busy = false
		if !task.batch.Twice {
			t.Errorf("the vote of term %d is written once", term)
		}
	}
}

// What did not fit on the disk is not known to be there, and a vote in it is written twice when there is room.
func TestVoteThatDidNotFit(t *testing.T) {
	l := logState{written: &raftpb.HardState{Term: new(uint64(4)), Vote: new(uint64(0)), Commit: new(uint64(1))}}
	l.add(&raftpb.Message{Term: new(uint64(5)), Vote: new(uint64(1)), Commit: new(uint64(1)), Responses: []*raftpb.Message{{}}})
	l.start(0, 0, true, true)
	l.busy = false
	l.requeue()
	if got := l.written.GetTerm(); got != 4 {
		t.Errorf("the disk counts as having term %d", got)
	}
	if task := l.start(0, 0, true, true); !task.batch.Twice {
		t.Error("the vote is written once")
	}
}

// A restarted member that waits for a snapshot answers many probes, and must not write for each.
func TestUnchangedCommitIsNotWrittenAgain(t *testing.T) {
	stored := &raftpb.HardState{Term: new(uint64(4)), Vote: new(uint64(0)), Commit: new(uint64(40))}
	l := logState{hard: stored, written: stored, last: 42, lastConfChange: 42}
	responses := []*raftpb.Message{{Type: raftpb.MessageType_MsgAppResp.Enum()}}
	ready := l.add(&raftpb.Message{Responses: responses})
	if len(ready) != 1 || l.hasWork() {
		t.Error("a response waits for a write that changes nothing")
	}
	ready = l.add(&raftpb.Message{Term: stored.Term, Vote: stored.Vote, Commit: new(uint64(42)), Responses: responses})
	if len(ready) != 0 || !l.hasWork() {
		t.Error("the commit of a possible membership change is not written")
	}
}
