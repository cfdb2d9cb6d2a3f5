package failure

import (
	"slices"
	"time"
)

// This file schedules campaigns so that one failure costs one election. A second election is needed
// when votes are split, or when a campaign begins while the votes of another one are in flight. Three
// rules prevent both. In them, a rival is another member that campaigns, and a member's turn is the
// time at which it may campaign.
//
//  1. The voters campaign in turns, a round trip apart.
//  2. A member that grants a pre-vote or a vote waits for that election's result. So does a
//     candidate, which has voted for itself, and a leader that has stepped down.
//  3. If the pre-vote requests of two members with equal logs cross, the lower ID prevails. It asks for
//     votes only once its rival has answered, because the rival may already have a quorum of pre-votes.
//
// A member waits for another, or prevails over it, once per term. Otherwise a member that can
// send but not receive would keep all others from campaigning. A candidate that crashes in each of its
// elections returns with a new term each time. So once a candidate has lost twice, supporting it no
// longer extends a wait that is in progress.
//
// The wait of rule 2 allows for the disks' sync times. Those may be outdated, because nothing is
// written without a leader. So it is cut short once the voters report that their logs are idle.

const (
	// campaignGap plus a round trip separates two turns.
	campaignGap = 10 * time.Millisecond
	// eagerFor is how long a member campaigns at each of its turns. After that a quorum is probably
	// missing, and it campaigns once per election timeout.
	eagerFor = time.Second
	// minPatience is the least wait for an election's result. On a busy machine that takes much
	// longer than the measurements suggest.
	minPatience = 250 * time.Millisecond
	// maxDoublings bounds how often failed elections double the wait, and maxPatience the result.
	maxDoublings = 2
	maxPatience  = 10 * time.Second
	// maxSupport is how many elections a candidate may lose before it stops extending a wait.
	maxSupport = 2
)

// vacancy is a time without a known leader.
type vacancy struct {
	since      time.Duration
	former     uint64        // the last leader
	campaignAt time.Duration // this member's next turn
	waitFrom   time.Duration // when it last began to await an election's result
	waitUntil  time.Duration // it awaits that result until then
	yieldUntil time.Duration // see LetOthersWin
	votes      int           // the elections in which it has voted

	hadTurn   bool           // it has had a turn during this vacancy
	openUntil time.Duration  // its pre-vote requests count as in flight until then
	withdrawn bool           // it has yielded to a rival since its last turn
	settled   []leadership   // the rivals that it has yielded to or prevailed over, by term
	votesFor  map[uint64]int // its votes, by candidate
	rivals    []uint64       // those that it has prevailed over since its last pre-vote request
	answered  []uint64       // the members that have answered that request
}

func (d *Detector) openVacancy(now time.Duration, former uint64) {
	d.vacancy = vacancy{since: now, former: former, votesFor: map[uint64]int{}}
	d.vacancy.campaignAt = now + time.Duration(d.rank())*d.turn()
	if former == d.self { // it may have heard of a later term before the candidate's request arrives
		d.await(now)
	}
}

// rank returns the number of voters that campaign before this one.
func (d *Detector) rank() (rank int) {
	for _, id := range d.voters {
		if id == d.self {
			break
		}
		if id != d.vacancy.former && !d.Exited(id) {
			rank++
		}
	}
	return rank
}

// turn returns the time that a round of pre-votes takes. Pre-votes involve no disk.
func (d *Detector) turn() time.Duration { return campaignGap + d.farthest(d.vacancy.former) }

// CampaignAt returns the time of the next campaign, if one is scheduled.
func (d *Detector) CampaignAt() (at time.Duration, ok bool) {
	at = max(d.vacancy.campaignAt, d.vacancy.waitUntil, d.vacancy.yieldUntil, d.abstains)
	return at, d.leader == 0 && slices.Contains(d.voters, d.self)
}

// Abstain keeps this member from campaigning until the others have had time for a few elections.
func (d *Detector) Abstain(now time.Duration) { d.abstains = now + 4*d.ElectionTimeout(now) }

// LetOthersWin keeps a leader that has just stepped down from campaigning until its last follower has
// timed out, and has had time for an election. Unlike Abstain, it ends when there is a new leader.
func (d *Detector) LetOthersWin(now time.Duration) {
	d.vacancy.yieldUntil = now + 2*d.ElectionTimeout(now)
}

// CampaignDue reports whether it is this member's turn to campaign, and if so schedules the next one.
func (d *Detector) CampaignDue(now time.Duration) bool {
	if at, ok := d.CampaignAt(); !ok || now < at {
		return false
	}
	v, turn := &d.vacancy, d.turn()
	pause := time.Duration(max(2, len(d.voters)-1)) * turn
	if now >= v.since+eagerFor {
		pause = max(pause, ElectionTicks*d.tick)
	}
	v.campaignAt = now + pause + time.Duration(d.rank())*turn // the rank separates candidates that collided
	v.hadTurn, v.withdrawn = true, false
	return true
}

// Campaigned records that this member has asked for pre-votes.
func (d *Detector) Campaigned(now time.Duration) {
	v := &d.vacancy
	v.openUntil = now + 2*d.turn()
	v.rivals, v.answered = nil, nil
}

// Prevails reports whether to ignore the pre-vote request of a rival whose log is as long as this
// member's. The rival, which has the higher ID, is about to receive this member's request, and will
// yield.
func (d *Detector) Prevails(now time.Duration, rival, term uint64) bool {
	v := &d.vacancy
	campaigning := d.leader == 0 && now < v.openUntil && !v.withdrawn
	prevails := campaigning && d.self < rival && v.settle(rival, term)
	if prevails {
		v.rivals = append(v.rivals, rival)
	}
	return prevails
}

// PreVoteAnswered records a response to this member's request for pre-votes.
func (d *Detector) PreVoteAnswered(from uint64) {
	if v := &d.vacancy; !slices.Contains(v.answered, from) {
		v.answered = append(v.answered, from)
	}
}

// AwaitsRival reports whether to postpone counting the pre-votes that this member is granted.
func (d *Detector) AwaitsRival(now time.Duration) bool {
	v := &d.vacancy
	silent := func(id uint64) bool { return !slices.Contains(v.answered, id) }
	return now < v.openUntil && slices.ContainsFunc(v.rivals, silent)
}

// RivalDeadline returns the time from which AwaitsRival is false.
func (d *Detector) RivalDeadline() time.Duration { return d.vacancy.openUntil }

// GrantedPreVote records that this member supports a rival, and yields to it.
func (d *Detector) GrantedPreVote(now time.Duration, rival, term uint64) {
	switch v := &d.vacancy; {
	case d.leader != 0:
	case v.settle(rival, term):
		v.withdrawn = true
		d.awaitCandidate(now, rival)
	case now >= v.openUntil && slices.Contains(v.answered, rival):
		// This member's request has found no quorum in time, and the rival's is newer. A member
		// that notices the failure late would grant both.
		v.withdrawn = true
	}
}

// Withdrawn reports whether to ignore the pre-votes that this member is granted.
func (d *Detector) Withdrawn() bool { return d.vacancy.withdrawn }

// RejectedPreVote records that this member has rejected a rival whose log is behind. That rival cannot
// win, so this member need not wait for its first turn.
func (d *Detector) RejectedPreVote(now time.Duration) {
	if v := &d.vacancy; !v.hadTurn && v.former != 0 {
		v.campaignAt = min(v.campaignAt, now)
	}
}

// Voted records that this member's vote, for itself or another, has become durable.
func (d *Detector) Voted(now time.Duration, candidate uint64) {
	d.awaitCandidate(now, candidate)
	d.vacancy.votes++
	d.vacancy.votesFor[candidate]++
}

// awaitCandidate postpones this member's campaigns until the candidate's election must have ended. It
// does not extend a wait in progress for a candidate that keeps losing.
func (d *Detector) awaitCandidate(now time.Duration, candidate uint64) {
	v := &d.vacancy
	keepsFailing := candidate != d.self && v.votesFor[candidate] >= maxSupport
	if keepsFailing && now < v.waitUntil {
		return
	}
	d.await(now)
}

// await postpones this member's campaigns until the election in progress must have ended.
func (d *Detector) await(now time.Duration) {
	v := &d.vacancy
	v.waitFrom = now
	v.waitUntil = max(v.waitUntil, now+d.patience(d.electionSync(now)))
}

// LogIdle records whether a peer had nothing to write when it answered a ping that was sent at the
// given time. If no disk delays the election, only messages in flight remain to be awaited.
func (d *Detector) LogIdle(now time.Duration, from uint64, sent time.Duration, idle bool) {
	p := d.peer(from)
	p.idleAt = 0
	if idle && sent <= now {
		p.idleAt = sent
	}
	if v := &d.vacancy; now < v.waitUntil && !d.mayWriteVotes(now) {
		v.waitUntil = min(v.waitUntil, now+d.patience(0))
	}
}

// mayWriteVotes reports whether a voter that responds may still write its vote in the awaited election.
func (d *Detector) mayWriteVotes(now time.Duration) bool {
	asked := d.vacancy.waitFrom + d.turn() // the candidate's requests have arrived by then
	for _, id := range d.voters {
		if p := d.peer(id); id != d.self && p.responds(now) && p.idleAt < asked {
			return true
		}
	}
	return false
}

// electionSync returns the sync time that an election must allow for. A slow disk that no quorum needs
// must not delay the next attempt. The slowest disk counts only after several elections have failed,
// because the quick voters may be unable to reach each other.
func (d *Detector) electionSync(now time.Duration) time.Duration {
	v := &d.vacancy
	sync := d.quickestQuorum(now, v.former)
	if v.votes > maxDoublings {
		sync = d.slowest(now)
	}
	return sync
}

// patience returns how long to wait for an election's result, and then for this member's turn.
func (d *Detector) patience(sync time.Duration) time.Duration {
	result := max(minPatience, d.quorumTime(sync)) << min(d.vacancy.votes, maxDoublings)
	return min(result, maxPatience) + time.Duration(d.rank())*d.turn()
}

// settle records a contest with a rival for a term, and reports whether it is the first.
func (v *vacancy) settle(rival, term uint64) bool {
	if slices.Contains(v.settled, leadership{rival, term}) {
		return false
	}
	v.settled = slices.DeleteFunc(v.settled, func(l leadership) bool { return l.id == rival })
	v.settled = append(v.settled, leadership{rival, term})
	return true
}
