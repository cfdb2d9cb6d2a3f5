package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/api/dlm/v1/dlmv1grpc"
	"dlm/internal/bootstrap"
	"dlm/internal/reach"
)

// Bootstrap forms a cluster from one empty server, or from several that were started to join each other.
// Under TLS, the cluster's first permission rules name only the client's certificate. It returns the
// cluster ID once all of the servers are members.
//
// Bootstrap first asks every server that was passed to [Dial] whether it belongs to a cluster. The
// server chosen for the bootstrap asks the same of every server in its --join list. If any of these
// belongs to a cluster, Bootstrap changes nothing and returns [ErrExists]. Otherwise, if any does not
// respond, it changes nothing and returns [ErrRefused].
//
// It also fails with [ErrRefused] unless at least expect servers answer. Set that when the servers
// join a DNS name that may not list all of them yet.
func (c *Client) Bootstrap(ctx context.Context, by string, expect int) (cluster []byte, err error) {
	const what = "bootstrap a cluster"
	n, ok := c.net.(*network)
	if !ok {
		return nil, fmt.Errorf("client: %s: %w", what, ErrUnsupported)
	}
	request := &dlmv1.FoundRequest{By: by, Expect: uint32(max(expect, 0))}
	var last error
	for {
		r := n.bootstrap(ctx, request)
		if r.err == nil {
			return r.cluster, nil
		}
		if !errors.Is(r.err, ErrUnavailable) {
			return nil, fmt.Errorf("client: %s: %w", what, r.err)
		}
		if last == nil || r.reached || ctx.Err() == nil { // an interrupted dial's error is less informative
			last = r.err
		}
		select {
		case <-time.After(adminRetryPause):
		case <-ctx.Done():
			return nil, fmt.Errorf("client: %s: %w: %w", what, context.Cause(ctx), last)
		}
	}
}

// foundDialTime is how long a server may take to complete a handshake, before it counts as silent.
const foundDialTime = 5 * time.Second

// listedServer is one of the servers that a listed address stands for.
type listedServer struct {
	address  string // as listed
	endpoint string // one of its name's addresses, or empty if the dial resolves the name
}

func (s listedServer) isIPv6() bool { return strings.HasPrefix(s.endpoint, "[") }

// foundReply is the outcome of calling Found, the RPC that bootstraps a cluster, at one server.
type foundReply struct {
	from      listedServer
	reached   bool // the handshake has succeeded
	onlyJoins bool // it refuses the bootstrap only because its --join omits its own address
	cluster   []byte
	err       error
}

// bootstrap makes one attempt.
func (n *network) bootstrap(ctx context.Context, request *dlmv1.FoundRequest) foundReply {
	servers := n.listedServers(ctx)
	if len(servers) == 1 {
		return n.found(ctx, servers[0], request)
	}
	replies := n.inquire(ctx, servers, request.GetBy())
	founder, err := chooseFounder(replies)
	if err != nil {
		return foundReply{err: err}
	}
	return n.found(ctx, founder, request)
}

// listedServers resolves the listed names, because each address of a name may be another server.
func (n *network) listedServers(ctx context.Context) (servers []listedServer) {
	ctx, cancel := context.WithTimeout(ctx, foundDialTime)
	defer cancel()
	for _, address := range n.listed {
		endpoints := []string{""} // if the lookup fails, the dial reports that
		proxy, err := n.routes.ProxyFor(address)
		if err == nil && proxy == nil && !n.needsGRPC(address) {
			if resolved, err := n.routes.Resolve(ctx, address); err == nil {
				endpoints = resolved
			}
		}
		for _, endpoint := range endpoints {
			servers = append(servers, listedServer{address, endpoint})
		}
	}
	return servers
}

// inquire asks all servers at once whether they belong to a cluster. As soon as one does, it stops
// waiting for the others.
func (n *network) inquire(ctx context.Context, servers []listedServer, by string) []foundReply {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	replies := make([]foundReply, len(servers))
	var asking sync.WaitGroup
	for i, server := range servers {
		asking.Go(func() {
			replies[i] = n.found(ctx, server, &dlmv1.FoundRequest{By: by, Expect: bootstrap.Inquiry})
			if errors.Is(replies[i].err, ErrExists) {
				cancel()
			}
		})
	}
	asking.Wait()
	return replies
}

// chooseFounder returns the server to bootstrap, if the replies from inquire show that all are empty.
func chooseFounder(replies []foundReply) (none listedServer, err error) {
	var empty []foundReply
	var unreached, undecided error
	for _, r := range replies {
		switch {
		case errors.Is(r.err, ErrExists):
			return none, r.err
		case errors.Is(r.err, ErrRefused):
			empty = append(empty, r)
		case r.reached:
			undecided = r.err
		case !reachedInOtherFamily(r.from, replies):
			unreached = reach.Join(unreached, r.err)
		}
	}
	switch {
	case undecided != nil:
		return none, undecided
	case len(empty) == 0:
		return none, unreached
	case unreached != nil:
		silent := ServerErrors(unreached)[0]
		return none, fmt.Errorf("%w: %s does not answer (%v); every listed server must run, "+
			"because any of them may belong to a cluster", ErrRefused, silent.Address, silent.Err)
	}
	// If all have onlyJoins set, choose the first, whose refusal will explain the cause.
	first := slices.IndexFunc(empty, func(r foundReply) bool { return !r.onlyJoins })
	return empty[max(first, 0)].from, nil
}

// reachedInOtherFamily reports whether all of a name's addresses in the other IP family have answered.
// Servers often listen on one family only.
func reachedInOtherFamily(s listedServer, replies []foundReply) (reached bool) {
	for _, r := range replies {
		if r.from.address != s.address || r.from.isIPv6() == s.isIPv6() {
			continue
		}
		if !r.reached {
			return false
		}
		reached = true
	}
	return reached
}

// found calls the Found RPC at one server.
func (n *network) found(ctx context.Context, s listedServer, request *dlmv1.FoundRequest) foundReply {
	cc, err := n.connectToListed(ctx, s)
	if err != nil {
		return foundReply{from: s, err: fmt.Errorf("%w: %w", ErrUnavailable, err)}
	}
	defer cc.Close()
	var trailer metadata.MD
	answer, err := dlmv1grpc.NewGroupClient(cc).Found(ctx, request, grpc.Trailer(&trailer))
	return foundReply{
		from: s, reached: true, onlyJoins: len(trailer.Get(bootstrap.OnlyJoins)) > 0,
		cluster: answer.GetClusterId(), err: n.atServer(cc, statusError(err)),
	}
}

func (n *network) connectToListed(ctx context.Context, s listedServer) (*grpc.ClientConn, error) {
	ctx, cancel := context.WithTimeout(ctx, foundDialTime)
	defer cancel()
	if s.endpoint == "" {
		return n.connectTo(ctx, s.address, 0)
	}
	dial := func(ctx context.Context, _ string) (net.Conn, error) {
		return n.routes.DialContext(ctx, "tcp", s.endpoint)
	}
	cc, err := n.grpc.handshake(ctx, passthrough(s.address), grpc.WithContextDialer(dial))
	if err != nil {
		return nil, &ServerError{s.address, err}
	}
	return cc, nil
}
