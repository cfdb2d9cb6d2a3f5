package replica

import (
	"cmp"
	"maps"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
)

// mostVoters is how many members vote at most. More make each entry slower, and outlive more failures than anybody has at once.
const mostVoters = 5

// standing is what the leader knows of the group when it thinks about who should vote.
type standing struct {
	self             uint64
	voters, learners []uint64
	ready            map[uint64]bool   // members that have the log and answer
	comes            map[uint64]bool   // learners that answer, and do not have the log yet
	quiet            map[uint64]uint64 // for how many ticks members have said nothing
	away             map[uint64]bool   // members that may be back soon: they have said nothing, but not for long
	joining          []uint64          // servers that want to become members
	leaving          map[uint64]bool   // members that an operator wants out
	replaced         map[uint64]uint64 // members that have lost their directory, and who has come in their place
	early            bool              // it has just begun to lead, and has not heard all yet
}

// nextChange is the next step towards the group that survives most: an odd number of voters, and everybody else a learner. nil if the group is
// as it should be, or has to wait. No step leaves a group that more single failures stop than before:
//
//	a newcomer is a learner until it has the log        {1}     + 2, 3  ->  {1} and learners 2, 3
//	learners are promoted in pairs                                      ->  {1 2 3}
//	a voter that is to leave stays as long as a newcomer is about to have the log
//	a voter that is replaced stays until its successor has the log      {1 2 3} - 3 + 4  ->  {1 2 4}, in one step
//	without a successor another voter becomes a learner with it         {1 2 3} - 3      ->  {1} and learner 2, in one step
func (s *standing) nextChange() []*raftpb.ConfChangeSingle {
	for _, id := range s.joining {
		if !slices.Contains(s.voters, id) && !slices.Contains(s.learners, id) {
			return []*raftpb.ConfChangeSingle{single(raftpb.ConfChangeType_ConfChangeAddLearnerNode, id)}
		}
	}
	if patient := s.without(func(id uint64) bool { return slices.Contains(s.voters, id) }); patient.replaces() {
		return patient.change()
	}
	// Those who are gone leave first: those who work are needed until then.
	if first := s.without(func(id uint64) bool { return s.ready[id] }); len(first.leaving) > 0 {
		if change := first.change(); len(change) > 0 {
			return change
		}
	}
	return s.change()
}

// change is the step to those who should vote, nil if it would weaken the group.
func (s *standing) change() []*raftpb.ConfChangeSingle {
	wanted := s.wanted()
	if s.working(wanted) <= len(wanted)/2 {
		return nil // it could do nothing any more
	}
	if len(wanted) < len(s.voters) && slices.ContainsFunc(s.learners, func(id uint64) bool { return s.comes[id] && !s.goes(id) && !s.gone(id) }) {
		return nil // soon there is somebody to take its place
	}
	if len(wanted) < len(s.voters) && s.early && s.working(wanted) < len(wanted) {
		return nil // who has just begun to lead does not know yet whom the group can do without
	}
	if s.guesses(wanted) || s.weakens(wanted) || s.withAll().weakens(wanted) {
		return nil // whoever is to leave stays until others are back, or until those who are gone for good have left
	}

	var change []*raftpb.ConfChangeSingle
	for _, id := range wanted {
		if !slices.Contains(s.voters, id) {
			change = append(change, single(raftpb.ConfChangeType_ConfChangeAddNode, id))
		}
	}
	for _, id := range s.voters {
		switch {
		case slices.Contains(wanted, id):
		case s.goes(id) || s.gone(id):
			change = append(change, single(raftpb.ConfChangeType_ConfChangeRemoveNode, id))
		default:
			change = append(change, single(raftpb.ConfChangeType_ConfChangeAddLearnerNode, id))
		}
	}
	for _, id := range s.learners {
		if s.goes(id) || s.gone(id) {
			change = append(change, single(raftpb.ConfChangeType_ConfChangeRemoveNode, id))
		}
	}
	return change
}

// weakens says whether more single failures would stop the group with these voters than now. Of fewer than three members one has to do.
func (s *standing) weakens(wanted []uint64) bool {
	bears := s.fatal(s.voters)
	if s.staying() < 3 {
		bears = max(bears, 1)
	}
	return s.fatal(wanted) > bears
}

// withAll is the group as it will be if those come back who are away.
func (s *standing) withAll() *standing {
	o := *s
	o.ready = maps.Clone(s.ready)
	maps.Copy(o.ready, s.away)
	return &o
}

// guesses says whether the leader would choose between voters of whom it knows nothing: neither has said a word since it leads. One of them may
// be gone for good, and the other back in a moment.
func (s *standing) guesses(wanted []uint64) bool {
	silent := func(id uint64) bool { return !s.ready[id] && s.quiet[id] == unheard && !s.goes(id) && !s.gone(id) }
	return slices.ContainsFunc(wanted, silent) &&
		slices.ContainsFunc(s.voters, func(id uint64) bool { return silent(id) && !slices.Contains(wanted, id) })
}

// fatal is how many voters there are of whom each would stop the group if it were lost too.
func (s *standing) fatal(voters []uint64) int {
	if there := s.working(voters); there <= len(voters)/2+1 {
		return there
	}
	return 0
}

// staying counts the members that work and are not to leave.
func (s *standing) staying() (count int) {
	for _, id := range slices.Concat(s.voters, s.learners) {
		if s.ready[id] && !s.goes(id) {
			count++
		}
	}
	return count
}

// without is the same group if some were not to leave yet.
func (s *standing) without(stays func(id uint64) bool) *standing {
	o := *s
	o.leaving = maps.Clone(s.leaving)
	maps.DeleteFunc(o.leaving, func(id uint64, _ bool) bool { return stays(id) })
	return &o
}

// replaces says whether a voter that has lost its directory can be replaced now. That comes first: those who are to leave are needed for it.
func (s *standing) replaces() bool {
	wanted := s.wanted()
	return len(wanted) == len(s.voters) && slices.ContainsFunc(s.voters, func(id uint64) bool { return s.gone(id) && !slices.Contains(wanted, id) })
}

// goes says whether a member is to leave.
func (s *standing) goes(id uint64) bool { return s.leaving[id] && id != s.self }

// gone says whether somebody is to take a member's place as soon as that can be done.
func (s *standing) gone(id uint64) bool { return s.replaced[id] != 0 && id != s.self }

// wanted are those who should vote.
func (s *standing) wanted() []uint64 {
	// The most wanted first. Of those that do not work, who was heard last is the likeliest to come back. One that is replaced comes last: it
	// counts for nothing but the number, and only until its successor has the log.
	wanted := []uint64{s.self}
	add := func(ids []uint64, fits func(id uint64) bool) {
		for _, id := range ids {
			if id != s.self && !s.goes(id) && fits(id) {
				wanted = append(wanted, id)
			}
		}
	}
	add(s.voters, func(id uint64) bool { return s.ready[id] && !s.gone(id) })
	idle := slices.Clone(s.voters)
	slices.SortStableFunc(idle, func(a, b uint64) int { return cmp.Compare(s.quiet[a], s.quiet[b]) })
	add(idle, func(id uint64) bool { return !s.ready[id] && !s.gone(id) })
	add(s.learners, func(id uint64) bool { return s.ready[id] && !s.gone(id) })
	add(s.voters, func(id uint64) bool { return s.gone(id) && !s.ready[s.replaced[id]] })
	size := min(len(wanted), mostVoters)
	return wanted[:size-(1-size%2)]
}

func single(kind raftpb.ConfChangeType, id uint64) *raftpb.ConfChangeSingle {
	return &raftpb.ConfChangeSingle{Type: kind.Enum(), NodeId: new(id)}
}
