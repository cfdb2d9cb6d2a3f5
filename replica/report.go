package replica

import (
	"cmp"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica/internal/placement"
)

// Members regularly tell the leader what the log does not have: their address, their version, the
// state of their disk. The leader answers whether it considers them healthy, so a member's readiness
// rests on the same judgement as its promotion.

const (
	reportEvery = time.Second
	// reportSoon is how often a member reports that has not caught up.
	reportSoon = 100 * time.Millisecond
	// answerLife is how long the leader's answer counts. If no other follows, it cannot hear this member.
	answerLife = 3 * reportEvery
)

// reports are what this node has heard from the others, and what it has told.
type reports struct {
	heard map[uint64]report
	at    time.Duration // when to tell again; for a leader, since when it knows that it leads
	to    uint64        // the leader that was told last
	sync  time.Duration // the sync time that it was told

	told       uint64        // position that the leader had last
	caught     bool          // the leader considers this node healthy,
	answeredAt time.Duration // as of this time
}

type report struct {
	*dlmv1.PeerReport
	at time.Duration
}

// self is what this member says of itself.
func (n *Node) self() *dlmv1.Member {
	if n.cfg.Self != nil {
		return n.cfg.Self
	}
	return &dlmv1.Member{Id: n.cfg.MemberID}
}

func (n *Node) newReport() *dlmv1.PeerReport {
	return &dlmv1.PeerReport{
		Member: n.self(), Version: n.cfg.Version, DiskLevel: uint64(n.space.level), DiskFree: n.space.free, Index: n.applied,
		BatchVersion: n.newest, Digest: n.digests.Own(), Agreed: n.digests.Agreed(), Unready: !n.Ready(),
		SyncNanos: uint64(n.log.syncTime(n.now)), CooldownNanos: uint64(n.members.monitor.Cooldown(n.now)),
	}
}

// report tells the leader, if it is time to.
func (n *Node) report() {
	if !n.peers.several || n.now < n.peers.tickAt {
		return
	}
	r := &n.members.reports
	leader := n.Leader()
	if leader != r.to {
		r.to, r.at, r.told, r.caught = leader, n.now, 0, false
	}
	if leader == 0 && n.now >= r.at && n.hasMoved(n.self()) {
		// The leader may have joined after this member's last entry. Then neither can dial the other.
		r.at = n.now + reportEvery
		n.tell(0, &dlmv1.PeerMessage{Report: n.newReport()})
	}
	ready := &n.members.readiness
	sync := n.log.syncTime(n.now)
	news := ready.reported != ready.ready || sync >= r.sync+placement.LongWrite
	if leader == 0 || leader == n.cfg.MemberID || n.now < r.at && !news {
		return
	}
	r.at, r.sync, ready.reported = n.now+reportEvery, sync, ready.ready
	if !n.CaughtUp() || !ready.ready {
		r.at = n.now + reportSoon
	}
	n.tell(leader, &dlmv1.PeerMessage{Report: n.newReport()})
}

// reported takes what another member has told.
func (n *Node) reported(from uint64, p *dlmv1.PeerReport) {
	r := &n.members.reports
	if n.hasMoved(p.GetMember()) {
		n.passOnAddress(from, p)
	}
	if p.GetMember().GetId() != from || !isMember(n.members.conf, from) {
		return
	}
	if r.heard == nil {
		r.heard = map[uint64]report{}
	}
	r.heard[from] = report{p, n.now}
	n.heardDigests(from, p)
	switch {
	case n.leading:
		answer, view := n.newReport(), n.placementView()
		answer.Healthy = new(view.Healthy[from])
		answer.PromotionPending = p.GetUnready() && view.PromotionPending(from)
		n.tell(from, &dlmv1.PeerMessage{Report: answer})
	case from == r.to:
		if ready := &n.members.readiness; p.GetPromotionPending() {
			ready.settledAt = 0
		} else if ready.settledAt == 0 {
			ready.settledAt = p.GetIndex()
		}
		r.caught = p.GetHealthy()
		if p.Healthy == nil { // an older release does not say
			r.caught = n.applied >= cmp.Or(r.told, p.GetIndex())
		}
		r.told, r.answeredAt = p.GetIndex(), n.now
	}
}

// hasMoved reports whether a member has another address than the membership table says.
func (n *Node) hasMoved(m *dlmv1.Member) bool {
	recorded := n.roster().record(m.GetId()).GetAddress()
	return recorded != "" && recorded != m.GetAddress()
}

// passOnAddress forwards the report of a member that has moved to the leader, which then dials it.
func (n *Node) passOnAddress(from uint64, p *dlmv1.PeerReport) {
	moved, leader := p.GetMember(), n.Leader()
	switch direct := moved.GetId() == from; {
	case n.leading && !direct:
		n.tellAt(moved.GetAddress(), moved.GetId(), &dlmv1.PeerMessage{Report: n.newReport()})
	case direct && leader != 0 && leader != from && leader != n.cfg.MemberID:
		n.tell(leader, &dlmv1.PeerMessage{Report: p})
	}
}

// CaughtUp reports whether this node leads, or knows a leader that considers it healthy.
func (n *Node) CaughtUp() bool {
	r := &n.members.reports
	return n.leading || r.caught && r.to == n.Leader() && n.now < r.answeredAt+answerLife
}
