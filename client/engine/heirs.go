package engine

import (
	"bytes"
	"errors"
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// What the cluster says of its own servers. The one that leads names the address of each, in the order in which they would take its place.
//
//	the link ends     whoever comes next is asked first, alone for a moment
//	... or is silent  they are asked too, also if the application knows a single address
//	it will end       the next leader is connected to before it leads
//	it is a detour    a server that does not lead passes a client on: after a while the leader is asked itself
//
// Such an address may lead nowhere from here, or to another cluster that has the same addresses. So nobody waits for it, and what it leads to
// counts only if it is the cluster that is known already.

// learnedMost is how many servers may be known that the application has not named.
const learnedMost = 16

// detourMost is for how long a client is content with a detour: most that are over soon need no other way.
const detourMost = time.Second

// ErrDetour means that the engine closed a connection to a server that only forwarded requests,
// because it can reach the leader directly.
var ErrDetour = errors.New("switched to a direct connection to the leader")

// Servers is how many are known: those of the Config, and behind them those of which the cluster has told.
func (e *Engine) Servers() int { return len(e.servers) }

// Address is where a server is, as in Dial.
func (e *Engine) Address(server int) string { return e.servers[server].address }

// regroup takes a later hello on the link: the group has changed.
func (e *Engine) regroup(now time.Duration, h *dlmv1.Hello) {
	if h != nil && bytes.Equal(e.cluster, h.GetClusterId()) {
		e.learn(now, h)
		e.goAhead(h.GetNext())
	}
}

// goAhead connects to the server that will lead in a moment. It greets us when it does; until then the link is as good as ever.
func (e *Engine) goAhead(address string) {
	for _, s := range e.servers {
		if address != "" && s.address == address && s != e.link.server && !s.foreign {
			e.link.successor, s.shown = s, nil
			e.timers.disarm(&s.rest)
		}
	}
}

// learn takes what the link's server says of the group.
func (e *Engine) learn(now time.Duration, h *dlmv1.Hello) {
	for _, s := range e.servers {
		s.heir = 0
	}
	e.timers.disarm(&e.link.detour)
	for i, address := range h.GetMembers() {
		if address == "" {
			continue
		}
		at := slices.IndexFunc(e.servers, func(s *server) bool { return s.address == address })
		if at < 0 {
			if at = len(e.servers); at >= e.cfg.Servers+learnedMost {
				return
			}
			e.servers = append(e.servers, &server{number: at, address: address})
		}
		s := e.servers[at]
		s.heir = i + 1
		if i == 0 && s != e.link.server && !s.foreign {
			e.timers.arm(&e.link.detour, &e.link, now+detourMost)
		}
	}
}

// learned says whether only the cluster has told of a server.
func (e *Engine) learned(s *server) bool { return s.number >= e.cfg.Servers }

// useful says whether a server that the application has not named may be asked now.
func (e *Engine) useful(s *server) bool {
	l := &e.link
	return e.cluster != nil && s.heir > 0 && !s.foreign && (l.server == nil || l.silent && l.doubted || l.straight == s || l.successor == s)
}

// straighten asks the leader itself, once.
func (e *Engine) straighten() {
	for _, s := range e.servers {
		if s.heir == 1 && s != e.link.server {
			e.link.straight, s.shown = s, nil
			e.timers.disarm(&s.rest)
		}
	}
}

// crooked ends that: it is not there for this client.
func (e *Engine) crooked(s *server) {
	if e.link.straight == s {
		e.link.straight = nil
	}
	if e.link.successor == s {
		e.link.successor = nil
	}
}

// strange says whether an address of which the cluster has told leads to another one.
func (e *Engine) strange(s *server, h *dlmv1.Hello) bool {
	s.foreign = e.learned(s) && !bytes.Equal(e.cluster, h.GetClusterId())
	return s.foreign
}

// heir is who most likely leads next: the first in line that was reached before, or that the application has named.
func (e *Engine) heir(lost *server) *server {
	if e.link.successor != nil {
		return e.link.successor
	}
	var first *server
	for _, s := range e.servers {
		if s != lost && s.heir > 0 && s.missed == 0 && !s.foreign && (s.met || !e.learned(s)) && (first == nil || s.heir < first.heir) {
			first = s
		}
	}
	return first
}

// firstAlone is for how long only one server is asked when the link has ended. A group needs some time to find its next leader, and clients that
// all ask all servers meanwhile keep it from that.
const firstAlone = 100 * time.Millisecond

// askFirst lets the others rest while one is asked. In a cluster that is not known yet all have to show that they are of one.
func (e *Engine) askFirst(now time.Duration, lost *server) {
	if e.cluster == nil {
		return
	}
	first := e.heir(lost)
	for i := range e.servers {
		s := e.servers[(e.link.next+i)%len(e.servers)]
		if first == nil && !s.rest.armed() && s.missed == 0 && !e.learned(s) {
			first = s
		}
	}
	if first == nil {
		return
	}
	e.link.next = first.number
	e.timers.disarm(&first.rest)
	for _, s := range e.servers {
		if s == lost || s != first && !s.rest.armed() {
			s.spared = true
			e.timers.arm(&s.rest, s, now+firstAlone)
		}
	}
}

// askOthers ends that: the one that was asked first does not help.
func (e *Engine) askOthers() {
	for _, s := range e.servers {
		if s.spared {
			s.spared = false
			e.timers.disarm(&s.rest)
		}
	}
}

// askLater: who was not needed shows some time later that it is still of the same cluster. Clients that have moved together do not ask together.
func (e *Engine) askLater(now time.Duration) {
	for _, s := range e.servers {
		if s.spared && s != e.link.server {
			e.timers.arm(&s.rest, s, now+uniform(e.rng, e.cfg.BackoffMax, 3*e.cfg.BackoffMax))
		}
		s.spared = false
	}
}
