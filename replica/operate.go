package replica

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// What an operator asks of a group. Each names a state, not a step: whoever gets no answer, or meets another leader than before, asks again.

var (
	// ErrNotLeading: this node does not lead. Ask the leader.
	ErrNotLeading = errors.New("this server is not the leader")
	// ErrNoMember: there is and was no such member.
	ErrNoMember = errors.New("no such member")
	// errEarly: who has just begun to lead does not know yet who has the log. Whoever asks asks again.
	errEarly = errors.New("the new leader has not heard from all members yet")
)

// Remove has a member leave the group, as soon as that can be done without making the group weaker than it has to be. done says that it is no
// member any more. Other errors than ErrNotLeading and ErrNoMember say why it has to stay; nothing is changed then.
func (n *Node) Remove(now time.Duration, id uint64) (done bool, err error) {
	n.observeClock(now)
	switch m := &n.members; {
	case !n.leading:
		return false, ErrNotLeading
	case !isMember(m.conf, id) && slices.Contains(n.core.Members().GetRemoved(), id):
		return true, nil
	case !isMember(m.conf, id):
		return false, ErrNoMember
	case m.leaving[id]:
		return false, nil
	}
	if err := n.standing().mayLeave(id); errors.Is(err, errEarly) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	n.members.leaving[id] = true
	return false, nil
}

// TransferLead has `from` lead no more, but `to`; 0 = whoever has most of the log. done says that it leads no more. Errors are as with Remove.
func (n *Node) TransferLead(now time.Duration, from, to uint64) (done bool, err error) {
	n.observeClock(now)
	switch {
	case !n.leading:
		return false, ErrNotLeading
	case from != n.cfg.MemberID, to == n.cfg.MemberID:
		return true, nil
	case to != 0 && !isMember(n.members.conf, to):
		return false, ErrNoMember
	}
	if err := n.standing().mayLead(to); errors.Is(err, errEarly) {
		return false, nil
	} else if err != nil {
		return false, err
	}
	switch {
	case n.rn.BasicStatus().LeadTransferee != 0: // it is on its way, or given up after an election timeout
	case to == 0:
		n.transfer()
	default:
		n.rn.TransferLeader(to)
		n.pump()
	}
	return false, nil
}

// Group is what the leader knows of the members, in the order of their ids.
func (n *Node) Group() []*dlmv1.MemberInfo {
	s := n.standing()
	indexes := n.positions()
	ids := slices.Concat(s.voters, s.learners)
	slices.Sort(ids)
	all := make([]*dlmv1.MemberInfo, 0, len(ids))
	for _, id := range ids {
		m := &dlmv1.MemberInfo{
			Member: n.record(id), Leads: id == s.self, Votes: slices.Contains(s.voters, id), Works: s.ready[id], Index: indexes[id], Leaving: s.leaving[id],
		}
		// Whoever is there reports to a new leader at once.
		r := n.members.reports.heard[id]
		if r.at < n.members.reports.at {
			r = report{}
		}
		m.SilentNanos = new(uint64(max(0, n.now-max(r.at, n.members.reports.at, n.members.led, n.members.came[id]))))
		if id == s.self {
			r, m.Index, m.SilentNanos = report{PeerReport: n.newReport()}, n.applied, new(uint64(0))
		}
		m.Unready, m.Unreachable = r.GetUnready(), id != s.self && !n.watch.answers(id) && !s.comes[id]
		m.Disputed = n.disputed()[id]
		m.Version, m.DiskLevel, m.DiskFree = r.GetVersion(), r.GetDiskLevel(), r.GetDiskFree()
		all = append(all, m)
	}
	return all
}

// working counts those that have the log and answer.
func (s *standing) working(ids []uint64) (count int) {
	for _, id := range ids {
		if s.ready[id] {
			count++
		}
	}
	return count
}

// mayLeave says why a member cannot leave now.
func (s *standing) mayLeave(id uint64) error {
	if slices.Contains(s.learners, id) {
		return nil
	}
	if len(s.voters) == 1 {
		return errors.New("it is the only voter: add two more servers with --join first, or stop it to shut the cluster down")
	}
	after := *s
	after.leaving = maps.Clone(s.leaving)
	after.leaving[id] = true
	if id == s.self {
		if err := s.mayLead(0); err != nil {
			return err
		}
		for _, other := range s.voters {
			if other != id && s.ready[other] {
				after.self = other
			}
		}
	}
	voters := after.wanted()
	if !s.early && after.guesses(voters) {
		return errors.New("two or more other voters are unreachable, and it is not known which of them will return: " +
			"restart them, or first remove those that are permanently lost")
	}
	if after.working(voters) <= len(voters)/2 {
		if s.early {
			return errEarly
		}
		return fmt.Errorf("this removal would lose quorum: of %d remaining voters only %d are healthy; "+
			"restart the others, or first remove those that are permanently lost", len(voters), after.working(voters))
	}
	return nil
}

// mayLead says why a member cannot lead in place of this one; 0 = any.
func (s *standing) mayLead(id uint64) error {
	switch {
	case s.early && (id == 0 && s.working(s.voters) < 2 || slices.Contains(s.voters, id) && !s.ready[id]):
		return errEarly
	case id == 0 && s.working(s.voters) < 2:
		return errors.New("no other member could lead: no other voter is healthy")
	case id == 0:
		return nil
	case !slices.Contains(s.voters, id):
		return errors.New("it is a learner, so it cannot lead")
	case !s.ready[id]:
		return errors.New("it is unreachable, or has not caught up with the log yet")
	}
	return nil
}
