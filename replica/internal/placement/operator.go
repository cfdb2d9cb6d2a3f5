package placement

import (
	"errors"
	"fmt"
	"maps"
	"slices"
)

// ErrEarly means that a new leader does not know yet which members have the log. Ask again.
var ErrEarly = errors.New("the new leader has not heard from all members yet")

// MayLeave returns nil if a member can be removed now, or else the reason why not.
func (v *View) MayLeave(id uint64) error {
	if slices.Contains(v.Learners, id) {
		return nil
	}
	if len(v.Voters) == 1 {
		if err := v.MayLead(0); err == nil || errors.Is(err, ErrEarly) && len(v.Learners) > 0 {
			return err
		}
		return errors.New("it is the only voter, and no healthy member could take over: " +
			"add a server with --join first, or stop this one to shut the cluster down")
	}
	after := *v
	after.Leaving = maps.Clone(v.Leaving)
	after.Leaving[id] = true
	if id == v.Self {
		if err := v.MayLead(0); err != nil {
			return err
		}
		for _, other := range v.Voters {
			if other != id && v.Healthy[other] {
				after.Self = other
			}
		}
	}
	voters := after.WantedVoters()
	if !v.Early && after.choosesAmongUnheard(voters) {
		return errors.New("two or more other voters are unreachable, " +
			"and it is not known which of them will return: " +
			"restart them, or first remove those that are permanently lost")
	}
	if after.CountHealthy(voters) <= len(voters)/2 {
		if v.Early {
			return ErrEarly
		}
		return fmt.Errorf("this removal would lose quorum: of %d remaining voters only %d are healthy; "+
			"restart the others, or first remove those that are permanently lost",
			len(voters), after.CountHealthy(voters))
	}
	return nil
}

// MayLead returns nil if leadership can be transferred to a member (0 = any), or else the reason
// why not. A learner qualifies only beside a sole voter, which then promotes it first.
func (v *View) MayLead(id uint64) error {
	succeeds := func(learner uint64) bool {
		stays := !v.isLeaving(learner) && !v.isReplaced(learner)
		return (id == 0 || id == learner) && v.Healthy[learner] && stays
	}
	noCandidate := id == 0 && v.CountHealthy(v.Voters) < 2
	switch {
	case len(v.Voters) == 1 && slices.ContainsFunc(v.Learners, succeeds):
		return nil
	case len(v.Voters) == 1 && slices.Contains(v.Learners, id) && v.Early:
		return ErrEarly
	case v.Early && (noCandidate || slices.Contains(v.Voters, id) && !v.Healthy[id]):
		return ErrEarly
	case noCandidate:
		return errors.New("no other member could lead: no other voter is healthy")
	case id == 0:
		return nil
	case !slices.Contains(v.Voters, id) && (len(v.Voters) > 1 || v.Healthy[id]):
		return errors.New("it is a learner, so it cannot lead")
	case !v.Healthy[id]:
		return errors.New("it is unreachable, or has not caught up with the log yet")
	}
	return nil
}
