package sim

import (
	"fmt"
	"math/bits"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	dlmv1 "dlm/api/dlm/v1"
)

// membersChecker watches a group that changes (G5):
//
//	step      none leaves a group that more single failures stop than before, if the members that there are allow better
//	memory    who has lost its directory, or was removed, never votes or leads again under its old id
//
// A single failure is the loss of one voter. Voters whose directory is gone count as lost already.
type membersChecker struct {
	w       watcher
	applied uint64 // the highest position at which conf was seen
	conf    *raftpb.ConfState
	changed time.Duration            // when it became so
	gone    map[uint64]time.Duration // when members have lost their directory
	had     map[uint64]uint64        // and the last log position that was in it
	now     time.Duration
	logged  time.Duration // when a leader logged the entry at applied
	removed map[uint64]bool
	asked   map[uint64]bool // an operator has asked for their removal
	seen    *dlmv1.Members

	sole, soleUntil uint64 // the last sole voter that promoted a successor, and the position that did so
}

func newMembersChecker(w watcher) *membersChecker {
	return &membersChecker{w: w, gone: map[uint64]time.Duration{}, had: map[uint64]uint64{}, removed: map[uint64]bool{}, asked: map[uint64]bool{}}
}

// lost notes that the directory of a member is no more, in which the log ended at a position.
func (m *membersChecker) lost(now time.Duration, member, last uint64) {
	if !m.isGone(member) { // or else what was put back to an older copy is lost now
		m.gone[member], m.had[member] = now, last
	}
}

func (m *membersChecker) isGone(member uint64) bool {
	_, gone := m.gone[member]
	return gone
}

// halves are the voters of which a majority of each has to agree: one set, or two while the group changes from one to the other.
func halves(conf *raftpb.ConfState) [][]uint64 {
	if len(conf.GetVotersOutgoing()) == 0 {
		return [][]uint64{conf.GetVoters()}
	}
	return [][]uint64{conf.GetVoters(), conf.GetVotersOutgoing()}
}

// look takes the members as a server has them that has applied the log up to a position, and says whether they have changed. made is when a leader
// has logged an entry: what has happened since it could not know.
func (m *membersChecker) look(now time.Duration, applied uint64, conf *raftpb.ConfState, table *dlmv1.Members, made func(index uint64) time.Duration) bool {
	if applied < m.applied || len(conf.GetVoters()) == 0 {
		return false
	}
	m.now = now
	for i := m.applied + 1; i <= applied; i++ {
		m.logged = made(i)
		m.now = min(m.now, m.logged)
	}
	m.applied = applied
	if table != m.seen {
		m.seen = table
		for _, id := range table.GetRemoved() {
			m.removed[id] = true
		}
	}
	if conf == m.conf || sameMembers(conf, m.conf) {
		return false
	}
	if m.conf != nil {
		m.w.checked("G5 members")
		before, after := m.fatal(m.conf), m.fatal(conf)
		if least := m.least(conf); after > max(before, least) && !m.handsOver(conf) {
			m.w.fail("G5", "by position %d the group becomes one that any of %d failures stops, and %d would have before: {%v} after {%v}", applied, after, before, conf, m.conf)
		}
	}
	if m.conf != nil {
		m.changed = now
	}
	m.conf = conf
	return true
}

// handsOver says whether conf has a second voter because the only one is to be removed.
func (m *membersChecker) handsOver(conf *raftpb.ConfState) bool {
	if len(conf.GetVoters()) != 2 {
		return false
	}
	if len(m.conf.GetVoters()) == 1 && m.asked[m.conf.GetVoters()[0]] {
		m.w.checked("G5 sole voter hands over")
		m.sole, m.soleUntil = m.conf.GetVoters()[0], m.applied
		return true
	}
	return slices.Equal(conf.GetVoters(), m.conf.GetVoters())
}

func sameMembers(a, b *raftpb.ConfState) bool {
	return slices.Equal(a.GetVoters(), b.GetVoters()) && slices.Equal(a.GetVotersOutgoing(), b.GetVotersOutgoing()) &&
		slices.Equal(a.GetLearners(), b.GetLearners()) && slices.Equal(a.GetLearnersNext(), b.GetLearnersNext())
}

// noticed is how long a member may be lost before the leader must know when it changes the group.
const noticed = 3 * time.Second

// missing says whether a member has lost its directory, and the leader could know.
func (m *membersChecker) missing(id uint64) bool {
	at, gone := m.gone[id]
	return gone && m.now >= at+noticed
}

// fatal is how many voters there are whose loss alone would stop the group. While it changes the worse of the two sets counts: that is over at
// once, and who leaves and who comes are different members.
func (m *membersChecker) fatal(conf *raftpb.ConfState) (most int) {
	for _, voters := range halves(conf) {
		there := 0
		for _, id := range voters {
			there += int(b2u(!m.missing(id)))
		}
		if there <= len(voters)/2+1 {
			most = max(most, there)
		}
	}
	return most
}

// least is the fewest of them that the members allow: none from three on. Fewer do best with a single voter.
func (m *membersChecker) least(conf *raftpb.ConfState) int {
	n := 0
	for _, id := range slices.Concat(conf.GetVoters(), conf.GetLearners()) {
		if !m.missing(id) {
			n++
		}
	}
	return int(b2u(n < 3))
}

// settled is how long a change of the group is over before all who were there meanwhile have it on their disks.
const settled = 10 * time.Second

// bears says whether a group loses nothing that was acknowledged if one more member loses its directory. A change of the group helps from when
// those know that are left: who has not heard of its end still needs the voters from before it.
func (m *membersChecker) bears(now time.Duration, member uint64, known []*raftpb.ConfState) bool {
	if m.conf == nil || m.promotes(now, member) {
		return false
	}
	for _, conf := range append(known, m.conf) {
		for _, voters := range halves(conf) {
			lost := 0
			for _, id := range voters {
				lost += int(b2u(m.isGone(id) || id == member))
			}
			if slices.Contains(voters, member) && lost > (len(voters)-1)/2 {
				return false
			}
		}
	}
	return true
}

// promotes says whether the leader may be giving a vote to so many members that are lost that the group would stop.
func (m *membersChecker) promotes(now time.Duration, member uint64) bool {
	all, lost := slices.Concat(m.conf.GetVoters(), m.conf.GetLearners()), 0
	for _, id := range all {
		lost += int(b2u(id == member || m.unnoticed(now, id)))
	}
	return len(m.conf.GetLearners()) > 0 && len(all) > 2 && lost > (len(all)-1)/2
}

// unnoticed reports whether a member has lost its directory and may be promoted all the same: the
// leader cannot know yet, or it logged the promotion earlier and nothing has been committed since.
func (m *membersChecker) unnoticed(now time.Duration, id uint64) bool {
	at, gone := m.gone[id]
	return gone && (now < at+noticed || m.logged < at)
}

// mayHandOver reports whether a member can be removed now. A sole voter first promotes a learner,
// and two voters do not survive the loss of either.
func (m *membersChecker) mayHandOver(now time.Duration, member uint64) bool {
	return !slices.Equal(m.conf.GetVoters(), []uint64{member}) ||
		!slices.ContainsFunc(m.conf.GetLearners(), func(id uint64) bool { return m.isGone(id) && now < m.gone[id]+noticed })
}

// majority says whether one had a position of the log on its disk, of either set of voters: until the group has changed no leader is elected
// without a majority of both. One that has lost its disk since is a failure that the group has to bear.
func (m *membersChecker) majority(index uint64, durable []uint64) bool {
	has := func(id uint64) bool {
		if m.isGone(id) {
			return m.had[id] >= index
		}
		return durable[serverOf(id)] >= index
	}
	if index <= m.soleUntil && has(m.sole) { // that change has no joint phase
		return true
	}
	return m.conf == nil || slices.ContainsFunc(halves(m.conf), func(voters []uint64) bool { return most(voters, has) })
}

// quorum says whether a set of servers can elect a leader: by the group as it is, and as each of them knows it. Who has not heard of the end of a change
// still needs the voters from before it.
func (m *membersChecker) quorum(set int, known func(server int) *raftpb.ConfState) bool {
	has := func(id uint64) bool { return !m.isGone(id) && set>>serverOf(id)&1 == 1 }
	elects := func(conf *raftpb.ConfState) bool {
		return conf == nil || !slices.ContainsFunc(halves(conf), func(voters []uint64) bool { return !most(voters, has) })
	}
	for server := range bits.Len(uint(set)) {
		if set>>server&1 == 1 && !elects(known(server)) {
			return false
		}
	}
	return m.conf != nil && elects(m.conf)
}

// votes says whether a member may have a say in who leads. Whoever gets a vote later has the log by then.
func (m *membersChecker) votes(id uint64) bool {
	return m.conf != nil && slices.Contains(slices.Concat(halves(m.conf)...), id)
}

// belongs says whether a member counts as one for all that is known.
func (m *membersChecker) belongs(id uint64) bool {
	return m.conf != nil && !m.isGone(id) && slices.Contains(slices.Concat(append(halves(m.conf), m.conf.GetLearners())...), id)
}

func most(ids []uint64, has func(id uint64) bool) bool {
	n := 0
	for _, id := range ids {
		n += int(b2u(has(id)))
	}
	return n > len(ids)/2
}

// says looks at a message to another member.
func (m *membersChecker) says(s *server, data []byte) {
	// A PeerMessage with a raftpb.Message begins with the field, its length, and that message's type.
	if len(data) < 4 || data[0] != 0x0a {
		return
	}
	at := 1
	for at < len(data)-2 && data[at] >= 0x80 {
		at++
	}
	if data[at+1] != 0x08 || raftpb.MessageType(data[at+2]) != raftpb.MessageType_MsgVoteResp {
		return
	}
	m.w.checked("G5 memory")
	if m.isGone(s.member()) && !s.isOld { // who was put back does not know it yet, and nobody listens
		m.w.fail("G5", "server %d votes as member %d, whose directory is lost: it may have voted for another one", s.id, s.member())
	}
}

// leads is called when a server begins to lead, with the group as it knows it. One that is to leave may do so until it has heard that the change of
// the group has ended.
func (m *membersChecker) leads(member, term uint64, known *raftpb.ConfState) {
	counts := slices.Contains(slices.Concat(append(halves(m.conf), halves(known)...)...), member)
	if m.removed[member] && !counts || m.isGone(member) {
		m.w.fail("G5", "member %d leads in term %d, and is none any more", member, term)
	}
}

// incomplete says what keeps a server from being a member, or the group from being as strong as its servers allow.
func (m *membersChecker) incomplete(s *server, all []*server) string {
	conf := s.node.Members()
	if len(conf.GetVotersOutgoing()) > 0 || len(conf.GetVoters())+len(conf.GetLearners()) != len(all) || len(conf.GetVoters())%2 == 0 {
		return fmt.Sprintf("server %d knows the members {%v}", s.id, conf)
	}
	if len(conf.GetVoters()) != len(all)-1+len(all)%2 {
		return fmt.Sprintf("of %d servers {%v} vote", len(all), conf)
	}
	table := s.node.Core().Members().GetMembers()
	for _, senior := range table[:min(len(table), len(conf.GetVoters()))] {
		if !slices.Contains(conf.GetVoters(), senior.GetId()) {
			return fmt.Sprintf("member %d is a learner, and a member that came later has its vote", senior.GetId())
		}
	}
	for _, o := range all {
		if id := o.member(); !slices.Contains(conf.GetVoters(), id) && !slices.Contains(conf.GetLearners(), id) {
			return fmt.Sprintf("server %d does not know member %d", s.id, id)
		}
	}
	return ""
}
