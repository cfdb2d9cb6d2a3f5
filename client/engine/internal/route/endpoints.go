package route

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"dlm/client/engine/internal/jitter"
)

const (
	maxLearned   = 16 // servers
	maxAddresses = 16 // of one name
	// lookupFresh is how long the result of a name lookup is reused.
	lookupFresh = time.Second
)

// addressBook keeps one list of endpoints. A server is an unresolved address, either from Config.Names
// ("listed") or from the leader's hello ("learned"). Its number is its index in names. It has one
// endpoint until the caller reports what its name resolves to, and then one for each of those addresses.
//
// A learned address may lead nowhere from here, or to another cluster that uses the same addresses. So
// the router never waits for it, and uses it only if it leads to the cluster that is already known.
type addressBook struct {
	names     []string // of the servers, by number
	listed    int      // how many of the names are listed, as opposed to learned
	endpoints []*endpoint
	members   []string // the addresses in the last hello, unless Config.ListedOnly
	grouped   bool     // the last hello listed any members
}

// endpoint is one place to connect to.
type endpoint struct {
	server     int
	address    string // what the server's name resolved to; "" if it was not resolved
	resolvedAt time.Duration

	cluster []byte // the cluster ID that it has shown since the last link failed
	met     bool   // it has answered at some time
	failed  bool   // its last attempt failed, or is late
	useless bool   // a probe (see Dial.Probe) led to a member that is already connected

	check     schedule      // when to probe it
	turn      uint64        // the ID of its last connection in the current search; 0 = none
	restUntil time.Duration // the search does not dial it before this time
	backoff   jitter.Backoff
}

func (p *endpoint) place() Place { return Place{p.server, p.address} }

// Servers returns the number of listed and learned servers.
func (b *addressBook) Servers() int { return len(b.names) }

// Address returns the unresolved address of the server with the given number.
func (b *addressBook) Address(server int) string { return b.names[server] }

// list creates the endpoints of the listed servers. It starts with a random one, so that clients with
// the same list spread over the servers.
func (b *addressBook) list(cfg Config, rng jitter.Rand) {
	b.names, b.listed = make([]string, cfg.Servers), cfg.Servers
	copy(b.names, cfg.Names)
	first := int(jitter.Uniform(rng, 0, time.Duration(b.listed-1)))
	for i := range b.names {
		b.endpoints = append(b.endpoints, &endpoint{server: (first + i) % b.listed, check: schedule{planned: true}})
	}
}

func (b *addressBook) isListed(p *endpoint) bool { return p.server < b.listed }

func (b *addressBook) severalListed() bool {
	first := slices.IndexFunc(b.endpoints, b.isListed)
	return slices.ContainsFunc(b.endpoints[first+1:], b.isListed)
}

// hasAlternatives reports whether another connection could lead to another server.
func (b *addressBook) hasAlternatives() bool { return b.grouped || len(b.endpoints) > 1 }

func (b *addressBook) nameOf(p *endpoint) string {
	switch name := b.names[p.server]; {
	case name == "":
		return fmt.Sprintf("server %d", p.server)
	case p.address != "" && p.address != name:
		return fmt.Sprintf("%s (%s)", name, p.address)
	default:
		return name
	}
}

// target returns what is dialed for an endpoint.
func (b *addressBook) target(p *endpoint) string { return cmp.Or(p.address, b.names[p.server]) }

// isAt reports whether an advertised address means this endpoint, or resolves to it.
func (b *addressBook) isAt(p *endpoint, address string) bool {
	if address == "" {
		return false
	}
	resolvesToIt := func(o *endpoint) bool { return b.names[o.server] == address && b.target(o) == b.target(p) }
	return address == b.target(p) || slices.ContainsFunc(b.endpoints, resolvesToIt) || address == b.names[p.server]
}

// sameTarget reports whether two endpoints dial one address, such as a name and what it resolves to.
func (b *addressBook) sameTarget(p, o *endpoint) bool {
	return p == o || b.target(p) != "" && b.target(p) == b.target(o)
}

// same reports whether two endpoints are known to lead to one server.
func (b *addressBook) same(p, o *endpoint) bool {
	switch {
	case p == nil || o == nil:
		return false
	case b.sameTarget(p, o):
		return true
	}
	return b.rank(p) >= 0 && b.rank(p) == b.rank(o)
}

// rank is the endpoint's place in the last hello: 0 for the leader, then in the order of
// succession. It is -1 for any other address, such as a load balancer's.
func (b *addressBook) rank(p *endpoint) int {
	return slices.IndexFunc(b.members, func(address string) bool { return b.isAt(p, address) })
}

// learn replaces the learned servers with the members that the leader advertises.
func (b *addressBook) learn(members []string) {
	b.members = members[:min(len(members), maxLearned)]
	b.endpoints = slices.DeleteFunc(b.endpoints, func(p *endpoint) bool { return !b.isListed(p) && b.rank(p) < 0 })
	for _, address := range b.members {
		if address != "" && !slices.ContainsFunc(b.endpoints, func(p *endpoint) bool { return b.isAt(p, address) }) {
			b.endpoints = append(b.endpoints, &endpoint{server: b.number(address)})
		}
	}
}

// number returns the index in names of a learned address, and adds the address if it is new. The indexes
// of former members are reused only when names is full, because an event that has not been delivered may
// mention one.
func (b *addressBook) number(address string) int {
	learned := b.names[b.listed:]
	i := slices.Index(learned, address)
	if i < 0 && len(learned) < 2*maxLearned {
		b.names = append(b.names, address)
		return len(b.names) - 1
	}
	if i < 0 {
		i = slices.IndexFunc(learned, func(name string) bool { return !slices.Contains(b.members, name) })
		learned[i] = address
	}
	return b.listed + i
}

// resolve gives the name in a Dial one endpoint for each of its addresses. If survey is set, the new
// endpoints are dialed at once, to check their cluster ID.
func (b *addressBook) resolve(now time.Duration, d Dial, addresses []string, survey bool) {
	ofName := func(p *endpoint) bool { return p.server == d.Server && b.names[p.server] == d.Address }
	if len(addresses) == 0 || !slices.ContainsFunc(b.endpoints, ofName) {
		return
	}
	addresses = addresses[:min(len(addresses), maxAddresses)]
	for _, address := range addresses {
		fits := func(p *endpoint) bool { return ofName(p) && (p.address == address || p.address == "") }
		i := slices.IndexFunc(b.endpoints, fits)
		if i < 0 {
			i = len(b.endpoints)
			b.endpoints = append(b.endpoints, &endpoint{server: d.Server, check: schedule{planned: survey}})
		}
		b.endpoints[i].address, b.endpoints[i].resolvedAt = address, now
	}
	isGone := func(p *endpoint) bool { return ofName(p) && !slices.Contains(addresses, p.address) }
	b.endpoints = slices.DeleteFunc(b.endpoints, isGone)
}
