package grpcserver

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/grpcserver/internal/transport"
	"dlm/replica/admission"
)

// newcomer is the state of a server with an empty data directory, until it knows its cluster.
//
//	with Join   it probes those addresses until one has a cluster, or an operator bootstraps one
//	without     it bootstraps a cluster, unless a member dials it first: then it is a member that
//	            has lost its directory, and it joins that member's cluster
type newcomer struct {
	dialed     chan struct{} // has a token after a member has dialed
	bootstrap  chan struct{} // closed when an operator's bootstrap has passed its checks
	handshakes atomic.Int64  // incoming ones in progress

	mu       sync.Mutex
	dialer   *dlmv1.PeerHello // the running member that dialed last
	dialedAt time.Time
	waitsFor string // why the server has not joined yet
}

const (
	// dialerWait is how long a server without Join waits for members that know its address. Their
	// previous dial may have to time out first.
	dialerWait = 2 * time.Second
	// handshakeWait extends it while a handshake is in progress, which is slow on a long link.
	handshakeWait = 2 * time.Second
	// dialerMemory is how long a dialer counts as evidence of a cluster.
	dialerMemory = 10 * time.Second
)

func newNewcomer() *newcomer {
	return &newcomer{dialed: make(chan struct{}, 1), bootstrap: make(chan struct{})}
}

func (n *newcomer) handshaking() (done func()) {
	n.handshakes.Add(1)
	return func() { n.handshakes.Add(-1) }
}

func (n *newcomer) dialedBy(peer *dlmv1.PeerHello) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.dialer, n.dialedAt = peer, time.Now()
	select {
	case n.dialed <- struct{}{}:
	default:
	}
}

// lastDialer returns the member that has dialed recently, or nil.
func (n *newcomer) lastDialer() *dlmv1.PeerHello {
	n.mu.Lock()
	defer n.mu.Unlock()
	if time.Since(n.dialedAt) > dialerMemory {
		return nil
	}
	return n.dialer
}

// waiting records why the server does not serve yet, and reports whether the reason is new.
func (n *newcomer) waiting(why error) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	changed := n.waitsFor != why.Error()
	n.waitsFor = why.Error()
	return changed
}

func (n *newcomer) reason() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.waitsFor
}

// findCluster returns the cluster that an empty directory joins, or nil if it bootstraps one.
func (s *Server) findCluster(ctx context.Context, member uint64) ([]byte, error) {
	if len(s.opts.Join) == 0 && !knownToOthers(s.opts) {
		return nil, nil
	}
	s.group.presence.begin(admission.New, [16]byte{}, member, nil)
	if len(s.opts.Join) == 0 {
		return s.awaitDialer(ctx)
	}
	return s.awaitCluster(ctx)
}

// knownToOthers reports whether other servers may have this server's address. One that listens on
// loopback starts at once, unless it advertises an address.
func knownToOthers(o Options) bool {
	if o.Listener == nil {
		return false
	}
	at, ok := o.Listener.Addr().(*net.TCPAddr)
	return o.Advertise != "" || ok && !at.IP.IsLoopback()
}

func (s *Server) awaitDialer(ctx context.Context) ([]byte, error) {
	n, began := s.group.newcomer, time.Now()
	for wait := dialerWait; ; wait = handshakeWait / 20 {
		select {
		case <-n.dialed:
		case <-time.After(wait):
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
		if peer := n.lastDialer(); peer != nil {
			s.opts.Logger.Warn("members of a cluster know this address, so the server joins that cluster instead of bootstrapping one",
				"cluster", fmt.Sprintf("%x", peer.GetClusterId()), "told_by", peer.GetAddress())
			return peer.GetClusterId(), nil
		}
		if n.handshakes.Load() == 0 || time.Since(began) >= dialerWait+handshakeWait {
			return nil, nil
		}
	}
}

func (s *Server) awaitCluster(ctx context.Context) ([]byte, error) {
	g := s.group
	probing, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-g.newcomer.bootstrap:
			cancel()
		case <-probing.Done():
		}
	}()
	for {
		peer, why := admission.Choose(s.probeAsNewcomer(probing, admission.Decisive))
		if why == nil && g.presence.join(peer.GetClusterId()) {
			return peer.GetClusterId(), nil
		}
		if why != nil && probing.Err() == nil && g.newcomer.waiting(why) {
			s.opts.Logger.Info("waiting for a cluster to join", "address", s.opts.Join, "error", why)
		}
		if !sleep(probing, transport.RedialEvery) {
			return nil, context.Cause(ctx) // nil after a bootstrap
		}
	}
}

// probeAsNewcomer probes the addresses to join, and a member that has dialed this server as one of
// its own.
func (s *Server) probeAsNewcomer(ctx context.Context, enough func(admission.Answer) bool) []admission.Answer {
	var others []string
	if peer := s.group.newcomer.lastDialer(); peer != nil && (admission.Legacy(peer) || admission.ListsAddress(peer, s.group.presence.address)) {
		others = append(others, peer.GetAddress())
	}
	return s.group.mesh.Probe(ctx, s.opts.Join, others, enough)
}

// sleep reports whether the time passed before ctx ended.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return ctx.Err() == nil
	case <-ctx.Done():
		return false
	}
}

// Found implements the RPC. It returns when every server that Join names durably belongs to the new
// cluster.
func (s groupService) Found(ctx context.Context, r *dlmv1.FoundRequest) (*dlmv1.FoundAnswer, error) {
	g := s.group
	if len(s.opts.Join) == 0 || !g.presence.advance(admission.New, admission.Bootstrapping) {
		switch g.presence.current() {
		case admission.Running:
			return nil, status.Error(codes.AlreadyExists, "this server already belongs to a cluster")
		case admission.Bootstrapping:
			return nil, status.Error(codes.FailedPrecondition, "this server is already bootstrapping a cluster")
		}
		return nil, s.why()
	}
	servers := s.probeAsNewcomer(ctx, nil)
	if err := admission.MayBootstrap(g.presence.Hello(), servers, int(r.GetExpect())); err != nil {
		g.presence.advance(admission.Bootstrapping, admission.New)
		if errors.Is(err, admission.ErrExists) {
			return nil, status.Error(codes.AlreadyExists, err.Error())
		}
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	}
	s.opts.Logger.Warn("an operator is bootstrapping a cluster on this server", "audit", "found", "by", r.GetBy(), "with", s.opts.Join)
	close(g.newcomer.bootstrap)
	select {
	case <-s.ready:
	case <-s.stop:
		return nil, errStopping
	case <-ctx.Done():
		return nil, status.FromContextError(ctx.Err()).Err()
	}
	self := g.presence.Hello()
	var waiting []string
	for _, a := range servers {
		if a.Peer != nil {
			waiting = append(waiting, a.Endpoint)
		}
	}
	for {
		for _, a := range g.mesh.Probe(ctx, nil, waiting, nil) {
			if admission.InCluster(a.Peer) && admission.SameCluster(self, a.Peer) {
				waiting = slices.DeleteFunc(waiting, func(endpoint string) bool { return endpoint == a.Endpoint })
			}
		}
		if len(waiting) == 0 {
			return &dlmv1.FoundAnswer{ClusterId: self.GetClusterId()}, nil
		}
		if !sleep(ctx, transport.RedialEvery) {
			return nil, status.Errorf(codes.DeadlineExceeded, "the cluster is bootstrapped, but %s has not joined yet", waiting[0])
		}
	}
}
