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
	"dlm/core"
	"dlm/replica"
	"dlm/wal"
)

// group is several members whose messages arrive at once, unless one of the two is down or cut off.
type group struct {
	t       *testing.T
	members []*member // member i+1
	down    map[uint64]bool
	cut     map[uint64]bool
	now     time.Duration
	chance  uint32                              // for the number of each start of who joins; 0 = they have none
	alter   func(to uint64, data []byte) []byte // a message on its way, if set; nil: it is lost
}

func newGroup(t *testing.T, size int, cfg replica.Config) *group {
	t.Helper()
	g := &group{t: t, down: map[uint64]bool{}, cut: map[uint64]bool{}}
	var voters []uint64
	for i := range size {
		voters = append(voters, uint64(i+1))
	}
	for _, id := range voters {
		cfg.MemberID = id
		g.members = append(g.members, newVoter(t, cfg, voters...))
	}
	return g
}

func (g *group) member(id uint64) *member { return g.members[id-1] }

// settle delivers messages until none is left.
func (g *group) settle() {
	g.t.Helper()
	for again := true; again; {
		again = false
		for i, m := range g.members {
			from := uint64(i + 1)
			if g.down[from] {
				continue
			}
			m.now = g.now
			m.settle()
			frames := m.peers
			m.peers = nil
			for _, f := range frames {
				for j := range g.members {
					to := uint64(j + 1)
					if f.To != 0 && f.To != to || to == from || g.down[to] || g.cut[to] || g.cut[from] {
						continue
					}
					data := slices.Clone(f.Data)
					if g.alter != nil {
						data = g.alter(to, data)
					}
					if again = true; data != nil {
						g.member(to).node.ReceivePeer(g.now, from, data)
					}
				}
			}
		}
	}
}

func (g *group) advance(d time.Duration) {
	g.t.Helper()
	for end := g.now + d; g.now < end; {
		g.now += 10 * time.Millisecond
		g.settle()
	}
}

// leader lets time pass until a member that is up and not cut off leads.
func (g *group) leader() uint64 {
	g.t.Helper()
	for range 1000 {
		for i, m := range g.members {
			if id := uint64(i + 1); !g.down[id] && !g.cut[id] && m.node.Leading() {
				return id
			}
		}
		g.advance(10 * time.Millisecond)
	}
	g.t.Fatal("nobody leads after ten seconds")
	return 0
}

func (g *group) crash(id uint64) {
	g.down[id] = true
	g.member(id).disk.PowerCut()
}

func (g *group) restart(id uint64) {
	g.t.Helper()
	g.down[id] = false
	m := g.member(id)
	m.now, m.peers = g.now, nil
	m.start()
}

// call sends a request to a member and gives its one answer.
func (g *group) call(id, conn uint64, r *dlmv1.Request) *dlmv1.Answer {
	g.t.Helper()
	m := g.member(id)
	before := len(m.answers(conn))
	g.now += time.Millisecond
	m.node.Receive(g.now, conn, &dlmv1.ClientFrame{Requests: []*dlmv1.Request{r}})
	g.settle()
	all := m.answers(conn)
	if len(all) != before+1 {
		g.t.Fatalf("%d answers to %v", len(all)-before, r)
	}
	return all[len(all)-1]
}

func (g *group) open(id, conn uint64, key byte) uint64 {
	g.t.Helper()
	g.member(id).node.Connect(g.now, conn)
	a := g.call(id, conn, &dlmv1.Request{Op: &dlmv1.Request_Open{Open: &dlmv1.Open{Key: make16(key)}}})
	if a.GetReason() != 0 || a.GetSession() == 0 {
		g.t.Fatalf("open: %v", a)
	}
	return a.GetSession()
}

// A group goes on without its leader: what was granted stays granted, a duplicate gets the first result, and the old leader
// catches up.
func TestFailover(t *testing.T) {
	for _, size := range []int{3, 5} {
		g := newGroup(t, size, replica.Config{})
		first := g.leader()
		s := g.open(first, 1, 1)
		granted := g.call(first, 1, acquire(s, 1, "l"))
		if granted.GetToken() == 0 {
			t.Fatalf("not granted: %v", granted)
		}
		g.crash(first)
		second := g.leader()
		g.member(second).node.Connect(g.now, 2)
		if again := g.call(second, 2, acquire(s, 1, "l")); again.GetToken() != granted.GetToken() {
			t.Errorf("the first leader said %v, the second %v", granted, again)
		}
		if other := g.call(second, 2, acquire(s, 2, "m")); other.GetToken() <= granted.GetToken() {
			t.Errorf("token %d was followed by %v", granted.GetToken(), other)
		}
		g.restart(first)
		g.advance(time.Second)
		for i, m := range g.members {
			if m.node.Applied() != g.member(second).node.Applied() {
				t.Errorf("member %d has applied the log up to %d, the leader up to %d", i+1, m.node.Applied(), g.member(second).node.Applied())
			}
		}
	}
}

// Entries of a leader that was cut off are replaced by those of its successor, in its log too.
func TestCutOffLeaderGivesWay(t *testing.T) {
	g := newGroup(t, 3, replica.Config{})
	first := g.leader()
	s := g.open(first, 1, 1)
	g.cut[first] = true
	old := g.member(first)
	old.node.Receive(g.now, 1, &dlmv1.ClientFrame{Requests: []*dlmv1.Request{acquire(s, 1, "lost")}})
	g.settle()
	if n := len(old.answers(1)); n != 1 {
		t.Fatalf("%d answers without a majority, wanted that of the open only", n)
	}
	second := g.leader()
	g.member(second).node.Connect(g.now, 2)
	granted := g.call(second, 2, acquire(s, 1, "kept"))
	g.cut[first] = false
	g.advance(2 * time.Second)
	if old.node.Leading() || old.hung != 1 {
		t.Errorf("the old leader leads: %v; it closed its clients' connections %d times", old.node.Leading(), old.hung)
	}
	g.crash(first)
	g.restart(first)
	g.advance(time.Second)
	for i, m := range g.members {
		a, _ := m.node.Core().Lookup(acquire(s, 1, "kept"))
		if a.GetToken() != granted.GetToken() {
			t.Errorf("member %d knows %v, granted was %v", i+1, a, granted)
		}
	}
}

// catchUp has a member miss what two snapshots cover, and lets it catch up. Its disk stops after so many operations; -1 = never.
// It returns the number of operations that catching up took.
func catchUp(t *testing.T, stopAfter int) int {
	g := newGroup(t, 3, replica.Config{SnapshotBytes: 8 << 10, SnapshotSlice: 4})
	leader := g.leader()
	s := g.open(leader, 1, 1)
	token := g.call(leader, 1, acquire(s, 1, "l")).GetToken()
	seq, want := uint64(1), map[string]string{}
	write := func(file string, times int) {
		for range times {
			seq++
			data := strings.Repeat(string(rune('a'+seq%26)), 700)
			if a := g.call(leader, 1, appendTo(s, seq, file, "l", token, data)); a.GetReason() != 0 {
				t.Fatalf("append: %v", a)
			}
			want[file] += data
		}
	}
	write("old", 3)
	away := leader%3 + 1
	g.crash(away)
	write("old", 20)
	write("new", 20)
	g.restart(away)
	m := g.member(away)
	before := m.disk.Ops()
	if stopAfter >= 0 {
		m.disk.StopAfter(stopAfter)
	}
	for i := 0; i < 300 && m.err == nil; i++ {
		g.advance(10 * time.Millisecond)
	}
	took := m.disk.Ops() - before
	if m.err != nil {
		g.crash(away)
		g.restart(away)
		g.advance(3 * time.Second)
	}
	write("new", 1)
	g.advance(time.Second)
	if stopAfter < 0 && m.restarts == 0 || m.node.Applied() != g.member(leader).node.Applied() {
		t.Fatalf("stopped after %d operations: the member has applied the log up to %d, the leader up to %d", stopAfter, m.node.Applied(), g.member(leader).node.Applied())
	}
	for name, data := range want {
		r, ok := m.node.Core().File(name)
		if !ok || r.Length != uint64(len(data)) {
			t.Fatalf("file %q: %+v, %v, wanted %d bytes", name, r, ok, len(data))
		}
		got, err := m.st.ReadFile(r.ID, r.Length, r.TailCRC, 0, r.Length)
		if err != nil || string(got) != data {
			t.Fatalf("stopped after %d operations: file %q has other bytes: %v", stopAfter, name, err)
		}
	}
	return took
}

// A member that was away while the others took snapshots gets the newest one, and of the files what it lacks.
func TestCatchUp(t *testing.T) { catchUp(t, -1) }

// Wherever the power goes meanwhile, the member catches up afterwards.
func TestCatchUpSurvivesACrash(t *testing.T) {
	stride := 1
	if testing.Short() {
		stride = 5
	}
	for n := 0; n < catchUp(t, -1); n += stride {
		catchUp(t, n)
	}
}

// Two of three that work are enough, also if one of them is so far behind that the other has no entries for it: it catches up before the new
// leader can log anything.
func TestMemberFarBehindCompletesAMajority(t *testing.T) {
	g := newGroup(t, 3, replica.Config{SnapshotBytes: 8 << 10, SnapshotSlice: 4})
	first := g.leader()
	s := g.open(first, 1, 1)
	away := first%3 + 1
	g.crash(away)
	for seq := uint64(1); seq <= 60; seq++ {
		g.call(first, 1, release(s, seq, "l", 1))
	}
	g.crash(first)
	g.restart(away)
	g.leader()
}

// A leader without a majority logs one entry for a deadline that has passed, and not one for each look at the clock.
func TestDeadlineIsProposedOnce(t *testing.T) {
	g := newGroup(t, 3, replica.Config{})
	first := g.leader()
	g.open(first, 1, 1)
	m := g.member(first)
	due, _ := m.node.Core().NextDeadline()
	g.advance(time.Duration(due-m.node.Core().Now()) - 50*time.Millisecond)
	for id := range uint64(3) {
		g.cut[id+1] = id+1 != first
	}
	logs := m.logs
	g.advance(300 * time.Millisecond)
	if m.logs > logs+2 { // the entry, and perhaps its mark
		t.Errorf("a deadline took %d writes", m.logs-logs)
	}
}

// A leader that stops in order hands over: another one leads before an election timeout could end, and knows all.
func TestStoppedLeaderHandsOver(t *testing.T) {
	g := newGroup(t, 3, replica.Config{})
	first := g.leader()
	s := g.open(first, 1, 1)
	granted := g.call(first, 1, acquire(s, 1, "l"))
	m := g.member(first)
	m.node.Stop()
	g.advance(100 * time.Millisecond)
	if !m.node.Idle() || m.node.Leading() {
		t.Fatalf("idle: %v, leading: %v", m.node.Idle(), m.node.Leading())
	}
	g.down[first] = true
	second := g.leader()
	if g.now > 3*time.Second {
		t.Errorf("a new leader after %v", g.now)
	}
	g.member(second).node.Connect(g.now, 2)
	if again := g.call(second, 2, acquire(s, 1, "l")); again.GetToken() != granted.GetToken() {
		t.Errorf("the first leader said %v, the second %v", granted, again)
	}
}

// A leader that stops names the next one to its clients, and that one waits for them. They are told nothing more by the old one, which closes
// their connections when they have had the time to leave.
func TestStoppedLeaderSendsClientsAhead(t *testing.T) {
	g := newGroup(t, 1, replica.Config{Self: &dlmv1.Member{Id: 1, Name: "a", Address: "one"}})
	s := g.open(1, 1, 1)
	g.join("two")
	g.join("three")
	g.wantVoters(1, 2, 3)
	g.advance(time.Second)
	old, next := g.member(1), g.member(2)
	old.node.Stop()
	g.advance(20 * time.Millisecond)
	frames := old.got[1]
	if h := frames[len(frames)-1].GetHello(); h.GetNext() != "two" || !slices.Equal(h.GetMembers(), []string{"one", "two", "three"}) {
		t.Errorf("clients are told %v", h)
	}
	if !next.node.Succeeds() || g.member(3).node.Succeeds() || !old.node.Leading() {
		t.Errorf("succeeds: %v, leads: %v", next.node.Succeeds(), old.node.Leading())
	}
	if a := g.call(1, 1, acquire(s, 1, "l")); a.GetToken() == 0 {
		t.Errorf("before it hands over it answers %v", a)
	}
	answers := len(old.answers(1))
	g.advance(40 * time.Millisecond)
	if !next.node.Leading() || next.node.Succeeds() || !old.node.Parting() || old.node.Idle() || old.hung > 0 {
		t.Errorf("leads: %v, parting: %v, idle: %v, hung up: %d", next.node.Leading(), old.node.Parting(), old.node.Idle(), old.hung)
	}
	old.node.Receive(g.now, 1, &dlmv1.ClientFrame{Requests: []*dlmv1.Request{acquire(s, 2, "m")}})
	g.advance(60 * time.Millisecond)
	if len(old.answers(1)) != answers || old.hung != 1 || !old.node.Idle() {
		t.Errorf("%d more answers, hung up: %d, idle: %v", len(old.answers(1))-answers, old.hung, old.node.Idle())
	}
}

// join adds a server with an empty directory, which has the next id.
func (g *group) join(address string) uint64 {
	g.t.Helper()
	snap, err := replica.BlankSnapshot([16]byte{1})
	if err != nil {
		g.t.Fatal(err)
	}
	id := uint64(len(g.members) + 1)
	self := &dlmv1.Member{Id: id, Address: address}
	m := newMemberFrom(g.t, replica.Config{MemberID: id, Self: self, Join: self, StartChance: g.chance}, snap)
	g.members = append(g.members, m)
	return id
}

// voters are those of which all members that are up know.
func (g *group) voters() (ids []uint64) {
	for i, m := range g.members {
		if conf := m.node.Members(); !g.down[uint64(i+1)] && len(conf.GetVotersOutgoing()) == 0 {
			if ids != nil && !slices.Equal(ids, conf.GetVoters()) {
				return nil
			}
			ids = conf.GetVoters()
		}
	}
	return ids
}

func (g *group) wantVoters(want ...uint64) {
	g.t.Helper()
	for range 500 {
		if slices.Equal(g.voters(), want) {
			return
		}
		g.advance(10 * time.Millisecond)
	}
	for i, m := range g.members {
		g.t.Logf("member %d: down %v, leads %v, applied %d, %v", i+1, g.down[uint64(i+1)], m.node.Leading(), m.node.Applied(), m.node.Members())
	}
	g.t.Fatalf("the voters are %v, wanted %v", g.voters(), want)
}

// A server that is alone becomes a group without losing anything, loses a member for good, and gets another one in its place.
func TestClusterGrows(t *testing.T) {
	g := newGroup(t, 1, replica.Config{Self: &dlmv1.Member{Id: 1, Address: "one"}})
	s := g.open(1, 1, 1)
	granted := g.call(1, 1, acquire(s, 1, "l"))
	g.join("two")
	g.advance(time.Second)
	g.wantVoters(1) // two voters would stop whenever one of them does
	g.join("three")
	g.wantVoters(1, 2, 3)
	g.crash(1)
	leader := g.leader()
	g.member(leader).node.Connect(g.now, 2)
	if again := g.call(leader, 2, acquire(s, 1, "l")); again.GetToken() != granted.GetToken() {
		t.Errorf("the first leader said %v, the second %v", granted, again)
	}
	if id := g.join("one"); id != 4 {
		t.Fatal(id)
	}
	g.wantVoters(2, 3, 4)
	// The old one comes back, and takes part no more.
	g.down[1] = false
	old := g.member(1)
	old.now, old.peers = g.now, nil
	old.start()
	g.advance(2 * time.Second)
	if !errors.Is(old.err, replica.ErrRemoved) {
		t.Errorf("the removed member says %v", old.err)
	}
	g.down[1] = true
	g.wantVoters(2, 3, 4)
	g.remove(4)
	g.wantVoters(g.leader())
}

// A leader that was cut off, and does not know yet that another one leads, answers no read: it may have missed what that one wrote.
func TestStaleLeaderDoesNotRead(t *testing.T) {
	met := 0
	for try := 0; try < 60 && met < 3; try++ {
		g := newGroup(t, 3, replica.Config{})
		first := g.leader()
		old := g.member(first)
		old.node.Connect(g.now, 9)
		g.cut[first] = true
		second := uint64(0)
		for second == 0 && old.node.Leading() {
			g.advance(10 * time.Millisecond)
			for i, m := range g.members {
				if id := uint64(i + 1); id != first && m.node.Leading() {
					second = id
				}
			}
		}
		if second == 0 || !old.node.Leading() {
			continue
		}
		met++
		g.open(second, 1, 1)
		old.node.Receive(g.now, 9, &dlmv1.ClientFrame{Reads: []*dlmv1.Read{{Id: 1, Op: &dlmv1.Read_GetStatus{GetStatus: &dlmv1.GetStatus{}}}}})
		g.advance(2 * time.Second)
		for _, f := range old.got[9] {
			for _, a := range f.GetReads() {
				if a.GetReason() != dlmv1.Reason_REASON_NOT_LEADER {
					t.Fatalf("a leader of the past answers %v", a)
				}
			}
		}
	}
	if met == 0 {
		t.Fatal("no leader was replaced before it knew")
	}
}

// A member whose disk is full gives the lead away, and does not stand for election.
func TestFullLeaderGivesWay(t *testing.T) {
	g := newGroup(t, 3, replica.Config{})
	first := g.leader()
	s := g.open(first, 1, 1)
	m := g.member(first)
	m.disk.SetFree(0)
	for seq := uint64(1); m.node.Leading() && seq < 400; seq++ {
		m.node.Receive(g.now, 1, &dlmv1.ClientFrame{Requests: []*dlmv1.Request{release(s, seq, "l", 1)}})
		g.advance(10 * time.Millisecond)
	}
	if m.node.Leading() {
		t.Fatal("the leader stays, and its disk is full")
	}
	g.advance(5 * time.Second)
	if m.node.Leading() || g.leader() == first {
		t.Error("the member with a full disk leads again")
	}
}

// Wherever the power goes while a lone server becomes a group: after its restart it leads without the others only if they do not vote yet.
// Otherwise they could have a leader of their own.
func TestGrowthSurvivesACrash(t *testing.T) {
	grow := func(stopAfter int) int {
		g := newGroup(t, 1, replica.Config{Self: &dlmv1.Member{Id: 1, Address: "one"}})
		first := g.member(1)
		g.join("two")
		g.join("three")
		before := first.disk.Ops()
		if stopAfter >= 0 {
			first.disk.StopAfter(stopAfter)
		}
		for i := 0; i < 200 && first.err == nil; i++ {
			g.advance(10 * time.Millisecond)
		}
		took := first.disk.Ops() - before
		if first.err == nil {
			return took
		}
		g.crash(1)
		g.restart(1)
		g.down[2], g.down[3] = true, true
		for range 300 {
			g.advance(10 * time.Millisecond)
			for _, m := range g.members[1:] {
				if conf := m.node.Members(); first.node.Leading() && len(conf.GetVoters()) > 1 {
					t.Fatalf("stopped after %d operations: the first server leads alone, and another one knows the members %v", stopAfter, conf)
				}
			}
		}
		g.down[2], g.down[3] = false, false
		g.wantVoters(1, 2, 3)
		return took
	}
	stride := 1
	if testing.Short() {
		stride = 4
	}
	for n := 0; n < grow(-1); n += stride {
		grow(n)
	}
}

// A server that was alone finds another voter at the end of its log. It does not lead without that one, which may follow somebody else by now.
func TestLoneVoterKnowsTheNextOne(t *testing.T) {
	m := newVoter(t, replica.Config{MemberID: 1}, 1)
	for range 10 {
		m.now += 10 * time.Millisecond
		m.settle()
	}
	if !m.node.Leading() {
		t.Fatal("it does not lead alone")
	}
	two := &dlmv1.Members{Members: []*dlmv1.Member{{Id: 1}, {Id: 2}}}
	context, err := (&dlmv1.Batch{Version: core.Version2, Stamp: m.node.Core().Now() + 1, Members: two}).MarshalVT()
	m.ok(err)
	data, err := proto.Marshal(&raftpb.ConfChangeV2{
		Changes: []*raftpb.ConfChangeSingle{{Type: raftpb.ConfChangeType_ConfChangeAddNode.Enum(), NodeId: new(uint64(2))}}, Context: context,
	})
	m.ok(err)
	m.ok(m.st.Append(wal.Batch{Entries: []*raftpb.Entry{{
		Type: raftpb.EntryType_EntryConfChangeV2.Enum(), Index: new(m.node.Applied() + 1), Term: new(m.node.Term()), Data: data,
	}}}))
	m.disk.PowerCut()
	m.start()
	for range 500 {
		m.now += 10 * time.Millisecond
		if m.settle(); m.node.Leading() {
			t.Fatal("it leads alone")
		}
	}
	if conf := m.node.Members(); !slices.Equal(conf.GetVoters(), []uint64{1, 2}) {
		t.Errorf("the members are %v", conf)
	}
}

// Two servers that were started under one address by mistake do not drive each other out.
func TestWorkingMemberIsNotReplaced(t *testing.T) {
	g := newGroup(t, 1, replica.Config{Self: &dlmv1.Member{Id: 1, Address: "one"}})
	g.join("two")
	g.join("three")
	g.wantVoters(1, 2, 3)
	g.join("two")
	g.advance(3 * time.Second)
	if conf := g.member(g.leader()).node.Members(); !slices.Equal(conf.GetVoters(), []uint64{1, 2, 3}) || !slices.Equal(conf.GetLearners(), []uint64{4}) {
		t.Errorf("the members are %v", conf)
	}
}

// A follower does not write again only to record that an entry is committed.
func TestFollowerWritesOncePerEntry(t *testing.T) {
	g := newGroup(t, 3, replica.Config{})
	leader := g.leader()
	s := g.open(leader, 1, 1)
	follower := g.member(leader%3 + 1)
	before := follower.logs
	for seq := uint64(1); seq <= 10; seq++ {
		g.call(leader, 1, release(s, seq, "l", 1))
	}
	if writes := follower.logs - before; writes != 10 || follower.node.Applied() != g.member(leader).node.Applied() {
		t.Errorf("%d writes for 10 entries, and it has applied the log up to %d", writes, follower.node.Applied())
	}
}

// Another program fills the leader's disk while nobody asks for anything.
func TestIdleMemberNoticesAFullDisk(t *testing.T) {
	g := newGroup(t, 3, replica.Config{})
	first := g.leader()
	g.advance(3 * time.Second)
	m := g.member(first)
	m.disk.SetFree(0)
	logs := m.logs
	for end := g.now + replica.SpaceInterval + time.Second; m.node.Disk().Level == replica.DiskOK && g.now < end; {
		g.advance(10 * time.Millisecond)
	}
	if disk := m.node.Disk(); disk.Level != replica.DiskTight || disk.Free != 0 || m.logs != logs {
		t.Errorf("it says %+v, after %d writes", disk, m.logs-logs)
	}
	if g.advance(4 * time.Second); g.leader() == first {
		t.Error("it still leads")
	}
}
