package wholecluster

import (
	"context"
	"maps"
	"net"
	"slices"
	"sync"
	"time"
)

// serviceName resolves to all machines in service, as a headless Kubernetes service does.
const serviceName = "locks.test"

// slowLookup is how long a lookup takes when the first name server does not answer.
const slowLookup = 2 * time.Second

// resolver is the DNS of all hosts.
type resolver struct {
	mu      sync.Mutex
	zone    map[string][]string
	cached  map[string][]string // what lookups see: the zone, unless they are stale
	stale   int                 // these count the active faults of each kind
	slow    int
	failing int
}

// publish replaces all records.
func (r *resolver) publish(zone map[string][]string) { r.change(func() { r.zone = zone }) }

// fault raises one of the resolver's fault counters until heal is called.
func (r *resolver) fault(counter *int) (heal func()) {
	r.change(func() { *counter++ })
	return func() { r.change(func() { *counter-- }) }
}

func (r *resolver) change(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if f(); r.stale == 0 {
		r.cached = r.zone
	}
}

func (r *resolver) healthy() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.stale+r.slow+r.failing == 0
}

// outdated reports whether lookups miss a change of the zone.
func (r *resolver) outdated() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return !maps.EqualFunc(r.cached, r.zone, slices.Equal)
}

// LookupHost returns a name's addresses, always in the same order.
func (r *resolver) LookupHost(ctx context.Context, name string) ([]string, error) {
	if net.ParseIP(name) != nil {
		return []string{name}, nil
	}
	r.mu.Lock()
	ips, slow, failing := slices.Clone(r.cached[name]), r.slow > 0, r.failing > 0
	r.mu.Unlock()
	switch {
	case slow && sleep(ctx, slowLookup) != nil:
		return nil, &net.DNSError{UnwrapErr: ctx.Err(), Err: "i/o timeout", Name: name, IsTimeout: true}
	case failing:
		return nil, &net.DNSError{Err: "server misbehaving", Name: name, IsTemporary: true}
	case len(ips) == 0:
		return nil, &net.DNSError{Err: "no such host", Name: name, IsNotFound: true}
	}
	return ips, nil
}
