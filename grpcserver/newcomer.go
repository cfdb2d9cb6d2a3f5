package grpcserver

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	dlmv1 "dlm/api/dlm/v1"
)

// newcomer is a server whose data directory is empty, until it knows which cluster it belongs to.
//
//	started with --join      asks these servers, until one of them belongs to a cluster, or an operator has them found one (Found)
//	started without          founds a cluster of its own; but if a member of another one calls at its address, it was one of that, has
//	                         lost its directory, and joins again
//
// Meanwhile it greets whoever calls as a member of no cluster.
type newcomer struct {
	cancel  context.Context
	entered chan struct{} // closed when it begins to greet
	told    chan member   // a member of a cluster that has called
	found   chan struct{} // an operator wants this server to found the cluster

	mu    sync.Mutex
	waits bool
	self  member
}

// founding is the cluster of a server that is about to found one: it must not agree to another one meanwhile. Of two that do so at the same
// time each sees the other, or only one.
var founding = func() (c [16]byte) {
	for i := range c {
		c[i] = 0xff
	}
	return c
}()

// callersTime is how long a server without --join waits for members that know its address: they call every dialEvery, and may have to give up a
// call first that was made while nobody listened.
const callersTime = dialTimeout + 2*dialEvery

func newNewcomer() *newcomer {
	return &newcomer{entered: make(chan struct{}), told: make(chan member, 1), found: make(chan struct{}, 1)}
}

// errNewcomer ends a connection of which nothing more is wanted than the greeting.
var errNewcomer = errors.New("grpcserver: this server belongs to no cluster yet")

// decide returns the cluster to join, or none: then this server founds one.
func (n *newcomer) decide(o Options, id uint64) (cluster [16]byte, err error) {
	if len(o.Join) == 0 && !knownToOthers(o) {
		return cluster, nil
	}
	n.mu.Lock()
	n.waits, n.self = true, member{id: id, address: advertised(o.Advertise, o.Listener)}
	close(n.entered)
	n.mu.Unlock()
	defer func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.waits = false
	}()
	var patience <-chan time.Time
	if len(o.Join) == 0 {
		patience = time.After(callersTime)
	}
	for said := map[string]string{}; ; {
		for _, address := range o.Join {
			other, err := introduce(address, o)
			if err == nil {
				return other.cluster, nil
			}
			if said[address] != err.Error() {
				said[address] = err.Error()
				o.Logger.Info("waiting for a server to join", "address", address, "error", err)
			}
		}
		select {
		case other := <-n.told:
			o.Logger.Warn("members of a cluster know this address: the server joins them anew, and founds no cluster of its own",
				"cluster", fmt.Sprintf("%x", other.cluster), "told_by", other.address)
			return other.cluster, nil
		case <-n.found:
			return cluster, nil
		case <-n.cancel.Done():
			return cluster, context.Cause(n.cancel)
		case <-patience:
			return cluster, nil
		case <-time.After(dialEvery):
		}
	}
}

// knownToOthers says whether other machines may know this server's address. One that only its own machine reaches need not wait, unless it says
// what its address is.
func knownToOthers(o Options) bool {
	if o.Listener == nil {
		return false
	}
	at, ok := o.Listener.Addr().(*net.TCPAddr)
	return o.Advertise != "" || ok && !at.IP.IsLoopback()
}

// greets is who greets as a newcomer; false if there is none.
func (n *newcomer) greets() (member, bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.self, n.waits
}

// called takes note of who has greeted.
func (n *newcomer) called(other member) {
	if other.cluster != [16]byte{} && other.cluster != founding {
		select {
		case n.told <- other:
		default:
		}
	}
}

// begin has the server greet as one that founds a cluster.
func (n *newcomer) begin(serves <-chan struct{}) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	serving := false
	select {
	case <-serves:
		serving = true
	default:
	}
	switch {
	case !n.waits && !serving:
		return errRecovering
	case !n.waits:
		return status.Error(codes.AlreadyExists, "this server belongs to a cluster already")
	case n.self.cluster == founding:
		return status.Error(codes.FailedPrecondition, "it is founding a cluster already")
	}
	n.self.cluster = founding
	return nil
}

func (n *newcomer) giveUp() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.self.cluster = [16]byte{}
}

// allAreNew says why a cluster cannot be founded. Who does not answer may belong to one.
func (n *newcomer) allAreNew(o Options) error {
	self, _ := n.greets()
	for _, address := range o.Join {
		c, other, err := member{}.reach(address, peerPreface, o)
		if err != nil {
			return status.Errorf(codes.FailedPrecondition, "%s does not answer (%v): all servers that --join names have to run, for one of them may belong to a cluster", address, err)
		}
		_ = c.Close()
		switch {
		case other.id == self.id || other.cluster == [16]byte{}:
		case other.cluster == founding:
			return status.Errorf(codes.FailedPrecondition, "%s is founding a cluster itself: see what becomes of it", address)
		default:
			return status.Errorf(codes.AlreadyExists, "%s belongs to cluster %x: the others join it by themselves", address, other.cluster)
		}
	}
	return nil
}

// Found implements the rpc. It returns when all that were named belong to the new cluster, durably.
func (s groupService) Found(ctx context.Context, r *dlmv1.FoundRequest) (*dlmv1.FoundAnswer, error) {
	n, o := s.group.newcomer, s.opts
	if err := n.begin(s.ready); err != nil {
		return nil, err
	}
	if err := n.allAreNew(o); err != nil {
		n.giveUp()
		return nil, err
	}
	o.Logger.Warn("an operator has this server found a cluster", "audit", "found", "by", r.GetBy(), "with", o.Join)
	n.found <- struct{}{}
	select {
	case <-s.ready:
	case <-s.stop:
		return nil, errStopping
	case <-ctx.Done():
		return nil, status.FromContextError(ctx.Err()).Err()
	}
	cluster := s.group.self.cluster
	for _, address := range o.Join {
		for other, err := introduce(address, o); err != nil || other.cluster != cluster; other, err = introduce(address, o) {
			select {
			case <-time.After(dialEvery):
			case <-ctx.Done():
				return nil, status.Errorf(codes.DeadlineExceeded, "the cluster is founded, and %s has not joined yet", address)
			}
		}
	}
	return &dlmv1.FoundAnswer{ClusterId: cluster[:]}, nil
}
