package replica

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"pgregory.net/rapid"

	_ "dlm/internal/testkit/seeded"
)

// stops counts the single failures, of members that work, that would leave the voters without a majority.
func stops(voters []uint64, works map[uint64]bool) (n int) {
	up := 0
	for _, id := range voters {
		if works[id] {
			up++
		}
	}
	for _, id := range voters {
		if works[id] && up-1 <= len(voters)/2 {
			n++
		}
	}
	if up <= len(voters)/2 {
		return len(voters) + 1 // it stands still already
	}
	return n
}

// From whatever group, the steps end, and no step but one that an operator asked for leaves a group that more single failures stop.
func TestStewardNeverWeakens(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := &standing{self: 1, ready: map[uint64]bool{1: true}, leaving: map[uint64]bool{}, replaced: map[uint64]uint64{}, comes: map[uint64]bool{}}
		s.voters = []uint64{1}
		for id := uint64(2); id <= 8; id++ {
			switch rapid.IntRange(0, 4).Draw(t, "role") {
			case 0, 1:
				s.voters = append(s.voters, id)
			case 2:
				s.learners = append(s.learners, id)
			case 3:
				s.joining, s.ready[id] = append(s.joining, id), true
				continue
			default:
				continue
			}
			s.ready[id] = rapid.IntRange(0, 3).Draw(t, "works") > 0
			s.comes[id] = slices.Contains(s.learners, id) && !s.ready[id] && rapid.Bool().Draw(t, "comes")
			switch rapid.IntRange(0, 9).Draw(t, "fate") {
			case 0:
				s.leaving[id], s.comes[id] = true, false
			case 1:
				s.replaced[id], s.ready[id], s.comes[id] = 99, false, false
			}
		}
		if len(s.voters)%2 == 0 || len(s.voters) > mostVoters || stops(s.voters, s.ready) > len(s.voters) {
			t.Skip("no such group comes about, or it has no leader")
		}
		asked := len(s.leaving) > 0
		for step := 0; ; step++ {
			change := s.nextChange()
			if len(change) == 0 {
				break
			}
			if step == 20 {
				t.Fatalf("no end: %+v, %v", s, change)
			}
			before, was, copies := stops(s.voters, s.ready), fmt.Sprint(s.voters), len(s.voters)
			for _, c := range change {
				id := c.GetNodeId()
				s.voters = slices.DeleteFunc(s.voters, func(v uint64) bool { return v == id })
				s.learners = slices.DeleteFunc(s.learners, func(v uint64) bool { return v == id })
				switch c.GetType() {
				case raftpb.ConfChangeType_ConfChangeAddNode:
					if !s.ready[id] {
						t.Fatalf("%d becomes a voter and has not got the log", id)
					}
					s.voters = append(s.voters, id)
				case raftpb.ConfChangeType_ConfChangeAddLearnerNode:
					s.learners = append(s.learners, id)
				case raftpb.ConfChangeType_ConfChangeRemoveNode:
					if !s.leaving[id] && s.replaced[id] == 0 {
						t.Fatalf("%d is removed, and nobody asked for that", id)
					}
				}
			}
			slices.Sort(s.voters)
			if !slices.Contains(s.voters, s.self) {
				t.Fatalf("the leader voted itself out: %v", s.voters)
			}
			if stops(s.voters, s.ready) > len(s.voters) {
				t.Fatalf("%s became %v, which have no majority that works: %v", was, s.voters, s.ready)
			}
			if len(s.voters) < copies && slices.ContainsFunc(s.learners, func(id uint64) bool { return s.comes[id] }) {
				t.Fatalf("%s became %v, and a newcomer would soon have taken a place", was, s.voters)
			}
			if len(s.voters) < copies && !asked {
				t.Fatalf("%s became %v: what is acknowledged lies on fewer disks, and nobody asked for that", was, s.voters)
			}
			if after := stops(s.voters, s.ready); after > before && !asked {
				t.Fatalf("%s, of which %d single failures stop the group, became %v, with %d", was, before, s.voters, after)
			}
		}
		if len(s.voters)%2 == 0 || len(s.voters) > mostVoters {
			t.Fatalf("%d members vote in the end: %+v", len(s.voters), s)
		}
	})
}

// A voter that has lost its directory is replaced before another one leaves: both at once would have too few left for a moment.
func TestStewardReplacesFirst(t *testing.T) {
	s := &standing{
		self: 1, voters: []uint64{1, 2, 3}, learners: []uint64{4}, ready: map[uint64]bool{1: true, 2: true, 4: true},
		leaving: map[uint64]bool{2: true}, replaced: map[uint64]uint64{3: 4},
	}
	if wanted := []uint64{1, 2, 4}; !slices.Equal(voters(s.nextChange(), s.voters), wanted) {
		t.Errorf("the first step is %v, wanted the voters %v", s.nextChange(), wanted)
	}
}

// A group of five that has lost one for good, and of which others are away for a moment, is not left with the lost one when it becomes smaller.
func TestStewardKeepsThoseWhoComeBack(t *testing.T) {
	s := &standing{
		self: 5, voters: []uint64{1, 2, 3, 4, 5}, ready: map[uint64]bool{2: true, 4: true, 5: true}, leaving: map[uint64]bool{4: true},
		quiet: map[uint64]uint64{1: 400, 3: 1}, early: true,
	}
	if change := s.nextChange(); len(change) > 0 {
		t.Errorf("a new leader, which has not heard all members yet, begins with %v", change)
	}
	s.early = false
	if wanted := []uint64{2, 3, 5}; !slices.Equal(voters(s.nextChange(), s.voters), wanted) {
		t.Errorf("the step is %v, wanted the voters %v", s.nextChange(), wanted)
	}
}

// An operator wants a voter out while all others are away for a moment. It stays until they are back: or else one disk would have all.
func TestStewardWaitsForThoseWhoAreAway(t *testing.T) {
	s := &standing{
		self: 5, voters: []uint64{1, 2, 5}, learners: []uint64{3, 4}, ready: map[uint64]bool{1: true, 5: true}, leaving: map[uint64]bool{1: true},
		away: map[uint64]bool{2: true, 3: true, 4: true},
	}
	if change := s.nextChange(); len(change) > 0 {
		t.Errorf("it begins with %v", change)
	}
	s.away = nil // they do not come
	if wanted := []uint64{5}; !slices.Equal(voters(s.nextChange(), s.voters), wanted) {
		t.Errorf("then the step is %v, wanted the voters %v", s.nextChange(), wanted)
	}
}

// Who leads since a moment ago does not choose between voters that it has never heard: the one that is gone for good may be among them.
func TestStewardDoesNotGuess(t *testing.T) {
	s := &standing{
		self: 5, voters: []uint64{1, 2, 3, 4, 5}, ready: map[uint64]bool{2: true, 4: true, 5: true}, leaving: map[uint64]bool{4: true},
		quiet: map[uint64]uint64{1: unheard, 3: unheard},
	}
	if change := s.nextChange(); len(change) > 0 {
		t.Errorf("it begins with %v", change)
	}
	if err := s.mayLeave(4); err == nil || !strings.Contains(err.Error(), "first remove those that are permanently lost") {
		t.Errorf("the operator is told %v", err)
	}
	s.leaving[1] = true // the operator says which one does not come back
	if wanted := []uint64{2, 4, 5}; !slices.Equal(voters(s.nextChange(), s.voters), wanted) {
		t.Errorf("then the step is %v, wanted the voters %v", s.nextChange(), wanted)
	}
}

// voters are those after a change.
func voters(change []*raftpb.ConfChangeSingle, voters []uint64) []uint64 {
	voters = slices.Clone(voters)
	for _, c := range change {
		voters = slices.DeleteFunc(voters, func(id uint64) bool { return id == c.GetNodeId() })
		if c.GetType() == raftpb.ConfChangeType_ConfChangeAddNode {
			voters = append(voters, c.GetNodeId())
		}
	}
	slices.Sort(voters)
	return voters
}

// With a spare learner, a replaced voter must not be kept to fill up five votes: it would never leave.
func TestStewardDropsAReplacedVoterDespiteASpare(t *testing.T) {
	for _, s := range []*standing{
		{voters: []uint64{1, 2, 3}, learners: []uint64{4, 5}},
		{voters: []uint64{1, 2, 3, 4, 5}},
	} {
		s.self, s.ready, s.replaced = 1, map[uint64]bool{1: true, 2: true, 4: true, 5: true}, map[uint64]uint64{3: 5}
		if got := voters(s.nextChange(), s.voters); len(got) != 3 || slices.Contains(got, 3) {
			t.Errorf("the voters %v become %v, want three without member 3", s.voters, got)
		}
	}
}
