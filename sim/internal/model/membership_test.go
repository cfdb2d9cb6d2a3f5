package model

import (
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	dlmv1 "dlm/api/dlm/v1"
)

func voting(voters ...uint64) *raftpb.ConfState { return &raftpb.ConfState{Voters: voters} }

// always is when the entries of these tests are made: at the time that is given with them.
func always(uint64) time.Duration { return time.Minute }

// A group must not become one that more single failures stop.
func TestMembershipRejectsWeakSteps(t *testing.T) {
	growing := &raftpb.ConfState{Voters: []uint64{1}, Learners: []uint64{2, 3}}
	for _, c := range []struct {
		name   string
		before *raftpb.ConfState
		after  *raftpb.ConfState
		lost   uint64
		wrong  bool
	}{
		{"two learners are promoted", growing, voting(1, 2, 3), 0, false},
		{"one learner is promoted", growing, &raftpb.ConfState{Voters: []uint64{1, 2}, Learners: []uint64{3}}, 0, true},
		{"a voter becomes a learner", voting(1, 2, 3), growing, 0, true},
		{"one of three leaves", voting(1, 2, 3), &raftpb.ConfState{Voters: []uint64{1}, Learners: []uint64{2}}, 0, false},
		{"one of three leaves, and two are left to vote", voting(1, 2, 3), voting(1, 2), 0, true},
		{"a lost one is replaced", voting(1, 2, 3), voting(1, 2, 4), 3, false},
		{"a healthy one is replaced, a lost one stays", voting(1, 2, 3), voting(1, 3, 4), 3, false},
		{"a lost one is replaced while another leaves", voting(1, 2, 3), &raftpb.ConfState{Voters: []uint64{1, 3, 4}, VotersOutgoing: []uint64{1, 2, 3}}, 3, false},
	} {
		w := &complaints{t: t}
		m := NewMembership(w)
		if c.lost != 0 {
			m.DirectoryLost(0, c.lost, 0)
		}
		m.Update(time.Minute, 5, c.before, &dlmv1.Members{}, always)
		m.Update(time.Minute, 4, voting(7), &dlmv1.Members{}, always) // of a server that lags
		m.Update(time.Minute, 6, c.after, &dlmv1.Members{}, always)
		if wrong := len(w.got) != 0; wrong != c.wrong || wrong && !w.first("G5") {
			t.Errorf("%s: complains %q", c.name, w.got)
		}
	}
}

// Whoever has lost its directory or was removed must not lead under its old id.
func TestMembershipRejectsFormerLeaders(t *testing.T) {
	w := &complaints{t: t}
	m := NewMembership(w)
	m.Update(time.Minute, 5, voting(1, 2, 4), &dlmv1.Members{Removed: []uint64{3}}, always)
	m.DirectoryLost(time.Minute, 2, 0)
	if m.Elected(4, 7, m.conf); len(w.got) != 0 {
		t.Fatalf("complains %q of a member that leads", w.got)
	}
	if m.Elected(2, 8, m.conf); len(w.got) != 1 {
		t.Errorf("complains %q of one without its directory", w.got)
	}
	if m.Elected(3, 9, m.conf); len(w.got) != 2 || !w.first("G5") {
		t.Errorf("complains %q of one that was removed", w.got)
	}
	if m.Elected(3, 10, voting(1, 2, 3)); len(w.got) != 2 {
		t.Errorf("complains %q of one that has not heard yet that it was removed", w.got)
	}
}

// An answer counts on the disks of a majority of the members, and not of the servers.
func TestMembershipCountsVoters(t *testing.T) {
	m := NewMembership(&complaints{t: t})
	m.Update(time.Minute, 5, &raftpb.ConfState{Voters: []uint64{1, 2, 3}, Learners: []uint64{4, 5}}, &dlmv1.Members{}, always)
	if !m.MajorityStored(9, []uint64{9, 0, 9, 0, 0}) || m.MajorityStored(9, []uint64{9, 0, 0, 9, 9}) {
		t.Error("two of three voters are a majority, one voter and two learners are none")
	}
	m.DirectoryLost(time.Minute, 3, 9)
	if !m.MajorityStored(9, []uint64{9, 0, 0, 0, 0}) || m.MajorityStored(10, []uint64{10, 0, 10, 0, 0}) {
		t.Error("a voter that has lost its directory had the log up to position 9, and nothing after it")
	}
	if m.SurvivesLoss(time.Hour, 2, nil) || !m.SurvivesLoss(time.Hour, 3, nil) {
		t.Error("a group of three bears one loss")
	}
}

// Two servers that are to get a vote are not lost at once: the leader may be giving it to them.
func TestMembershipSparesLearnersDuringPromotion(t *testing.T) {
	m := NewMembership(&complaints{t: t})
	m.Update(0, 5, &raftpb.ConfState{Voters: []uint64{1}, Learners: []uint64{2, 3}}, &dlmv1.Members{}, always)
	if !m.SurvivesLoss(0, 2, nil) {
		t.Error("one of three is spared")
	}
	m.DirectoryLost(0, 2, 5)
	if m.SurvivesLoss(time.Second, 3, nil) || !m.SurvivesLoss(time.Minute, 3, nil) {
		t.Error("the second one is lost at once, or never")
	}
}

// Servers elect a leader if they are a majority of each group that one of them knows of.
func TestMembershipQuorums(t *testing.T) {
	m := NewMembership(&complaints{t: t})
	now := &raftpb.ConfState{Voters: []uint64{1, 2, 3}}
	changing := &raftpb.ConfState{Voters: []uint64{1, 2, 3}, VotersOutgoing: []uint64{1}}
	m.Update(time.Minute, 5, now, &dlmv1.Members{}, always)
	knows := func(all ...*raftpb.ConfState) func(int) *raftpb.ConfState {
		return func(i int) *raftpb.ConfState { return all[i] }
	}
	if !m.CanElect(0b110, knows(now, now, now)) || m.CanElect(0b010, knows(now, now, now)) {
		t.Error("two of three are a majority, and one is none")
	}
	if m.CanElect(0b110, knows(now, changing, changing)) || !m.CanElect(0b011, knows(now, changing, now)) {
		t.Error("who has not heard of the end of a change needs the voters from before it")
	}
}

// What a leader has decided is judged by what it could know then.
func TestMembershipIgnoresLaterLosses(t *testing.T) {
	for _, made := range []time.Duration{time.Minute, time.Hour} {
		c := &complaints{t: t}
		m := NewMembership(c)
		m.Update(time.Second, 5, voting(1, 3, 4), &dlmv1.Members{}, func(uint64) time.Duration { return time.Second })
		m.DirectoryLost(2*time.Minute, 3, 9)
		m.DirectoryLost(2*time.Minute, 5, 9)
		m.Update(time.Hour, 6, voting(1, 2, 3, 4, 5), &dlmv1.Members{}, func(uint64) time.Duration { return made })
		if late := made == time.Hour; late != (len(c.got) > 0) {
			t.Errorf("decided at %v, two are lost after two minutes: %q", made, c.got)
		}
	}
}
