package grpcserver

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/grpcserver/internal/transport"
	"dlm/replica"
	"dlm/replica/admission"
	"dlm/wal"
)

// start takes the data directory and makes the node from it, if package admission lets it serve.
func (s *Server) start(ctx context.Context) error {
	o := s.opts
	st, err := lockStorage(o)
	if err != nil {
		return err
	}
	err = s.admitDirectory(ctx, st)
	if o.Rejoin && (errors.Is(err, ErrFenced) || errors.As(err, new(*wal.DamageError)) || errors.Is(err, wal.ErrSettingAside)) {
		if err = s.rejoin(ctx, st, err); err == nil {
			err = s.admitDirectory(ctx, st)
		}
	}
	if err != nil {
		return errors.Join(fmt.Errorf("grpcserver: the data directory %s: %w", o.Dir, advised(err)), st.close())
	}
	return nil
}

// admitDirectory creates or recovers the store, and checks it against the other servers.
func (s *Server) admitDirectory(ctx context.Context, st *storage) error {
	o, self := s.opts, s.group.presence
	exists, err := wal.Exists(o.FS, o.Dir)
	if err == nil && !o.offline {
		err = storedFence(o)
	}
	if err == nil && !exists {
		err = st.create(o, func(member uint64) ([]byte, error) { return s.findCluster(ctx, member) })
	}
	if err != nil {
		return err
	}
	node, err := s.recoverNode(st)
	if err != nil {
		return err
	}
	id, held := st.recovered.Identity, node.Describe()
	self.begin(admission.Starting, id.ClusterID, id.MemberID, func() *dlmv1.PeerHello { return proto.CloneOf(held) })
	if exists && !o.offline {
		if err := s.gate(ctx, held); err != nil {
			return err
		}
	}
	if self.current() == admission.Starting {
		if err := st.counted(node.StartNumber()); err != nil {
			return err
		}
	}
	loop := s.newLoop(node)
	if f := self.run(loop.describe, func(f *admission.Fence) { loop.abort(f) }); f != nil {
		return storeFence(o, f)
	}
	s.storage, s.loop, s.group.self = st, loop, self.Identity()
	s.warnIgnored(node)
	return nil
}

// recoverNode opens the store. The node does nothing until it is flushed.
func (s *Server) recoverNode(st *storage) (*replica.Node, error) {
	o := s.opts
	if err := st.open(o); err != nil {
		return nil, err
	}
	self := &dlmv1.Member{Id: st.recovered.Identity.MemberID, Name: o.Name, Address: s.group.presence.address}
	var join *dlmv1.Member
	if len(o.Join) > 0 || st.recovered.Snapshot.Index == 0 {
		join = self
	}
	return replica.Start(replica.Config{
		Self: self, Join: join, StartChance: newChance(),
		MemberID:      self.GetId(),
		Version:       o.Version,
		SnapshotBytes: o.SnapshotBytes,
		ReserveBytes:  o.ReserveBytes, LogReserveBytes: uint64(o.SegmentBytes) / 4,
		Observe: s.observe, ObserveDispute: s.warnDispute,
	}, st.recovered, o.Clock())
}

// gate gives other servers the chance to fence the directory before it serves. Every server looks for
// a running original at its own addresses. A sole voter also asks the servers that it was told to join.
func (s *Server) gate(ctx context.Context, held *dlmv1.PeerHello) error {
	g := s.group
	own := []string{admission.AddressOf(held, held.GetMember()), s.opts.Advertise}
	fenced := func(admission.Answer) bool { return g.presence.current() != admission.Starting }
	if s.early == nil {
		own = slices.DeleteFunc(own, func(a string) bool { return a == g.presence.address }) // it could not answer itself
	}
	if !admission.SoleVoter(held) || len(s.opts.Join) == 0 {
		limited, cancel := context.WithTimeout(ctx, admission.GateTime)
		defer cancel()
		g.mesh.Probe(limited, nil, own, fenced)
		return context.Cause(ctx)
	}
	for began := time.Now(); ; {
		answers := g.mesh.Probe(ctx, s.opts.Join, own, fenced)
		if fenced(admission.Answer{}) || admission.Gate(answers, time.Since(began)) || !sleep(ctx, transport.RedialEvery) {
			return context.Cause(ctx)
		}
	}
}

// How often a running server probes the addresses to join.
const (
	// probeAlone bounds how long a sole voter serves beside a cluster that has become reachable.
	probeAlone = time.Second
	// probeInCluster is for reporting another cluster.
	probeInCluster = 30 * time.Second
)

// watchJoin keeps probing the addresses to join. A sole voter finds conflicts that way, and a member
// without a leader finds members that have moved.
func (s *Server) watchJoin(ctx context.Context) {
	for {
		s.group.mesh.Probe(ctx, s.opts.Join, nil, nil)
		for waited := time.Duration(0); ; {
			if !sleep(ctx, transport.RedialEvery) {
				return
			}
			waited += transport.RedialEvery
			v := s.group.seen.Load()
			if v != nil && v.Leader == 0 || waited >= probeAlone && (v == nil || v.sole) || waited >= probeInCluster {
				break
			}
		}
	}
}
