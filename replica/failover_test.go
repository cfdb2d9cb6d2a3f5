package replica_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica"
)

// raftMessages are those that a member has sent since the last time.
func (m *member) raftMessages() (sent []*raftpb.Message) {
	m.t.Helper()
	for _, f := range m.peers {
		p, r := &dlmv1.PeerMessage{}, &raftpb.Message{}
		m.ok(p.UnmarshalVT(f.Data))
		if len(p.GetRaft()) == 0 {
			continue
		}
		m.ok(proto.Unmarshal(p.GetRaft(), r))
		sent = append(sent, r)
	}
	m.peers = nil
	return sent
}

func (m *member) receiveRaft(r *raftpb.Message) {
	m.t.Helper()
	m.deliverRaft(r)
	m.settle()
}

func (m *member) deliverRaft(r *raftpb.Message) {
	m.t.Helper()
	raw, err := proto.Marshal(r)
	m.ok(err)
	data, err := (&dlmv1.PeerMessage{Raft: raw}).MarshalVT()
	m.ok(err)
	m.node.ReceivePeer(m.now, r.GetFrom(), data)
}

// Who has just voted for another member does not stand for election before that one could say that it leads: it would depose it.
func TestVoterLetsItsCandidateLead(t *testing.T) {
	g := newGroup(t, 5, replica.Config{})
	leader := g.leader()
	g.advance(time.Second)
	candidate, voter := uint64(1), uint64(5) // its turn comes last: 30 ms after the leader's end
	if leader == voter {
		voter--
	} else if leader == candidate {
		candidate++
	}
	m := g.member(voter)
	m.raftMessages()
	m.node.PeerLost(g.now, leader)
	m.settle()
	stands := func(wait time.Duration) (at time.Duration) {
		for end := m.now + wait; m.now < end; {
			m.now += time.Millisecond
			m.settle()
			for _, r := range m.raftMessages() {
				if r.GetType() == raftpb.MessageType_MsgPreVote {
					return m.now
				}
			}
		}
		return 0
	}
	if at := stands(28 * time.Millisecond); at != 0 {
		t.Fatalf("it stands after %v", at-g.now)
	}
	term := m.node.Term()
	m.receiveRaft(&raftpb.Message{
		Type: raftpb.MessageType_MsgVote.Enum(), From: new(candidate), To: new(voter), Term: new(term + 1), Index: new(m.node.Applied()), LogTerm: new(term),
	})
	voted := m.now
	if sent := m.raftMessages(); len(sent) != 1 || sent[0].GetType() != raftpb.MessageType_MsgVoteResp || sent[0].GetReject() {
		t.Fatalf("it answers %v", sent)
	}
	if at := stands(time.Second); at < voted+200*time.Millisecond {
		t.Errorf("it stands %v after its vote", at-voted)
	}
}

// Raft drops the call to campaign while a committed membership change is not applied. The commit and
// the call can arrive in one turn.
func TestSuccessorAppliesAChangeBeforeItCampaigns(t *testing.T) {
	g := three(t)
	leader := g.leader()
	id := leader%3 + 1
	m := g.member(id)
	before, term := m.node.Applied(), m.node.Term()
	g.alter = func(to uint64, data []byte) []byte {
		p, r := &dlmv1.PeerMessage{}, &raftpb.Message{}
		m.ok(p.UnmarshalVT(data))
		m.ok(proto.Unmarshal(p.GetRaft(), r))
		if to == id && (r.GetCommit() > before || len(p.GetRaft()) == 0) {
			return nil
		}
		return data
	}
	g.join("four")
	g.advance(200 * time.Millisecond)
	if committed := g.member(leader).node.Applied(); committed == before || m.node.Applied() != before {
		t.Fatalf("it has applied %d of %d, want %d", m.node.Applied(), committed, before)
	}

	m.raftMessages()
	m.deliverRaft(&raftpb.Message{
		Type: raftpb.MessageType_MsgHeartbeat.Enum(), From: new(leader), To: new(id), Term: new(term), Commit: new(before + 1),
	})
	m.receiveRaft(&raftpb.Message{Type: raftpb.MessageType_MsgTimeoutNow.Enum(), From: new(leader), To: new(id), Term: new(term)})
	sent := m.raftMessages()
	if !slices.ContainsFunc(sent, func(r *raftpb.Message) bool { return r.GetType() == raftpb.MessageType_MsgVote }) {
		t.Errorf("it asks for no vote: %v", sent)
	}
}

// Whom the leader hands over to stands for election once, and waits for the votes.
func TestSuccessorCampaignsOnce(t *testing.T) {
	g := newGroup(t, 5, replica.Config{})
	leader := g.leader()
	g.advance(time.Second)
	for id := uint64(1); id <= 5; id++ {
		if id == leader {
			continue
		}
		m := g.member(id)
		m.raftMessages()
		m.receiveRaft(&raftpb.Message{Type: raftpb.MessageType_MsgTimeoutNow.Enum(), From: new(leader), To: new(id), Term: new(m.node.Term())})
		m.advance(200 * time.Millisecond)
		sent := m.raftMessages()
		for _, r := range sent {
			if r.GetType() != raftpb.MessageType_MsgVote {
				t.Errorf("member %d sends %v", id, r)
			}
		}
		if len(sent) != 4 {
			t.Errorf("member %d asks for %d votes", id, len(sent))
		}
	}
}

// pauseInWrite stops all processes for a while during a follower's write, and then crashes the leader.
func (g *group) pauseInWrite(leader, follower uint64, pause time.Duration) {
	g.t.Helper()
	m := g.member(follower)
	g.alter = func(to uint64, data []byte) []byte {
		if to != follower {
			return data
		}
		m.node.ReceivePeer(g.now, leader, data)
		e := m.node.Flush(g.now)
		m.peers = append(m.peers, e.Peers...)
		if e.Log != nil {
			g.alter = nil
			g.now += pause
			m.node.LogDone(g.now, e.Log.Run(m.st))
			g.crash(leader)
		}
		return nil
	}
	old := g.member(leader)
	old.node.Connect(g.now, 1)
	open := &dlmv1.Request{Op: &dlmv1.Request_Open{Open: &dlmv1.Open{Key: make16(1)}}}
	old.node.Receive(g.now, 1, &dlmv1.ClientFrame{Requests: []*dlmv1.Request{open}})
	g.settle()
	if g.alter != nil {
		g.t.Fatal("the follower has written nothing")
	}
}

// A follower's last write has seemed to take seconds. No later write corrects that, because the
// request for its vote is lost.
func TestOldSlowWriteDoesNotDelayTheNextElection(t *testing.T) {
	g := newGroup(t, 3, replica.Config{})
	leader := g.leader()
	g.advance(time.Second)
	_, paused := g.followers(leader)
	g.pauseInWrite(leader, paused, 5*time.Second)
	var lostAt time.Duration
	g.alter = func(_ uint64, data []byte) []byte {
		p, r := &dlmv1.PeerMessage{}, &raftpb.Message{}
		g.member(paused).ok(errors.Join(p.UnmarshalVT(data), proto.Unmarshal(p.GetRaft(), r)))
		if lostAt == 0 && r.GetType() == raftpb.MessageType_MsgVote {
			lostAt = g.now
			return nil
		}
		return data
	}
	g.leader()
	if took := g.now - lostAt; lostAt == 0 || took > 2*time.Second {
		t.Errorf("a leader is elected %v after the lost request", took)
	}
}

// A failed campaign is repeated soon: the others may not have known yet that the leader is gone.
func TestFailedCampaignIsRepeated(t *testing.T) {
	g := newGroup(t, 3, replica.Config{})
	leader := g.leader()
	g.advance(time.Second)
	m := g.member(leader%3 + 1)
	m.raftMessages()
	m.node.PeerLost(g.now, leader)
	asked := 0
	for range 200 {
		m.now += time.Millisecond
		m.settle()
		for _, r := range m.raftMessages() {
			if r.GetType() == raftpb.MessageType_MsgPreVote && r.GetTo() != leader {
				asked++
			}
		}
	}
	if asked < 4 {
		t.Errorf("it asked for votes %d times within 200 ms", asked)
	}
}

// A split vote does not repeat forever, because the candidate that is later in the order waits longer.
func TestCampaignsAreStaggered(t *testing.T) {
	g := newGroup(t, 3, replica.Config{})
	leader := g.leader()
	g.advance(time.Second)
	var waits []time.Duration
	for id := uint64(1); id <= 3; id++ {
		if id == leader {
			continue
		}
		m := g.member(id)
		m.raftMessages()
		m.node.PeerLost(g.now, leader)
		var stood []time.Duration
		for range 150 {
			m.now += time.Millisecond
			m.settle()
			for _, r := range m.raftMessages() {
				if r.GetType() == raftpb.MessageType_MsgPreVote && r.GetTo() != leader {
					stood = append(stood, m.now)
				}
			}
		}
		if len(stood) < 2 {
			t.Fatalf("member %d stands %d times", id, len(stood))
		}
		waits = append(waits, stood[1]-stood[0])
	}
	if d := waits[1] - waits[0]; d < 10*time.Millisecond {
		t.Errorf("they stand again after %v", waits)
	}
}

// Two members with the same turn split the votes of a cluster of five.
func TestRestartedFollowerKeepsItsTurn(t *testing.T) {
	g := newGroup(t, 3, replica.Config{})
	leader := g.leader()
	low, high := g.followers(leader)
	second := g.member(high)
	g.crash(low)
	second.node.PeerLost(g.now, low)
	g.restart(low)
	g.advance(time.Second)
	second.node.PeerLost(g.now, leader)
	second.settle()
	if len(second.raftMessages()) != 0 {
		t.Errorf("member %d campaigns in the turn of member %d", high, low)
	}
	if !second.node.Ready() {
		t.Errorf("member %d is not ready, although it has a quorum with member %d", high, low)
	}
}

// followers returns the two other members of a group of three, in the order of their IDs.
func (g *group) followers(leader uint64) (low, high uint64) {
	a, b := leader%3+1, (leader+1)%3+1
	return min(a, b), max(a, b)
}

func TestCrossingPreVotesElectOneLeader(t *testing.T) {
	g := newGroup(t, 3, replica.Config{})
	leader := g.leader()
	g.advance(time.Second)
	low, high := g.followers(leader)
	term := g.member(leader).node.Term()
	g.crash(leader)
	for _, id := range []uint64{low, high} {
		g.member(id).node.PeerLost(g.now, leader)
		g.member(id).advance(15 * time.Millisecond) // both have asked, and nothing has arrived
	}
	g.now += 15 * time.Millisecond
	g.settle()
	if n := g.member(low).node; !n.Leading() || n.Term() != term+1 {
		t.Errorf("member %d leads: %v, in term %d after %d", low, n.Leading(), n.Term(), term)
	}
}

// The rival may have a quorum of pre-votes too, so asking for votes at once could split them.
func TestVotesWaitForTheRivalsAnswer(t *testing.T) {
	g := newGroup(t, 5, replica.Config{})
	leader := g.leader()
	g.advance(time.Second)
	ids := slices.DeleteFunc([]uint64{1, 2, 3, 4, 5}, func(id uint64) bool { return id == leader })
	self, rival, others := ids[0], ids[1], ids[2:]
	m, term := g.member(self), g.member(leader).node.Term()
	m.node.PeerLost(g.now, leader)
	m.advance(15 * time.Millisecond)
	sent := m.raftMessages()
	if len(sent) == 0 || sent[0].GetType() != raftpb.MessageType_MsgPreVote {
		t.Fatalf("the member sends %v, want requests for pre-votes", sent)
	}
	grant := func(from uint64) {
		m.receiveRaft(&raftpb.Message{Type: raftpb.MessageType_MsgPreVoteResp.Enum(), From: &from, To: &self, Term: new(term + 1)})
	}
	asksForVotes := func() bool {
		return slices.ContainsFunc(m.raftMessages(), func(r *raftpb.Message) bool { return r.GetType() == raftpb.MessageType_MsgVote })
	}

	crossing := sent[0]
	crossing.From, crossing.To = &rival, &self
	m.receiveRaft(crossing)
	for _, id := range others {
		grant(id)
	}
	if asksForVotes() {
		t.Fatal("the member asks for votes before its rival has answered")
	}
	grant(rival)
	if !asksForVotes() {
		t.Error("the member does not ask for votes after its rival has answered")
	}
}

// A request that comes before a member has noticed the failure is answered when it does.
func TestEarlyPreVoteIsKept(t *testing.T) {
	g := newGroup(t, 3, replica.Config{})
	leader := g.leader()
	g.advance(time.Second)
	low, high := g.followers(leader)
	g.crash(leader)
	for _, id := range []uint64{low, high} {
		g.member(id).node.PeerLost(g.now, leader)
		g.settle()
	}
	if !g.member(low).node.Leading() {
		t.Errorf("member %d has to ask again", low)
	}
}

// Heartbeats overtake appends, and Raft repeats a probe after each of them.
func TestLargeEntryIsNotRepeatedWithEachHeartbeat(t *testing.T) {
	g := newGroup(t, 3, replica.Config{})
	leader := g.leader()
	slow, _ := g.followers(leader)
	s := g.open(leader, 1, 1)
	token := g.call(leader, 1, acquire(s, 1, "l")).GetToken()
	g.alter = func(to uint64, data []byte) []byte {
		if to == slow && len(data) > 100_000 {
			return nil
		}
		return data
	}
	g.call(leader, 1, appendTo(s, 2, "f", "l", token, strings.Repeat("x", 100_000)))

	// From the rejection on, the slow member's appends are stuck in a queue.
	rejected, copies := false, 0
	g.alter = func(to uint64, data []byte) []byte {
		p, r := &dlmv1.PeerMessage{}, &raftpb.Message{}
		g.member(to).ok(errors.Join(p.UnmarshalVT(data), proto.Unmarshal(p.GetRaft(), r)))
		if rejected = rejected || r.GetReject(); !rejected || to != slow || r.GetType() != raftpb.MessageType_MsgApp {
			return data
		}
		copies += len(r.GetEntries())
		return nil
	}
	g.advance(time.Second)
	if !rejected || copies > 0 {
		t.Errorf("rejected: %v; %d copies were sent", rejected, copies)
	}
	g.alter = nil
	g.advance(time.Second)
	if got, want := g.member(slow).node.Applied(), g.member(leader).node.Applied(); got != want {
		t.Errorf("the member has applied %d of %d entries", got, want)
	}
}

// The leader restarts unnoticed, and its log is too short to win. Its pre-votes are no heartbeats.
func TestFormerLeaderDoesNotKeepItsFollowers(t *testing.T) {
	g := newGroup(t, 3, replica.Config{})
	leader := g.leader()
	g.advance(time.Second)
	g.wantSuccessorDespitePreVotes(leader, g.member(leader).node.Term()+1)
}

// A leader that has restarted from an older copy asks for the term that it led, which shows no resignation.
func TestRolledBackLeaderDoesNotKeepItsFollowers(t *testing.T) {
	g := newGroup(t, 3, replica.Config{})
	leader := g.leader()
	g.advance(time.Second)
	g.wantSuccessorDespitePreVotes(leader, g.member(leader).node.Term())
}

// wantSuccessorDespitePreVotes replaces the leader by a stream of its requests for pre-votes in a term.
func (g *group) wantSuccessorDespitePreVotes(leader, term uint64) {
	g.t.Helper()
	low, high := g.followers(leader)
	g.crash(leader)
	for range 7 {
		for _, id := range []uint64{low, high} {
			g.member(id).deliverRaft(&raftpb.Message{Type: raftpb.MessageType_MsgPreVote.Enum(), From: &leader, To: &id, Term: &term})
		}
		g.advance(100 * time.Millisecond)
	}
	if !g.member(low).node.Leading() && !g.member(high).node.Leading() {
		g.t.Error("nobody leads")
	}
}

// A leader that asks for pre-votes has stepped down, so its followers need not wait for a timeout.
func TestPreVoteOfTheLeaderEndsItsLeadership(t *testing.T) {
	g := newGroup(t, 3, replica.Config{})
	leader := g.leader()
	g.advance(time.Second)
	low, high := g.followers(leader)
	follower, term := g.member(low), g.member(leader).node.Term()
	ask := func(from, term uint64) {
		follower.deliverRaft(&raftpb.Message{Type: raftpb.MessageType_MsgPreVote.Enum(), From: &from, To: &low, Term: &term})
	}

	ask(leader, term) // a late copy from before its election
	ask(high, term+1)
	if got := follower.node.Leader(); got != leader {
		t.Fatalf("the member follows %d, want %d", got, leader)
	}
	ask(leader, term+1)
	if got := follower.node.Leader(); got != 0 {
		t.Fatalf("the member still follows %d", got)
	}
	follower.deliverRaft(&raftpb.Message{Type: raftpb.MessageType_MsgApp.Enum(), From: &leader, To: &low, Term: &term})
	if got := follower.node.Leader(); got != 0 {
		t.Fatalf("after a late append, the member follows %d again", got)
	}

	next := term + 1
	follower.deliverRaft(&raftpb.Message{Type: raftpb.MessageType_MsgHeartbeat.Enum(), From: &leader, To: &low, Term: &next})
	follower.deliverRaft(&raftpb.Message{Type: raftpb.MessageType_MsgApp.Enum(), From: &leader, To: &low, Term: &term})
	if got := follower.node.Leader(); got != leader {
		t.Errorf("after a late append, the member follows %d, and not the leader of the next term", got)
	}
}

func TestLateAppendLeavesTheNextLeader(t *testing.T) {
	g := newGroup(t, 3, replica.Config{})
	leader := g.leader()
	g.advance(time.Second)
	low, high := g.followers(leader)
	term := g.member(leader).node.Term()
	g.crash(leader)
	g.member(low).node.PeerLost(g.now, leader)
	g.member(high).node.PeerLost(g.now, leader)
	g.advance(100 * time.Millisecond)
	m := g.member(high)
	m.receiveRaft(&raftpb.Message{Type: raftpb.MessageType_MsgApp.Enum(), From: new(leader), To: new(high), Term: new(term)})
	if got := m.node.Leader(); got != low {
		t.Errorf("it follows member %d instead of %d", got, low)
	}
}

// A member may hear the successor in the same step in which it finds that the old leader has failed.
func TestLateSuspicionLeavesTheNextLeader(t *testing.T) {
	const tick = 10 * time.Millisecond
	// alone returns a follower that hears nothing more, its leader, and a successor's heartbeat.
	alone := func() (*member, uint64, *raftpb.Message) {
		g := newGroup(t, 3, replica.Config{})
		leader := g.leader()
		g.advance(time.Second)
		low, high := g.followers(leader)
		term := g.member(leader).node.Term() + 1
		beat := &raftpb.Message{Type: raftpb.MessageType_MsgHeartbeat.Enum(), From: &low, To: &high, Term: &term}
		return g.member(high), leader, beat
	}
	step := func(m *member) {
		m.now += tick
		m.settle()
	}
	timeout := 0
	for m, _, _ := alone(); m.node.Leader() != 0; timeout++ {
		step(m)
	}

	for _, exited := range []bool{false, true} {
		m, leader, beat := alone()
		for range timeout - 1 {
			step(m)
		}
		m.deliverRaft(beat)
		if exited {
			m.node.PeerLost(m.now, leader)
		}
		step(m)
		if got := m.node.Leader(); got != beat.GetFrom() {
			t.Errorf("exited: %t: it follows member %d instead of %d", exited, got, beat.GetFrom())
		}
	}
}

// A deposed leader has the longest log. It must leave the election to the others if they are prompt
// and it is starved, but only for a while, because they may need that log.
func TestStarvedLeaderCampaignsLast(t *testing.T) {
	for _, c := range []struct {
		name        string
		all         bool
		least, most time.Duration
	}{
		{"only the leader is starved", false, 2 * time.Second, 4 * time.Second},
		{"all members are starved", true, 0, 500 * time.Millisecond},
	} {
		g := newGroup(t, 3, replica.Config{})
		leader := g.leader()
		m := g.member(leader)
		starved := []*member{m}
		if c.all {
			starved = g.members
		}
		for range 60 { // long enough to notice, and too short to hand over
			for _, s := range starved {
				s.node.SetDelay(150 * time.Millisecond)
				s.node.SetCPUTime(g.now, 0)
			}
			g.advance(50 * time.Millisecond)
		}
		m.receiveRaft(&raftpb.Message{
			Type: raftpb.MessageType_MsgAppResp.Enum(), From: new(leader%3 + 1), To: new(leader), Term: new(m.node.Term() + 1),
		})
		isPreVote := func(r *raftpb.Message) bool { return r.GetType() == raftpb.MessageType_MsgPreVote }
		for m.now <= g.now+c.most && !slices.ContainsFunc(m.raftMessages(), isPreVote) {
			m.advance(10 * time.Millisecond)
		}
		if after := m.now - g.now; after < c.least || after > c.most {
			t.Errorf("%s: it campaigns after %v, want %v to %v", c.name, after, c.least, c.most)
		}
	}
}
