package check

import (
	"errors"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/sim/internal/model"
	"dlm/sim/internal/observe"
	"dlm/sim/internal/probe"
	"dlm/sim/spec"
	"dlm/wal"
)

// writeFile logs an append of "abc" to the file "f".
func (s *scene) writeFile() observe.Hold {
	h := s.hold(&dlmv1.Acquire{})
	op := &dlmv1.Append{File: "f", Lock: h.Lock, Token: h.Token, Data: []byte("abc")}
	s.do(h.Session, &dlmv1.Request{Op: &dlmv1.Request_Append{Append: op}})
	return h
}

func TestSuiteRejectsWrongFiles(t *testing.T) {
	stored := func(f StoredFile) func(*scene) {
		return func(s *scene) {
			s.writeFile()
			s.CheckFiles(func(*model.File) StoredFile { return f })
		}
	}
	copied := func(data string, records ...core.FileRecord) func(*scene) {
		return func(s *scene) {
			s.writeFile()
			s.CheckCopy("a backup", s.Log.Index, records, map[string][]byte{"f": []byte(data)})
		}
	}
	f, g := core.FileRecord{Name: "f", Lock: "a"}, core.FileRecord{Name: "g", Lock: "a"}
	requireFailures(t, spec.Config{}, []misdeed{
		{`file "f": it is missing`, stored(StoredFile{Err: errors.New("it is missing")})},
		{"is served with 2 bytes", stored(StoredFile{Served: []byte("ab"), OnDisk: []byte("abc")})},
		{"has 2 bytes on the disk", stored(StoredFile{Served: []byte("abc"), OnDisk: []byte("ab")})},
		{`has 2 bytes of "f"`, copied("ab", f)},
		{"has 2 files, the log 1", copied("abc", f, g)},
	})
}

// brokenTable is a lock table that fails its own check.
type brokenTable struct{ observe.Table }

func (brokenTable) Check() error { return errors.New("a lock has no name") }

func TestSuiteRejectsWrongTables(t *testing.T) {
	snapshotOf := func(data func(*scene) []byte) func(*scene) {
		return func(s *scene) {
			s.open()
			s.On.SnapshotBegan.Publish(observe.LogIndex{Server: s.servers[0], Index: 1})
			s.open()
			snapshot := wal.Snapshot{Index: 1, Data: data(s)}
			s.On.SnapshotWritten.Publish(observe.SnapshotPart{Server: s.servers[0], Snapshot: snapshot, First: true, Last: true})
		}
	}
	requireFailures(t, spec.Config{}, []misdeed{
		{"server 0 has ", func(s *scene) {
			s.open()
			empty := newTable(t, firstState())
			empty.Apply(1, 0, nil)
			s.servers[0].table = empty
			s.CheckTable(s.servers[0])
		}},
		{"breaks an invariant", func(s *scene) {
			s.servers[0].table = brokenTable{}
			s.On.ServerAdvanced.Publish(s.servers[0])
		}},
		{"the initial state is invalid", func(s *scene) {
			invalid := firstState()
			invalid.Limits.MaxTtlNanos = 1
			NewSuite(s.Run, invalid, &probe.Tracker{})
		}},
		{"is begun at position 0", func(s *scene) { s.On.SnapshotBegan.Publish(observe.LogIndex{Server: s.servers[0], Index: 1}) }},
		{"cannot be restored", snapshotOf(func(*scene) []byte { return []byte("garbage") })},
		{"does not hold the state", snapshotOf(func(s *scene) []byte { return s.table.Snapshot() })},
	})
}

func TestSuiteRejectsWrongRestores(t *testing.T) {
	restored := func(firstToken uint64) *core.Core {
		return newTable(t, core.Config{Limits: core.DefaultLimits(), ClusterID: [16]byte{2}, FirstToken: firstToken})
	}
	requireFailures(t, spec.Config{}, []misdeed{
		{"has the old ID", func(s *scene) { s.CheckRestored(newTable(t, firstState())) }},
		{"survive a restore", func(s *scene) {
			table, open := restored(1000), openRequest(1)
			open.GetOpen().TtlNanos = 0
			table.Apply(1, 0, []*dlmv1.Request{open})
			s.CheckRestored(table)
		}},
		{"is given after a restore", func(s *scene) {
			s.open()
			s.CheckRestored(restored(firstState().FirstToken))
		}},
		{"is granted after a restore", func(s *scene) {
			s.Log.LastToken = 2000
			s.CheckRestored(restored(1000))
		}},
	})
}

func TestSuiteRejectsWrongUseOfSpace(t *testing.T) {
	refuse := func(s *scene, a *dlmv1.Answer) {
		a.Reason = dlmv1.Reason_REASON_DISK_FULL
		s.On.AnswerSent.Publish(observe.ServerAnswer{Server: s.servers[0], Answer: a})
	}
	requireFailures(t, spec.Config{Quiet: true}, []misdeed{
		{"says that it is logged", func(s *scene) { refuse(s, &dlmv1.Answer{Index: 1}) }},
		{"there was enough for", func(s *scene) {
			s.wait(2 * spaceNoticedWithin)
			refuse(s, &dlmv1.Answer{})
		}},
		{"there was enough for 20s", func(s *scene) {
			s.servers[0].disk.HungUntil = s.Now() + 4*spaceNoticedWithin
			s.wait(3 * spaceNoticedWithin)
			refuse(s, &dlmv1.Answer{}) // excused
			s.wait(3 * spaceNoticedWithin)
			refuse(s, &dlmv1.Answer{})
		}},
		{"there was enough for", func(s *scene) {
			op := &dlmv1.Request_Append{Append: &dlmv1.Append{}}
			s.On.NaiveRequestSent.Publish(&dlmv1.Request{Session: 1, Sequence: 1, Op: op})
			s.wait(2 * spaceNoticedWithin)
			refuse(s, &dlmv1.Answer{Session: 1, Sequence: 1})
		}},
		{"a renewal or a release is refused", func(s *scene) {
			h := s.hold(&dlmv1.Acquire{})
			s.servers[0].disk.Limited = true
			refuse(s, &dlmv1.Answer{Session: h.Session, Sequence: s.send(h.Session, releaseRequest(h)).GetSequence()})
		}},
		{"although its session holds the lock", func(s *scene) {
			h := s.hold(&dlmv1.Acquire{})
			s.servers[0].disk.Limited = true
			refuse(s, &dlmv1.Answer{Session: h.Session, Sequence: s.sequence})
		}},
		{"has kept a deleted file", func(s *scene) {
			h := s.writeFile()
			op := &dlmv1.Delete{File: "f", Lock: h.Lock, Token: h.Token}
			s.do(h.Session, &dlmv1.Request{Op: &dlmv1.Request_Delete{Delete: op}})
			s.servers[0].lowOnSpace, s.servers[0].files = true, []string{"1"}
			s.On.RunBegan.Publish(s.Now())
			s.wait(2 * freedWithin)
		}},
		{"is quiet, and has not removed a deleted file", func(s *scene) {
			h := s.writeFile()
			op := &dlmv1.Delete{File: "f", Lock: h.Lock, Token: h.Token}
			s.do(h.Session, &dlmv1.Request{Op: &dlmv1.Request_Delete{Delete: op}})
			s.do(h.Session, &dlmv1.Request{Op: &dlmv1.Request_Close{Close: &dlmv1.Close{}}})
			s.servers[0].files = []string{"1"}
			s.On.RunBegan.Publish(s.Now())
			s.wait(freedAtRestWithin + time.Second)
		}},
	})
}

func TestSuiteRejectsWaitingReadsOfASoleVoter(t *testing.T) {
	requireFailures(t, spec.Config{}, []misdeed{{"a read waits for a quorum", func(s *scene) {
		s.servers[0].readsWait = true
		s.On.ServerDecided.Publish(s.servers[0])
	}}})
}

func TestSuiteRejectsWrongClusters(t *testing.T) {
	settle := func(s *scene) {
		s.On.Rejoined.Publish(s.Now())
		s.wait(2 * settleTime)
	}
	recovers := func(s *scene, server *fakeServer, term, version uint64) {
		found := &wal.Recovered{HardState: &raftpb.HardState{Term: &term}}
		s.On.Recovered.Publish(observe.Recovery{Server: server, Recovered: found, BatchVersion: version})
	}
	requireFailures(t, spec.Config{Servers: 3, Quiet: true}, []misdeed{
		{"took 1m0s to catch up", func(s *scene) { s.On.CaughtUp.Publish(observe.CatchUp{Server: s.servers[1], Took: time.Minute}) }},
		{"counts against leases", func(s *scene) {
			s.open()
			s.elect(0)
			s.wait(2 * lostInCrash)
			s.On.ServerLeads.Publish(s.servers[0])
			s.elect(1)
		}},
		{"a needless election", func(s *scene) {
			settle(s)
			s.elect(1)
			s.wait(time.Second)
		}},
		{"behind large appends", func(s *scene) {
			s.cluster.geography.Bandwidth = spec.ThinLink
			settle(s)
			s.cluster.proposals[1] = observe.Proposal{At: s.Now(), Term: 1}
			s.wait(5 * time.Second)
		}},
		{"still writes version", func(s *scene) {
			for _, server := range s.servers {
				recovers(s, server, 1, core.NewestVersion+1)
			}
			s.wait(upgradeNoticedWithin)
			s.open()
			s.CheckVersion()
		}},
		{"recovery found term 1", func(s *scene) {
			s.elect(0)
			s.On.ServerAdvanced.Publish(s.servers[1])
			recovers(s, s.servers[1], 1, core.NewestVersion)
		}},
		{"whose directory is lost", func(s *scene) {
			s.Members.DirectoryLost(s.Now(), s.servers[1].Member(), 0)
			s.On.PeerMessageSent.Publish(observe.PeerMessage{Server: s.servers[1], Data: encodedVote(t)})
		}},
	})
}

func encodedVote(t *testing.T) []byte {
	vote, err := proto.Marshal(&raftpb.Message{Type: raftpb.MessageType_MsgVoteResp.Enum()})
	if err != nil {
		t.Fatal(err)
	}
	data, err := (&dlmv1.PeerMessage{Raft: vote}).MarshalVT()
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func TestSuiteRejectsImpairedClusters(t *testing.T) {
	// serve grants a lock every second, for longer than any bound.
	serve := func(s *scene) {
		s.On.RunBegan.Publish(s.Now())
		for range 2 * unreadyWithin / time.Second {
			s.On.Claimed.Publish(observe.Hold{Client: s.client})
			s.wait(time.Second)
		}
	}
	hangDisk := func(s *scene) {
		s.open()
		s.cluster.proposals[1] = observe.Proposal{}
		s.Faults = []spec.Fault{{For: time.Hour}}
		s.servers[1].disk = observe.DiskState{HungSince: time.Millisecond, HungUntil: time.Hour}
		serve(s)
	}
	requireFailures(t, spec.Config{Servers: 3, Impaired: true}, []misdeed{
		{"no lock was granted", func(s *scene) {
			s.On.RunBegan.Publish(s.Now())
			s.wait(2 * grantWithin)
		}},
		{"leadership has moved 3 times", func(s *scene) {
			s.On.RunBegan.Publish(s.Now())
			for id := range s.servers {
				s.elect(id)
				s.wait(2 * pollInterval)
			}
		}},
		{"nothing is wrong with server 1", func(s *scene) {
			s.servers[1].unready = true
			serve(s)
		}},
		{"the leader considers it healthy", hangDisk},
		{"it says that it is ready", func(s *scene) {
			s.servers[1].listedAsUnhealthy = true
			hangDisk(s)
		}},
	})
}
