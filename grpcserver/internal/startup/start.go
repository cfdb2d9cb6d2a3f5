package startup

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/grpcserver/internal/datadir"
	"dlm/grpcserver/internal/ratelog"
	"dlm/grpcserver/internal/transport"
	"dlm/replica"
	"dlm/replica/admission"
	"dlm/wal"
)

// Open takes the data directory and makes a node from it, if package admission lets it serve. attach
// returns the loop that will run the node. It may be called again if the server rejoins.
func (s *Starter) Open(ctx context.Context, attach func(*replica.Node) Loop) (*datadir.Dir, error) {
	o := s.config
	st, err := datadir.Lock(o.Dir)
	if err != nil {
		return nil, err
	}
	err = s.admitDirectory(ctx, st, attach)
	if o.Rejoin && (errors.Is(err, admission.ErrFenced) || errors.As(err, new(*wal.DamageError)) || errors.Is(err, wal.ErrSettingAside)) {
		if err = s.rejoin(ctx, st, err); err == nil {
			err = s.admitDirectory(ctx, st, attach)
		}
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("grpcserver: the data directory %s: %w", o.Dir.Path, datadir.Advised(err)), st.Close())
	}
	return st, nil
}

// admitDirectory creates or recovers the store, and checks it against the other servers.
func (s *Starter) admitDirectory(ctx context.Context, st *datadir.Dir, attach func(*replica.Node) Loop) error {
	o, self := s.config, s.presence
	exists, err := wal.Exists(o.Dir.FS, o.Dir.Path)
	if err == nil {
		err = storedFence(o)
	}
	if err == nil && !exists {
		err = st.Create(func(member uint64) (datadir.Origin, error) { return s.findCluster(ctx, member) })
	}
	if err != nil {
		return err
	}
	node, err := s.recoverNode(st)
	if err != nil {
		return err
	}
	id, held := st.Recovered.Identity, node.Describe()
	self.begin(admission.Starting, id.ClusterID, id.MemberID, func() *dlmv1.PeerHello { return proto.CloneOf(held) })
	if exists {
		if err := s.gate(ctx, held); err != nil {
			return err
		}
	}
	if self.current() == admission.Starting {
		if err := st.KeepStart(node.StartNumber()); err != nil {
			return err
		}
	}
	loop := attach(node)
	if f := self.run(loop.Describe, func(f *admission.Fence) { loop.Abort(f) }); f != nil {
		return storeFence(o, f)
	}
	return nil
}

// gate gives other servers the chance to fence the directory before it serves. Every server probes its
// own addresses, in case its directory is a copy and the original is running there. A sole voter also
// asks the servers that it was told to join.
func (s *Starter) gate(ctx context.Context, held *dlmv1.PeerHello) error {
	own := []string{admission.AddressOf(held, held.GetMember())}
	if s.config.Explicit {
		own = append(own, s.config.Address)
	}
	fenced := func(admission.Answer) bool { return s.presence.current() != admission.Starting }
	if !s.config.Listening {
		own = slices.DeleteFunc(own, func(a string) bool { return a == s.presence.address }) // it cannot probe itself yet
	}
	if !admission.SoleVoter(held) || len(s.config.Join) == 0 {
		limited, cancel := context.WithTimeout(ctx, admission.GateTime)
		defer cancel()
		s.Mesh.Probe(limited, nil, own, fenced)
		return context.Cause(ctx)
	}
	for began := time.Now(); ; {
		answers := s.Mesh.Probe(ctx, s.config.Join, own, fenced)
		if fenced(admission.Answer{}) || admission.Gate(answers, time.Since(began)) || !sleep(ctx, transport.RedialEvery) {
			return context.Cause(ctx)
		}
	}
}

// How often a running server probes the addresses to join.
const (
	// probeAlone bounds how long a sole voter serves beside a cluster that has become reachable.
	probeAlone = time.Second
	// probeInCluster is the interval in a cluster with several voters, where it mainly serves to warn of
	// another cluster.
	probeInCluster = 30 * time.Second
)

// WatchJoin keeps probing the addresses to join. A sole voter finds conflicts that way, and a member
// without a leader finds members that have moved.
func (s *Starter) WatchJoin(ctx context.Context, state func() (leaderless, sole bool)) {
	for {
		s.Mesh.Probe(ctx, s.config.Join, nil, nil)
		for waited := time.Duration(0); ; {
			if !sleep(ctx, transport.RedialEvery) {
				return
			}
			waited += transport.RedialEvery
			if leaderless, sole := state(); leaderless || waited >= probeAlone && sole || waited >= probeInCluster {
				break
			}
		}
	}
}

// Survey probes the other members, and returns what this server finds of each.
func (s *Starter) Survey(ctx context.Context) admission.Survey {
	answers := s.Mesh.Probe(ctx, nil, admission.Addresses(s.presence.Hello()), nil)
	return admission.NewSurvey(s.presence.Hello(), answers)
}

// newChance returns a random nonzero number that distinguishes this start from those of a copy of the
// directory.
func newChance() uint32 {
	var random [4]byte
	_, _ = rand.Read(random[:]) // it never fails
	return binary.BigEndian.Uint32(random[:]) | 1
}

// Config describes the server that starts.
type Config struct {
	Dir datadir.Config
	// Join, Rejoin and AllowSharedAddress are documented in grpcserver.Options.
	Join               []string
	Rejoin             bool
	AllowSharedAddress bool
	// Address is what the server advertises. Explicit says that an operator has set it.
	Address  string
	Explicit bool
	// AwaitsBootstrap says that an empty directory may be the replacement for a lost one, whose cluster
	// or lock holders still exist. Without this and without Join, an empty directory becomes a cluster
	// at once.
	AwaitsBootstrap bool
	// KnownToOthers says that servers on other machines may have the address, and dial it.
	KnownToOthers bool
	// Listening says that the server accepts connections during Open.
	Listening bool
	// OnClusterWait is told why a server with an empty directory waits for a cluster. It may be nil.
	OnClusterWait func(why error)

	Network     transport.Network
	Credentials transport.Credentials
	Clock       func() time.Duration
	Log         *slog.Logger
}

// Host is the server that starts.
type Host interface {
	// NewNode makes a node from a recovered store. start is a random number that distinguishes this run
	// from a run on a copy of the directory.
	NewNode(held *wal.Recovered, start uint32) (*replica.Node, error)
	// Trusts reports whether a peer that has dialed this server may fence it.
	Trusts(self *admission.Hello) bool
	// Deliver takes a member's message, and PeerLost reports that a member's process has exited. See
	// transport.Host.
	Deliver(from uint64, data []byte) bool
	PeerLost(member uint64)
}

// Loop runs an admitted node. It is called concurrently.
type Loop interface {
	// Describe returns the node's part of a hello.
	Describe() *dlmv1.PeerHello
	// Abort ends the node with a fatal error.
	Abort(error)
}

// Starter admits a server's data directory, and keeps judging the servers that it meets afterwards.
type Starter struct {
	config Config
	host   Host
	// Mesh connects the server with the others. Its owner closes it.
	Mesh      *transport.Mesh
	presence  *presence
	newcomer  *newcomer
	conflicts ratelog.Limiter
}

// New returns a Starter that has not touched the directory yet.
func New(config Config, host Host) *Starter {
	s := &Starter{config: config, host: host, presence: newPresence(config), newcomer: newNewcomer()}
	s.Mesh = transport.New(meshHost{s.presence, host, s.newcomer, func(text string, args ...any) { s.conflicts.Warn(config.Log, text, args...) }},
		config.Network, config.Credentials, config.Log)
	return s
}

// Announced is closed once the server can answer another server's handshake.
func (s *Starter) Announced() <-chan struct{} { return s.presence.known }

// Phase returns how far the start has come.
func (s *Starter) Phase() dlmv1.PeerPhase { return s.presence.current() }

// Identity returns the server's cluster, member ID and address.
func (s *Starter) Identity() transport.Identity { return s.presence.Identity() }

// WaitsFor says what a server without a cluster is waiting for, or is empty.
func (s *Starter) WaitsFor() string { return s.newcomer.reason() }

// recoverNode opens the store. The node does nothing until it is flushed.
func (s *Starter) recoverNode(st *datadir.Dir) (*replica.Node, error) {
	if err := st.Open(); err != nil {
		return nil, err
	}
	return s.host.NewNode(st.Recovered, newChance())
}
