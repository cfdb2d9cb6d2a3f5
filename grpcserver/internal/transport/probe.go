package transport

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"dlm/replica/admission"
)

// lookupTimeout lets a resolver give up on its first name server, which takes 5 s by default.
const lookupTimeout = 10 * time.Second

// resolve returns all endpoints of a HOST:PORT.
func resolve(ctx context.Context, network Network, address string) ([]string, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	if _, err := netip.ParseAddr(host); err == nil || host == "" { // no host means this machine
		return []string{address}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	hosts, err := network.LookupHost(ctx, host)
	if err == nil && len(hosts) == 0 {
		err = &net.DNSError{Err: "no addresses", Name: host, IsNotFound: true}
	}
	endpoints := make([]string, len(hosts))
	for i, ip := range hosts {
		endpoints[i] = net.JoinHostPort(ip, port)
	}
	slices.Sort(endpoints)
	return slices.Compact(endpoints), err
}

// Probe exchanges hellos with every address of every name, concurrently. join holds the addresses that
// the server was told to join, and others those that it has learned. Probe returns when all have
// answered or failed, or as soon as the function enough returns true for an answer. That function may be
// nil.
func (m *Mesh) Probe(ctx context.Context, join, others []string, enough func(admission.Answer) bool) []admission.Answer {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(m.ctx, cancel)()

	names := slices.Clone(join)
	for _, name := range others {
		if name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	answers := make([][]admission.Answer, len(names))
	var probes sync.WaitGroup
	for i, name := range names {
		probes.Go(func() {
			endpoints, err := resolve(ctx, m.network, name)
			if err != nil {
				answers[i] = []admission.Answer{{Name: name, Err: err}}
				return
			}
			answers[i] = make([]admission.Answer, len(endpoints))
			for j, endpoint := range endpoints {
				probes.Go(func() {
					a := admission.Answer{Name: name, Endpoint: endpoint}
					var c *conn
					if c, a.Err = m.dial(ctx, endpoint, 0, i < len(join), func() {}); a.Err == nil {
						c.close()
						a.Peer = c.peer
					}
					if answers[i][j] = a; enough != nil && enough(a) {
						cancel()
					}
				})
			}
		})
	}
	probes.Wait()
	return slices.Concat(answers...)
}
