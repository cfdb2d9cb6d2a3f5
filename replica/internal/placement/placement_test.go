package placement

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"pgregory.net/rapid"

	_ "dlm/test/kit/seeded"
)

// stops counts the healthy voters whose failure alone would lose the quorum.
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

// From any cluster the steps converge, and only a step that an operator asked for adds a single
// point of failure.
func TestNeverWeakens(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := &View{Self: 1, Healthy: map[uint64]bool{1: true}, Leaving: map[uint64]bool{}, Replaced: map[uint64]uint64{}, CatchingUp: map[uint64]bool{}}
		s.Voters, s.Service = []uint64{1}, map[uint64]Service{}
		for id := uint64(2); id <= 8; id++ {
			switch rapid.IntRange(0, 4).Draw(t, "role") {
			case 0, 1:
				s.Voters = append(s.Voters, id)
			case 2:
				s.Learners = append(s.Learners, id)
			case 3:
				s.Joining, s.Healthy[id] = append(s.Joining, id), true
				continue
			default:
				continue
			}
			s.Healthy[id] = rapid.IntRange(0, 3).Draw(t, "works") > 0
			s.CatchingUp[id] = slices.Contains(s.Learners, id) && !s.Healthy[id] && rapid.Bool().Draw(t, "comes")
			s.Members = append(s.Members, Member{ID: id})
			if long := rapid.Bool().Draw(t, "for long"); long && s.Healthy[id] {
				s.Service[id] = Service{Healthy: steadyAfter}
			} else if long {
				s.Service[id] = Service{Out: Grace}
			}
			switch rapid.IntRange(0, 9).Draw(t, "fate") {
			case 0:
				s.Leaving[id], s.CatchingUp[id] = true, false
			case 1:
				s.Replaced[id], s.Healthy[id], s.CatchingUp[id] = 99, false, false
			}
		}
		if len(s.Voters)%2 == 0 || len(s.Voters) > maxVoters || stops(s.Voters, s.Healthy) > len(s.Voters) {
			t.Skip("no such group comes about, or it has no leader")
		}
		asked := len(s.Leaving) > 0
		for step := 0; ; step++ {
			change := s.NextChange()
			if len(change) == 0 {
				break
			}
			if step == 20 {
				t.Fatalf("no end: %+v, %v", s, change)
			}
			before, was, copies := stops(s.Voters, s.Healthy), fmt.Sprint(s.Voters), len(s.Voters)
			for _, c := range change {
				id := c.GetNodeId()
				s.Voters = slices.DeleteFunc(s.Voters, func(v uint64) bool { return v == id })
				s.Learners = slices.DeleteFunc(s.Learners, func(v uint64) bool { return v == id })
				switch c.GetType() {
				case raftpb.ConfChangeType_ConfChangeAddNode:
					if !s.Healthy[id] {
						t.Fatalf("%d becomes a voter and has not got the log", id)
					}
					s.Voters = append(s.Voters, id)
				case raftpb.ConfChangeType_ConfChangeAddLearnerNode:
					s.Learners = append(s.Learners, id)
				case raftpb.ConfChangeType_ConfChangeRemoveNode:
					if !s.Leaving[id] && s.Replaced[id] == 0 {
						t.Fatalf("%d is removed, and nobody asked for that", id)
					}
				}
			}
			slices.Sort(s.Voters)
			if !slices.Contains(s.Voters, s.Self) {
				t.Fatalf("the leader voted itself out: %v", s.Voters)
			}
			if stops(s.Voters, s.Healthy) > len(s.Voters) {
				t.Fatalf("%s became %v, which have no majority that works: %v", was, s.Voters, s.Healthy)
			}
			if len(s.Voters) < copies && slices.ContainsFunc(s.Learners, func(id uint64) bool { return s.CatchingUp[id] }) {
				t.Fatalf("%s became %v, and a newcomer would soon have taken a place", was, s.Voters)
			}
			if len(s.Voters) < copies && !asked {
				t.Fatalf("%s became %v: what is acknowledged lies on fewer disks, and nobody asked for that", was, s.Voters)
			}
			if after := stops(s.Voters, s.Healthy); after > before && !asked {
				t.Fatalf("%s, of which %d single failures stop the group, became %v, with %d", was, before, s.Voters, after)
			}
		}
		if len(s.Voters)%2 == 0 || len(s.Voters) > maxVoters {
			t.Fatalf("%d members vote in the end: %+v", len(s.Voters), s)
		}
	})
}

// A voter that has lost its directory is replaced before another one leaves: both at once would have too few left for a moment.
func TestReplacesFirst(t *testing.T) {
	s := &View{
		Self: 1, Voters: []uint64{1, 2, 3}, Learners: []uint64{4}, Healthy: map[uint64]bool{1: true, 2: true, 4: true},
		Leaving: map[uint64]bool{2: true}, Replaced: map[uint64]uint64{3: 4},
	}
	if wanted := []uint64{1, 2, 4}; !slices.Equal(voters(s.NextChange(), s.Voters), wanted) {
		t.Errorf("the first step is %v, wanted the voters %v", s.NextChange(), wanted)
	}
}

// Five voters, one lost for good and another briefly away, do not keep the lost one when they
// shrink.
func TestKeepsReturningMembers(t *testing.T) {
	s := &View{
		Self: 5, Voters: []uint64{1, 2, 3, 4, 5}, Healthy: map[uint64]bool{2: true, 4: true, 5: true}, Leaving: map[uint64]bool{4: true},
		SilentTicks: map[uint64]uint64{1: 400, 3: 1}, Early: true,
	}
	if change := s.NextChange(); len(change) > 0 {
		t.Errorf("a new leader, which has not heard all members yet, begins with %v", change)
	}
	s.Early = false
	if wanted := []uint64{2, 3, 5}; !slices.Equal(voters(s.NextChange(), s.Voters), wanted) {
		t.Errorf("the step is %v, wanted the voters %v", s.NextChange(), wanted)
	}
}

// A voter that is to leave while all others are briefly away stays until they return. Otherwise one
// disk would hold the only copy.
func TestWaitsForAbsentMembers(t *testing.T) {
	s := &View{
		Self: 5, Voters: []uint64{1, 2, 5}, Learners: []uint64{3, 4}, Healthy: map[uint64]bool{1: true, 5: true}, Leaving: map[uint64]bool{1: true},
		Away: map[uint64]bool{2: true, 3: true, 4: true},
	}
	if change := s.NextChange(); len(change) > 0 {
		t.Errorf("it begins with %v", change)
	}
	s.Away = nil // they do not come
	if wanted := []uint64{5}; !slices.Equal(voters(s.NextChange(), s.Voters), wanted) {
		t.Errorf("then the step is %v, wanted the voters %v", s.NextChange(), wanted)
	}
}

// A new leader does not choose between voters that it has never heard from: one of them may be lost
// for good.
func TestDoesNotGuess(t *testing.T) {
	s := &View{
		Self: 5, Voters: []uint64{1, 2, 3, 4, 5}, Healthy: map[uint64]bool{2: true, 4: true, 5: true}, Leaving: map[uint64]bool{4: true},
		SilentTicks: map[uint64]uint64{1: Unheard, 3: Unheard},
	}
	if change := s.NextChange(); len(change) > 0 {
		t.Errorf("it begins with %v", change)
	}
	if err := s.MayLeave(4); err == nil || !strings.Contains(err.Error(), "first remove those that are permanently lost") {
		t.Errorf("the operator is told %v", err)
	}
	s.Leaving[1] = true // the operator says which one does not come back
	if wanted := []uint64{2, 4, 5}; !slices.Equal(voters(s.NextChange(), s.Voters), wanted) {
		t.Errorf("then the step is %v, wanted the voters %v", s.NextChange(), wanted)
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
func TestDropsAReplacedVoterDespiteASpare(t *testing.T) {
	for _, s := range []*View{
		{Voters: []uint64{1, 2, 3}, Learners: []uint64{4, 5}},
		{Voters: []uint64{1, 2, 3, 4, 5}},
	} {
		s.Self, s.Healthy, s.Replaced = 1, map[uint64]bool{1: true, 2: true, 4: true, 5: true}, map[uint64]uint64{3: 5}
		if got := voters(s.NextChange(), s.Voters); len(got) != 3 || slices.Contains(got, 3) {
			t.Errorf("the voters %v become %v, want three without member 3", s.Voters, got)
		}
	}
}

// A voter that lost its directory keeps its place until its replacement has the log. Otherwise a
// spare would get the vote, only to give it back a moment later, or the cluster would shrink.
func TestReplacedVoterWaitsForItsSuccessor(t *testing.T) {
	v := &View{
		Self: 1, Voters: []uint64{1, 2, 3}, Learners: []uint64{4}, Healthy: map[uint64]bool{1: true, 2: true},
		Replaced: map[uint64]uint64{3: 4},
	}
	if wanted := v.WantedVoters(); !slices.Equal(wanted, v.Voters) {
		t.Errorf("%v are to vote", wanted)
	}
}

func TestVoteReturnsFromTheSpare(t *testing.T) {
	for _, tc := range []struct {
		name    string
		leader  uint64
		healthy time.Duration // member 2, which is back
		want    []uint64
		move    Move
	}{
		{"only just back", 1, steadyAfter - tick, []uint64{1, 3, 4}, Move{}},
		{"steadily healthy", 1, steadyAfter, []uint64{1, 2, 3}, Move{}},
		{"the spare leads", 4, steadyAfter, []uint64{1, 3, 4}, Move{1, Spare}},
	} {
		c := newCluster(make([]Disk, 4)...)
		v := &c.view
		v.Self, v.Voters, v.Learners = tc.leader, []uint64{1, 3, 4}, []uint64{2}
		v.Members = []Member{{ID: 1}, {ID: 2}, {ID: 3}, {ID: 4}}
		v.Service = map[uint64]Service{2: {Healthy: tc.healthy}}
		move, _ := c.run(tick, false)
		if got := voters(v.NextChange(), v.Voters); !slices.Equal(got, tc.want) || move != tc.move {
			t.Errorf("%s: the voters become %v, and the move is %+v", tc.name, got, move)
		}
	}
}

func TestReplacements(t *testing.T) {
	for _, tc := range []struct {
		name     string
		newcomer string
		responds bool
		out      time.Duration
		want     uint64
	}{
		{"the same name", "b", false, 0, 3},
		{"two servers have one address", "b", true, 0, 0},
		{"another name, during a reboot", "c", false, lostAfter - tick, 0},
		{"another name, long after", "c", false, lostAfter, 3},
	} {
		v := &View{
			Self: 1, Members: []Member{{ID: 1}, {ID: 2, Name: "b", Address: "x"}, {ID: 3, Name: tc.newcomer, Address: "x"}},
			Peers: map[uint64]Peer{2: {Responds: tc.responds}, 3: {Responds: true}}, Service: map[uint64]Service{2: {Out: tc.out}},
		}
		if got := v.Replacements(); got[2] != tc.want || got[3] != 0 {
			t.Errorf("%s: %v", tc.name, got)
		}
	}
}
