package sim

import (
	"time"

	"go.etcd.io/raft/v3/raftpb"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/netsim"
)

// The servers as a group: what they begin with, and what concerns all of them.

// firstToken of the simulated cluster.
const firstToken = 1000

// founding is what the cluster begins with.
func (w *World) founding() core.Config {
	cfg := &w.plan.Config
	limits := cfg.Limits.Message() // what is 0 takes its default
	limits.DriftPpm, limits.Window = cfg.DriftPPM, cfg.Window
	return core.Config{Limits: limits, ClusterID: [16]byte{'s', 'i', 'm'}, FirstToken: firstToken}
}

// stream is one of a server's own. The first server has those of a world with a single one.
func (s *server) stream(label uint64) *netsim.RNG {
	if s.id == 0 {
		return netsim.NewRNG(s.w.plan.Seed, label)
	}
	return netsim.NewRNG(s.w.plan.Seed, label, uint64(s.id))
}

// leader is the server that leads: of several that believe so, the one with the newest term. nil = nobody does.
func (w *World) leader() (leads *server) {
	for _, s := range w.servers {
		if s.up && s.node.Leading() && (leads == nil || s.node.Term() > leads.node.Term()) {
			leads = s
		}
	}
	return leads
}

// allUp says whether no server is down.
func (w *World) allUp() bool {
	for _, s := range w.servers {
		if !s.up {
			return false
		}
	}
	return true
}

// damagedRead takes an answer that says that a file is damaged. It is right if that of any server is: which one has answered is not
// known here.
func (w *World) damagedRead(a *dlmv1.ReadAnswer) {
	w.mustRepair(a)
	for _, s := range w.servers {
		if s.disks.explainsRead(a) {
			return
		}
	}
	w.fail("G5", "a read was refused though nothing is damaged: %v", a)
}

// making is when an entry of the log was made, and by which server. Its stamp is of that instant.
type making struct {
	at   time.Duration
	by   *server
	term uint64
	// twice: two servers have made an entry for this position, and which one stands is not known here.
	twice bool
}

// madeAt is when the entry of a log position was made.
func (w *World) madeAt(index uint64) time.Duration {
	if m, ok := w.made[index]; ok {
		return m.at
	}
	return w.sim.Now()
}

// knownMembers is the group as a server knows it, nil if it is down.
func (w *World) knownMembers(server int) *raftpb.ConfState {
	if s := w.servers[server]; s.up {
		return s.node.Members()
	}
	return nil
}

// logging notes when entries are made. Who follows logs what others have made.
func (s *server) logging(first, last uint64) {
	if len(s.w.servers) > 1 && !s.node.Leading() {
		return
	}
	for i := first; i <= last && i > 0; i++ {
		old := s.w.made[i]
		if old.by == s && old.term == s.node.Term() {
			continue // it did not fit on the disk before
		}
		s.w.made[i] = making{at: s.w.sim.Now(), by: s, term: s.node.Term(), twice: old.twice || old.by != nil && old.by != s}
	}
}

// cutOff says whether a client's way to each server, or back, is cut.
func (w *World) cutOff(client int) bool {
	for _, s := range w.servers {
		if !w.net.IsCut(client, s.id) {
			return false
		}
	}
	return true
}
