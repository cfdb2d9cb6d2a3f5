// Package placement decides which members vote. It holds no state: the leader describes the cluster
// in a View, and gets the next configuration change, or the reason why a member may not leave or
// lead. Repeating NextChange converges on an odd number of voters, at most five, with all other
// members as learners. No step leaves the voters without a healthy quorum.
package placement

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
)

// mostVoters is how many members vote at most. More make each entry slower, and outlive more failures than anybody has at once.
const mostVoters = 5

// ErrEarly means that a new leader does not know yet which members have the log. Ask again.
var ErrEarly = errors.New("the new leader has not heard from all members yet")

// Unheard in View.SilentTicks marks a member that has sent nothing since this leader was elected.
const Unheard = math.MaxUint64

// View is what the leader knows of the group when it thinks about who should vote.
type View struct {
	Self             uint64
	Voters, Learners []uint64
	Healthy          map[uint64]bool   // members that have the log and answer
	CatchingUp       map[uint64]bool   // learners that answer, and do not have the log yet
	SilentTicks      map[uint64]uint64 // for how many ticks members have said nothing
	Away             map[uint64]bool   // members that may be back soon: they have said nothing, but not for long
	Joining          []uint64          // servers that want to become members
	Leaving          map[uint64]bool   // members that an operator wants out
	Replaced         map[uint64]uint64 // members that have lost their directory, and who has come in their place
	Early            bool              // it has just begun to lead, and has not heard all yet
}

// NextChange is the next step towards the group that survives most: an odd number of voters, and everybody else a learner. nil if the group is
// as it should be, or has to wait. No step leaves a group that more single failures stop than before:
//
//	a newcomer is a learner until it has the log        {1}     + 2, 3  ->  {1} and learners 2, 3
//	learners are promoted in pairs                                      ->  {1 2 3}
//	a voter that is to leave stays as long as a newcomer is about to have the log
//	a voter that is replaced stays until its successor has the log      {1 2 3} - 3 + 4  ->  {1 2 4}, in one step
//	without a successor another voter becomes a learner with it         {1 2 3} - 3      ->  {1} and learner 2, in one step
func (s *View) NextChange() []*raftpb.ConfChangeSingle {
	for _, id := range s.Joining {
		if !slices.Contains(s.Voters, id) && !slices.Contains(s.Learners, id) {
			return []*raftpb.ConfChangeSingle{Change(raftpb.ConfChangeType_ConfChangeAddLearnerNode, id)}
		}
	}
	if patient := s.without(func(id uint64) bool { return slices.Contains(s.Voters, id) }); patient.replaces() {
		return patient.change()
	}
	// Those who are gone leave first: those who work are needed until then.
	if first := s.without(func(id uint64) bool { return s.Healthy[id] }); len(first.Leaving) > 0 {
		if change := first.change(); len(change) > 0 {
			return change
		}
	}
	return s.change()
}

// change is the step to those who should vote, nil if it would weaken the group.
func (s *View) change() []*raftpb.ConfChangeSingle {
	wanted := s.WantedVoters()
	if s.CountHealthy(wanted) <= len(wanted)/2 {
		return nil // it could do nothing any more
	}
	if len(wanted) < len(s.Voters) && slices.ContainsFunc(s.Learners, func(id uint64) bool { return s.CatchingUp[id] && !s.goes(id) && !s.gone(id) }) {
		return nil // soon there is somebody to take its place
	}
	if len(wanted) < len(s.Voters) && s.Early && s.CountHealthy(wanted) < len(wanted) {
		return nil // who has just begun to lead does not know yet whom the group can do without
	}
	if s.guesses(wanted) || s.weakens(wanted) || s.withAll().weakens(wanted) {
		return nil // whoever is to leave stays until others are back, or until those who are gone for good have left
	}

	var change []*raftpb.ConfChangeSingle
	for _, id := range wanted {
		if !slices.Contains(s.Voters, id) {
			change = append(change, Change(raftpb.ConfChangeType_ConfChangeAddNode, id))
		}
	}
	for _, id := range s.Voters {
		switch {
		case slices.Contains(wanted, id):
		case s.goes(id) || s.gone(id):
			change = append(change, Change(raftpb.ConfChangeType_ConfChangeRemoveNode, id))
		default:
			change = append(change, Change(raftpb.ConfChangeType_ConfChangeAddLearnerNode, id))
		}
	}
	for _, id := range s.Learners {
		if s.goes(id) || s.gone(id) {
			change = append(change, Change(raftpb.ConfChangeType_ConfChangeRemoveNode, id))
		}
	}
	return change
}

// weakens says whether more single failures would stop the group with these voters than now. Of fewer than three members one has to do.
func (s *View) weakens(wanted []uint64) bool {
	bears := s.fatal(s.Voters)
	if s.staying() < 3 {
		bears = max(bears, 1)
	}
	return s.fatal(wanted) > bears
}

// withAll is the group as it will be if those come back who are away.
func (s *View) withAll() *View {
	o := *s
	o.Healthy = maps.Clone(s.Healthy)
	maps.Copy(o.Healthy, s.Away)
	return &o
}

// guesses says whether the leader would choose between voters of whom it knows nothing: neither has said a word since it leads. One of them may
// be gone for good, and the other back in a moment.
func (s *View) guesses(wanted []uint64) bool {
	silent := func(id uint64) bool {
		return !s.Healthy[id] && s.SilentTicks[id] == Unheard && !s.goes(id) && !s.gone(id)
	}
	return slices.ContainsFunc(wanted, silent) &&
		slices.ContainsFunc(s.Voters, func(id uint64) bool { return silent(id) && !slices.Contains(wanted, id) })
}

// fatal is how many voters there are of whom each would stop the group if it were lost too.
func (s *View) fatal(voters []uint64) int {
	if there := s.CountHealthy(voters); there <= len(voters)/2+1 {
		return there
	}
	return 0
}

// staying counts the members that work and are not to leave.
func (s *View) staying() (count int) {
	for _, id := range slices.Concat(s.Voters, s.Learners) {
		if s.Healthy[id] && !s.goes(id) {
			count++
		}
	}
	return count
}

// without is the same group if some were not to leave yet.
func (s *View) without(stays func(id uint64) bool) *View {
	o := *s
	o.Leaving = maps.Clone(s.Leaving)
	maps.DeleteFunc(o.Leaving, func(id uint64, _ bool) bool { return stays(id) })
	return &o
}

// replaces says whether a voter that has lost its directory can be replaced now. That comes first: those who are to leave are needed for it.
func (s *View) replaces() bool {
	wanted := s.WantedVoters()
	return len(wanted) == len(s.Voters) && slices.ContainsFunc(s.Voters, func(id uint64) bool { return s.gone(id) && !slices.Contains(wanted, id) })
}

// goes says whether a member is to leave.
func (s *View) goes(id uint64) bool { return s.Leaving[id] && id != s.Self }

// gone says whether somebody is to take a member's place as soon as that can be done.
func (s *View) gone(id uint64) bool { return s.Replaced[id] != 0 && id != s.Self }

// WantedVoters are those who should vote.
func (s *View) WantedVoters() []uint64 {
	// The most wanted first. Of those that do not work, who was heard last is the likeliest to come back. One that is replaced comes last: it
	// counts for nothing but the number, and only until its successor has the log.
	wanted := []uint64{s.Self}
	add := func(ids []uint64, fits func(id uint64) bool) {
		for _, id := range ids {
			if id != s.Self && !s.goes(id) && fits(id) {
				wanted = append(wanted, id)
			}
		}
	}
	add(s.Voters, func(id uint64) bool { return s.Healthy[id] && !s.gone(id) })
	idle := slices.Clone(s.Voters)
	slices.SortStableFunc(idle, func(a, b uint64) int { return cmp.Compare(s.SilentTicks[a], s.SilentTicks[b]) })
	add(idle, func(id uint64) bool { return !s.Healthy[id] && !s.gone(id) })
	add(s.Learners, func(id uint64) bool { return s.Healthy[id] && !s.gone(id) })
	add(s.Voters, func(id uint64) bool { return s.gone(id) && !s.Healthy[s.Replaced[id]] })
	size := min(len(wanted), mostVoters)
	return wanted[:size-(1-size%2)]
}

func Change(kind raftpb.ConfChangeType, id uint64) *raftpb.ConfChangeSingle {
	return &raftpb.ConfChangeSingle{Type: kind.Enum(), NodeId: new(id)}
}

// CountHealthy counts those that have the log and answer.
func (s *View) CountHealthy(ids []uint64) (count int) {
	for _, id := range ids {
		if s.Healthy[id] {
			count++
		}
	}
	return count
}

// MayLeave says why a member cannot leave now.
func (s *View) MayLeave(id uint64) error {
	if slices.Contains(s.Learners, id) {
		return nil
	}
	if len(s.Voters) == 1 {
		return errors.New("it is the only voter: add two more servers with --join first, or stop it to shut the cluster down")
	}
	after := *s
	after.Leaving = maps.Clone(s.Leaving)
	after.Leaving[id] = true
	if id == s.Self {
		if err := s.MayLead(0); err != nil {
			return err
		}
		for _, other := range s.Voters {
			if other != id && s.Healthy[other] {
				after.Self = other
			}
		}
	}
	voters := after.WantedVoters()
	if !s.Early && after.guesses(voters) {
		return errors.New("two or more other voters are unreachable, and it is not known which of them will return: " +
			"restart them, or first remove those that are permanently lost")
	}
	if after.CountHealthy(voters) <= len(voters)/2 {
		if s.Early {
			return ErrEarly
		}
		return fmt.Errorf("this removal would lose quorum: of %d remaining voters only %d are healthy; "+
			"restart the others, or first remove those that are permanently lost", len(voters), after.CountHealthy(voters))
	}
	return nil
}

// MayLead says why a member cannot lead in place of this one; 0 = any.
func (s *View) MayLead(id uint64) error {
	switch {
	case s.Early && (id == 0 && s.CountHealthy(s.Voters) < 2 || slices.Contains(s.Voters, id) && !s.Healthy[id]):
		return ErrEarly
	case id == 0 && s.CountHealthy(s.Voters) < 2:
		return errors.New("no other member could lead: no other voter is healthy")
	case id == 0:
		return nil
	case !slices.Contains(s.Voters, id):
		return errors.New("it is a learner, so it cannot lead")
	case !s.Healthy[id]:
		return errors.New("it is unreachable, or has not caught up with the log yet")
	}
	return nil
}
