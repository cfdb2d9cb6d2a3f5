package conformance

import (
	"maps"
	"slices"

	"dlm/test/conformance/proxy"
)

// capability is a set of the things in which libraries differ.
type capability uint

const (
	// speaksHTTP is for a library that sends HTTP batches. The others use the stream.
	speaksHTTP capability = 1 << iota
	// managesSessions is for a library that opens, shares and replaces sessions by itself, and keeps a lost
	// hold until its code has stopped. In Go, the application decides those things.
	managesSessions
	// keepsIdleSessions is for a library that reuses an idle session even if its token now has another name.
	keepsIdleSessions
	// endsHoldsOnClose is for a library that gives up a closed client's holds unless a block encloses them.
	endsHoldsOnClose
	// takesAnyType is for a library whose options no compiler checks.
	takesAnyType
	// awaitsReleases is for a library whose release succeeds only with the server's answer. The others
	// leave a slow one to the background.
	awaitsReleases
	// ordersWrites is for a library that keeps concurrent appends in order, and a release behind them.
	ordersWrites
	// callsLibc is for a library whose clocks and resolver a preloaded shim can replace. Go's package
	// steady tests a suspend with fake clocks.
	callsLibc
	hasBackgroundReleases
	hasFake
)

const httpLibrary = speaksHTTP | managesSessions | keepsIdleSessions | endsHoldsOnClose | takesAnyType |
	ordersWrites | callsLibc | hasBackgroundReleases | hasFake

// capabilities describes today's libraries. A variant has those of its library.
var capabilities = map[string]capability{
	"go":         awaitsReleases | hasBackgroundReleases,
	"python":     httpLibrary,
	"asyncio":    httpLibrary,
	"typescript": httpLibrary,
	"java":       managesSessions | ordersWrites | callsLibc,
}

var everyLibrary = slices.Sorted(maps.Keys(capabilities))

func (c capability) has(wanted capability) bool { return c&wanted == wanted }

func (c capability) protocol() proxy.Protocol {
	if c.has(speaksHTTP) {
		return proxy.HTTP
	}
	return proxy.Stream
}

// faults returns those of a network, and those that a proxy for the library's protocol can add.
func (c capability) faults() []proxy.Fault {
	if c.has(speaksHTTP) {
		return slices.Concat(proxy.Faults, proxy.HTTPFaults)
	}
	return slices.Clone(proxy.Faults)
}

// namesWith returns the names of all libraries with a capability.
func namesWith(c capability) []string {
	return slices.DeleteFunc(slices.Clone(everyLibrary), func(name string) bool { return !capabilities[name].has(c) })
}

// librariesWith returns the libraries under test that have a capability.
func (s *suite) librariesWith(c capability) []*library {
	return slices.DeleteFunc(slices.Clone(s.libraries), func(l *library) bool { return !l.has(c) })
}
