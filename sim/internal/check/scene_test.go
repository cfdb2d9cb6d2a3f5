package check

import (
	"errors"
	"strings"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/netsim"
	"dlm/sim/internal/digest"
	"dlm/sim/internal/observe"
	"dlm/sim/internal/probe"
	"dlm/sim/spec"
)

// scene is all checkers on fake machines, for which a test publishes the events. At first all is
// well: server 0 leads in term 1, and the servers share one real lock table.
type scene struct {
	*Suite
	t       *testing.T
	cluster *fakeCluster
	servers []*fakeServer
	client  *fakeClient
	table   *core.Core

	opened   byte   // how many sessions
	sequence uint64 // the last one, in any session
}

// misdeed is a scene that violates a guarantee.
type misdeed struct {
	want string // a part of the failure's text
	play func(*scene)
}

// requireFailures plays each misdeed in a new scene, and tells test/mutants what it has triggered.
func requireFailures(t *testing.T, cfg spec.Config, misdeeds []misdeed) {
	t.Helper()
	for _, m := range misdeeds {
		s := newScene(t, cfg)
		m.play(s)
		if s.Failure == nil || !strings.Contains(s.Failure.Text, m.want) {
			t.Errorf("the failure is %v, want %q", s.Failure, m.want)
			continue
		}
		t.Attr("failure", s.Failure.Text)
	}
}

func newTable(t *testing.T, cfg core.Config) *core.Core {
	table, err := core.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	return table
}

func firstState() core.Config {
	return core.Config{Limits: core.DefaultLimits(), ClusterID: [16]byte{1}, FirstToken: 10}
}

func newScene(t *testing.T, cfg spec.Config) *scene {
	cluster := &fakeCluster{sim: netsim.NewSim(), proposals: map[uint64]observe.Proposal{}}
	s := &scene{t: t, cluster: cluster, table: newTable(t, firstState())}
	s.client = &fakeClient{fakeProcess: fakeProcess{cluster: cluster}, sessionsLive: true}
	run := &observe.Run{
		Cluster: cluster, Report: observe.NewReport(cluster.Now, func(*observe.Failure) {}),
		On: &observe.Events{}, Config: &cfg, Clients: []observe.Client{s.client},
	}
	for id := range cfg.Members() {
		server := &fakeServer{fakeProcess: fakeProcess{cluster: cluster, id: id}, scene: s, table: s.table, term: 1}
		s.servers, run.Servers = append(s.servers, server), append(run.Servers, server)
	}
	s.Suite = NewSuite(run, firstState(), &probe.Tracker{})
	return s
}

// wait lets time pass, in which the checkers poll.
func (s *scene) wait(d time.Duration) {
	over := false
	s.After(d, func() { over = true })
	for !over {
		s.cluster.sim.Step()
	}
}

// elect makes a server lead in the next term.
func (s *scene) elect(id int) {
	s.cluster.leader = id
	for _, server := range s.servers {
		server.term++
	}
	s.On.ServerLeads.Publish(s.servers[id])
}

// send has the client send an operation in a session, or in none.
func (s *scene) send(session uint64, r *dlmv1.Request) *dlmv1.Request {
	if session != 0 {
		s.sequence++
		r.Session, r.Instance, r.Sequence, r.Watermark = session, 1, s.sequence, s.sequence
	}
	s.On.RequestSent.Publish(observe.Request{Client: s.client, Request: r})
	return r
}

// log applies an entry.
func (s *scene) log(requests ...*dlmv1.Request) []*dlmv1.Answer {
	index, stamp := s.table.Index()+1, uint64(s.Now())
	out := s.table.Replay(index, &dlmv1.Batch{Version: core.NewestVersion, Stamp: stamp, Requests: requests})
	s.On.EntryApplied.Publish(observe.Entry{
		Server: s.servers[0], Index: index, Stamp: stamp, Requests: requests, Output: out,
		Hash: digest.Entry(stamp, requests, out),
	})
	return out.Answers
}

// do sends a request and logs it. It must succeed.
func (s *scene) do(session uint64, r *dlmv1.Request) *dlmv1.Answer {
	a := s.log(s.send(session, r))[0]
	if a.GetReason() != dlmv1.Reason_REASON_OK {
		s.t.Fatalf("%v is answered %v", r, a)
	}
	return a
}

// call begins a call of the client's application.
func (s *scene) call(session uint64, r *dlmv1.Request) *observe.Call {
	call := &observe.Call{Client: s.client, Began: s.Now(), Session: session, Request: r, IsLock: r.GetAcquire() != nil}
	s.On.CallMade.Publish(call)
	return call
}

const sceneTTL = 30 * time.Second

// open has the application open a session.
func (s *scene) open() (session uint64) {
	s.opened++
	r := openRequest(uint64(s.opened))
	r.GetOpen().TtlNanos = uint64(sceneTTL)
	call := s.call(0, r)
	a := s.do(0, r)
	s.On.CallEnded.Publish(observe.Result{Call: call, Answer: a, Session: a.GetSession()})
	return a.GetSession()
}

// hold opens a session, and grants it the lock "a" with some options.
func (s *scene) hold(options *dlmv1.Acquire) observe.Hold {
	options.Lock = "a"
	h := observe.Hold{Client: s.client, Session: s.open(), Instance: 1, Lock: options.Lock}
	h.Token = s.do(h.Session, acquireRequest(options)).GetToken()
	s.On.Granted.Publish(observe.Grant{Hold: h, Acquire: options})
	return h
}

// notify tells the application something about a hold or its session.
func (s *scene) notify(kind observe.NotificationKind, h observe.Hold, cause observe.Cause) {
	s.On.Notified.Publish(observe.Notification{
		Client: s.client, Kind: kind, Session: h.Session, Lock: h.Lock, Token: h.Token, Error: because(cause),
	})
}

func because(cause observe.Cause) observe.Error {
	return observe.Error{Err: errors.New("some error"), Causes: cause}
}

func acquireRequest(op *dlmv1.Acquire) *dlmv1.Request {
	return &dlmv1.Request{Op: &dlmv1.Request_Acquire{Acquire: op}}
}

func releaseRequest(h observe.Hold) *dlmv1.Request {
	return &dlmv1.Request{Op: &dlmv1.Request_Release{Release: &dlmv1.Release{Lock: h.Lock, Token: h.Token}}}
}

// fakeCluster embeds its interface, so a method that no scene has needed yet panics.
type fakeCluster struct {
	observe.Cluster
	sim       *netsim.Sim
	leader    int
	geography spec.Geography
	proposals map[uint64]observe.Proposal
}

func (c *fakeCluster) Now() time.Duration              { return c.sim.Now() }
func (c *fakeCluster) After(d time.Duration, f func()) { c.sim.After(d, f) }
func (c *fakeCluster) LeaderID() int                   { return c.leader }
func (c *fakeCluster) Geography() spec.Geography       { return c.geography }
func (*fakeCluster) Healed() bool                      { return false }
func (*fakeCluster) DisturbedUntil() time.Duration     { return 0 }
func (*fakeCluster) LastStraggler() time.Duration      { return 0 }
func (*fakeCluster) AllUp() bool                       { return true }
func (*fakeCluster) AllCaughtUp() bool                 { return true }
func (*fakeCluster) LinksIdle() bool                   { return true }
func (*fakeCluster) Delivers(_, _ int) bool            { return true }
func (*fakeCluster) MembershipGap() string             { return "" }

func (c *fakeCluster) CommittedTerm(uint64) (uint64, bool) { return 1, true }

func (c *fakeCluster) Proposal(index uint64) (observe.Proposal, bool) {
	p, ok := c.proposals[index]
	return p, ok
}

type fakeProcess struct {
	cluster *fakeCluster
	id      int
}

func (p *fakeProcess) ID() int                                    { return p.id }
func (p *fakeProcess) LocalTime() time.Duration                   { return p.cluster.Now() }
func (*fakeProcess) Up() bool                                     { return true }
func (*fakeProcess) Incarnation() uint64                          { return 1 }
func (*fakeProcess) StalledUntil() time.Duration                  { return 0 }
func (*fakeProcess) LastStallEnd() time.Duration                  { return 0 }
func (*fakeProcess) TrueTimeOf(local time.Duration) time.Duration { return local }

// fakeServer is also its own node.
type fakeServer struct {
	fakeProcess
	scene *scene
	table observe.Table
	term  uint64
	disk  observe.DiskState
	files []string
	stall time.Duration

	exited time.Duration

	lowOnSpace, unready, listedAsUnhealthy, readsWait bool
}

func (s *fakeServer) Member() uint64               { return observe.MemberID(s.id, 0) }
func (s *fakeServer) Node() observe.Node           { return s }
func (s *fakeServer) Table() observe.Table         { return s.table }
func (s *fakeServer) SpaceLevel() (string, bool)   { return "some level", s.lowOnSpace }
func (s *fakeServer) DiskState() observe.DiskState { return s.disk }
func (s *fakeServer) FileNames(string) []string    { return s.files }
func (*fakeServer) FileSize(string) int64          { return 0 }
func (s *fakeServer) Leading() bool                { return s.cluster.leader == s.id }
func (s *fakeServer) Leader() uint64               { return observe.MemberID(s.cluster.leader, 0) }
func (s *fakeServer) Term() uint64                 { return s.term }
func (s *fakeServer) Applied() uint64              { return s.scene.table.Index() }
func (s *fakeServer) Ready() bool                  { return !s.unready }
func (s *fakeServer) Stalled() time.Duration       { return s.stall }
func (s *fakeServer) ReadsWait() bool              { return s.readsWait }
func (*fakeServer) Healthy() bool                  { return true }
func (*fakeServer) Stopping() bool                 { return false }
func (s *fakeServer) DownSince() time.Duration     { return s.exited }
func (*fakeServer) FreeBytes() int64               { return 1 << 30 }
func (*fakeServer) Snapshotting() (uint64, bool)   { return 0, false }

func (s *fakeServer) Members() *raftpb.ConfState {
	conf := &raftpb.ConfState{}
	for _, other := range s.scene.servers {
		conf.Voters = append(conf.Voters, other.Member())
	}
	return conf
}

func (s *fakeServer) Group() (members []*dlmv1.MemberInfo) {
	for _, other := range s.scene.servers {
		members = append(members, &dlmv1.MemberInfo{Member: &dlmv1.Member{Id: other.Member()}, Works: !other.listedAsUnhealthy})
	}
	return members
}

// fakeClient is also its own library.
type fakeClient struct {
	fakeProcess
	sessionsLive bool
	users        int // of every hold
}

func (c *fakeClient) Library() observe.Library                            { return c }
func (c *fakeClient) SessionEnd(uint64) (time.Duration, bool)             { return sceneTTL, c.sessionsLive }
func (c *fakeClient) Users(_, _ uint64) int                               { return c.users }
func (*fakeClient) Instance(uint64) uint64                                { return 1 }
func (*fakeClient) CurrentToken(token uint64) uint64                      { return token }
func (*fakeClient) Frozen() bool                                          { return false }
func (*fakeClient) SuspendedUntil() time.Duration                         { return 0 }
func (*fakeClient) Held(time.Duration, uint64, string, uint64) bool       { return false }
func (*fakeClient) LeaseEnd(uint64, string, uint64) (time.Duration, bool) { return sceneTTL, true }
func (*fakeClient) Shared(_, _ uint64) bool                               { return false }
func (*fakeClient) Linked() bool                                          { return true }
func (*fakeClient) HeldBack() int                                         { return 0 }
func (*fakeClient) Seen() uint64                                          { return 0 }
