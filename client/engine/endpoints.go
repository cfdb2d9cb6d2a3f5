package engine

import (
	"fmt"
	"slices"
	"time"
)

// The engine keeps one list of endpoints. A server is an address as somebody wrote it: the
// application in Config.Names ("listed"), or the leader in a hello ("learned"). It has one endpoint
// until the caller reports what its name resolves to, and then one for each of those addresses.
//
// A learned address may lead nowhere from here, or to another cluster that uses the same addresses.
// So nobody waits for it, and it counts only if it leads to the cluster that is already known.

const (
	maxLearned   = 16 // servers
	maxAddresses = 16 // of one name
	// lookupFresh is how long a name is not looked up again.
	lookupFresh = time.Second
)

// endpoint is one place to connect to.
type endpoint struct {
	server   int
	address  string        // what the server's name resolved to; "" if it was not resolved
	resolved time.Duration // when it last did

	shown  []byte // the cluster ID that it has shown since the last link failed
	met    bool   // it has answered at some time
	failed bool   // its last attempt failed, or is late

	due     bool   // the next Flush dials it, whether or not the engine is searching
	turn    uint64 // its last connection in the current search; 0 = none
	rest    timer  // keeps the search from dialing it
	backoff backoff
}

// Servers returns how many server numbers are in use: those of the Config, and then those of the
// members that the cluster has advertised.
func (e *Engine) Servers() int { return len(e.names) }

// Address returns a server's address, as in Dial.
func (e *Engine) Address(server int) string { return e.names[server] }

// listServers starts with a random server, so that clients with the same list spread over it.
func (e *Engine) listServers() {
	e.names = make([]string, e.cfg.Servers)
	copy(e.names, e.cfg.Names)
	first := int(uniform(e.rng, 0, time.Duration(e.cfg.Servers-1)))
	for i := range e.names {
		e.endpoints = append(e.endpoints, &endpoint{server: (first + i) % e.cfg.Servers, due: true})
	}
}

func (e *Engine) listed(p *endpoint) bool { return p.server < e.cfg.Servers }

func (e *Engine) nameOf(p *endpoint) string {
	switch name := e.names[p.server]; {
	case name == "":
		return fmt.Sprintf("server %d", p.server)
	case p.address != "" && p.address != name:
		return fmt.Sprintf("%s (%s)", name, p.address)
	default:
		return name
	}
}

// isAt reports whether an advertised address means this endpoint.
func (e *Engine) isAt(p *endpoint, address string) bool {
	return address != "" && (address == e.names[p.server] || address == p.address)
}

// rank is the endpoint's place in the last hello: 0 for the leader, then in the order of
// succession. It is -1 for any other address, such as a load balancer's.
func (e *Engine) rank(p *endpoint) int {
	return slices.IndexFunc(e.members, func(address string) bool { return e.isAt(p, address) })
}

// learn replaces the learned servers with the members that the leader advertises.
func (e *Engine) learn(members []string) {
	e.members = members[:min(len(members), maxLearned)]
	e.endpoints = slices.DeleteFunc(e.endpoints, func(p *endpoint) bool { return !e.listed(p) && e.rank(p) < 0 })
	for _, address := range e.members {
		if address != "" && !slices.ContainsFunc(e.endpoints, func(p *endpoint) bool { return e.isAt(p, address) }) {
			e.endpoints = append(e.endpoints, &endpoint{server: e.number(address)})
		}
	}
}

// number returns the server number of a learned address. Those of former members are reused only
// when they run out, because an Event that has not been delivered may mention one.
func (e *Engine) number(address string) int {
	learned := e.names[e.cfg.Servers:]
	i := slices.Index(learned, address)
	if i < 0 && len(learned) < 2*maxLearned {
		e.names = append(e.names, address)
		return len(e.names) - 1
	}
	if i < 0 {
		i = slices.IndexFunc(learned, func(name string) bool { return !slices.Contains(e.members, name) })
		learned[i] = address
	}
	return e.cfg.Servers + i
}

// visit has the next Flush dial an advertised address, unless the link is there.
func (e *Engine) visit(address string) {
	for _, p := range e.endpoints {
		p.due = p.due || e.isAt(p, address) && !e.isAt(e.link.to, address)
	}
}

// Resolved reports the HOST:PORT addresses that the name in a Dial stands for. It returns what to
// dial instead, or false if that connection is no longer wanted. Calling it is optional. A caller
// that already dials d.Endpoint may still report a lookup that finishes later.
func (e *Engine) Resolved(now time.Duration, d Dial, addresses []string) (Dial, bool) {
	now = e.advance(now)
	ofName := func(p *endpoint) bool { return p.server == d.Server && e.names[p.server] == d.Address }
	if len(addresses) > 0 && slices.ContainsFunc(e.endpoints, ofName) {
		addresses = addresses[:min(len(addresses), maxAddresses)]
		for _, address := range addresses {
			i := slices.IndexFunc(e.endpoints, func(p *endpoint) bool { return ofName(p) && (p.address == address || p.address == "") })
			if i < 0 {
				i = len(e.endpoints)
				e.endpoints = append(e.endpoints, &endpoint{server: d.Server, due: e.cluster == nil})
			}
			e.endpoints[i].address, e.endpoints[i].resolved = address, now
		}
		e.endpoints = slices.DeleteFunc(e.endpoints, func(p *endpoint) bool { return ofName(p) && !slices.Contains(addresses, p.address) })
	}
	a := e.attemptOf(d.Conn)
	if a == nil || a.connected {
		return d, false
	}
	sameAsLink := a.probe && e.link.to != nil && e.link.to != a.to && e.link.to.address == a.to.address
	if sameAsLink {
		a.to.shown = e.cluster
	}
	if sameAsLink || !slices.Contains(e.endpoints, a.to) {
		e.cancel(a)
		e.hurry()
		return d, false
	}
	a.probe = a.probe || a.survey && e.severalListed()
	return e.dialOf(now, a), true
}

func (e *Engine) severalListed() bool {
	first := slices.IndexFunc(e.endpoints, e.listed)
	return slices.ContainsFunc(e.endpoints[first+1:], e.listed)
}
