package fault

import (
	"errors"
	"strings"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/netsim"
	"dlm/replica"
	"dlm/sim/internal/check"
	"dlm/sim/internal/machine"
	"dlm/sim/internal/probe"
	"dlm/sim/simdisk"
	"dlm/sim/spec"
)

// misdeed is something that must fail the run of an idle cluster.
type misdeed struct {
	want string // a part of the failure's text
	do   func(leader *server)
}

// requireFailures commits each misdeed in a cluster of its own, and tells test/mutants what it has
// triggered.
func requireFailures(t *testing.T, misdeeds []misdeed) {
	t.Helper()
	for _, m := range misdeeds {
		in := settledCluster(t)
		m.do(in.servers[in.LeaderID()])
		in.RunFor(2 * time.Second)
		in.Close()
		if in.Failure == nil || !strings.Contains(in.Failure.Text, m.want) {
			t.Errorf("the failure is %v, want %q", in.Failure, m.want)
			continue
		}
		t.Attr("failure", in.Failure.Text)
	}
}

// settledCluster returns three servers that have long followed one leader.
func settledCluster(t *testing.T) *Injector {
	delays := netsim.Faults{DelayMin: time.Millisecond, DelayMax: time.Millisecond}
	cluster := machine.NewCluster(1, &spec.Config{
		Servers: 3, Peers: delays, DriftPPM: 1000, DiskMin: time.Millisecond, DiskMax: time.Millisecond,
		SegmentBytes: 32 << 10, ReserveBytes: 32 << 10,
	}, nil)
	view := cluster.View(nil)
	probes := probe.NewTracker(view)
	in := NewInjector(cluster, nil, check.NewSuite(view, cluster.InitialState(), probes), probes)
	if err := in.Start(); err != nil {
		t.Fatal(err)
	}
	in.On.Rejoined.Publish(in.Now())
	if !in.Await(time.Minute, in.checks.Elections.Stable) {
		t.Fatal("the cluster does not settle:", in.Failure)
	}
	return in
}

func TestInjectorRejectsUnexplainedStops(t *testing.T) {
	unexplained := errors.New("out of luck")
	requireFailures(t, []misdeed{
		{"the server cannot start", func(s *server) { s.RecoveryFailed(unexplained) }},
		{"the server stopped", func(s *server) { s.NodeFailed(unexplained) }},
		{"stops because it was removed", func(s *server) { s.NodeFailed(replica.ErrRemoved) }},
		{"stops because its data directory was rolled back", func(s *server) { s.NodeFailed(replica.ErrRolledBack) }},
		{"stops because its lock table differs", func(s *server) { s.NodeFailed(replica.ErrDiverged) }},
	})
}

func TestInjectorRejectsUnknownFaults(t *testing.T) {
	requireFailures(t, []misdeed{{"has no row in the table", func(s *server) { s.in.inject(&spec.Fault{Kind: "flood"}) }}})
}

func TestInjectorRejectsMishandledDamage(t *testing.T) {
	requireFailures(t, []misdeed{
		{"has spread to server", func(s *server) {
			s.Replica.Core().Damage(0)
			s.Started()
		}},
		{"is still undetected", func(s *server) {
			s.flip = flipState{flipped: true, index: s.in.checks.Log.Index + 1}
			s.in.AwaitTableRepair()
		}},
		{"has not noticed damage", func(s *server) {
			s.disk.corruptions = []*corruption{{Damage: &simdisk.Damage{File: "a segment"}, mustBeNoticed: true}}
			s.disk.recovered()
		}},
		{"though nothing is damaged", func(s *server) { s.in.readRefused(1, "a file is corrupt") }},
		{"has the file intact", func(s *server) {
			s.in.Config.Quiet = true
			s.in.readRefused(1, "a file is corrupt")
		}},
	})
}

func TestInjectorRejectsWrongBackups(t *testing.T) {
	garbage := []byte("garbage")
	requireFailures(t, []misdeed{
		{"a backup is refused with", func(s *server) {
			s.backups.refused(&replica.BackupPart{Reason: dlmv1.Reason_REASON_INVALID, Detail: "no"})
		}},
		{"that was just made is refused", func(s *server) { s.backups.verify(garbage) }},
		{"a backup cannot be restored", func(s *server) { s.backups.restoreFully(garbage) }},
		{`file "missing" of a restored directory`, func(s *server) {
			s.backups.begin()
			s.in.Await(time.Minute, func() bool { return len(s.backups.complete) > 0 })
			d, r, err := s.backups.restore(s.backups.complete[0], -1)
			if err != nil {
				t.Fatal(err)
			}
			r.Files = append(r.Files, core.FileRecord{Name: "missing", ID: 1, Length: 1})
			s.in.serveRestored(d, r)
		}},
	})
}

func TestInjectorRejectsFailedSuccessions(t *testing.T) {
	stallOthers := func(s *server) {
		for _, other := range s.in.servers {
			if other != s {
				other.Stall(time.Minute)
			}
		}
	}
	requireFailures(t, []misdeed{
		{"after the leader died, on disks", func(s *server) {
			stallOthers(s)
			s.in.killLeaderOnSlowDisks(s.Server, time.Millisecond)
		}},
		{"was killed, and nobody has led", func(s *server) {
			stallOthers(s)
			s.in.failLeader(s.Server, killed, time.Minute)
		}},
		{"cannot lead in place of", func(s *server) { s.in.transferLeadership(s.in.Servers[(s.ID()+1)%3], 0) }},
		{"was to lead in term", func(s *server) {
			stallOthers(s)
			s.in.transferLeadership(s.Server, 0)
		}},
		{"took it for dead", func(s *server) {
			s.in.raiseFalseAlarm(0)
			s.in.failLeader(s.Server, transferred, time.Millisecond)
		}},
	})
}
