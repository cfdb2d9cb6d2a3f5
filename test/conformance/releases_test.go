package conformance

// This file says what the libraries of -libraries cannot do. They run under today's drivers.

import "slices"

// laterCalls came with 0.6.
const laterCalls = hasGroups | hasExtend | hasFiles | hasLookups

// missingInRelease returns the features that a driver declares, but its released library lacks.
func (s *suite) missingInRelease(l *library) (missing capability) {
	if s.isOfRelease(l, "0.3", "0.4") {
		missing |= hasBackgroundReleases
	}
	if s.isOfRelease(l, "0.3", "0.4", "0.5") {
		missing |= laterCalls | ordersWrites
	}
	if s.isOfRelease(l, "0.3", "0.4", "0.5", "0.6") {
		missing |= hasPools
	}
	if s.isOfRelease(l, "0.3", "0.4", "0.5", "0.6", "0.7", "0.8", "0.9") {
		missing |= hasNamedSlots | playsOutages
	}
	if s.isOfRelease(l, "0.3", "0.4", "0.5", "0.6", "0.7", "0.8", "0.9", "0.10") {
		missing |= hasComparisons
	}
	if l.name == "java" && s.isOfRelease(l, "0.8") {
		missing |= hasFake
	}
	return missing
}

// knownFault exempts released libraries from the scenarios that show a fault of theirs.
type knownFault struct {
	scenarios []string
	releases  []string
	libraries capability // what the faulty ones have in common
}

var knownFaults = []knownFault{
	// Concurrent appends have no order.
	{[]string{"concurrent-appends"}, []string{"0.3", "0.4", "0.5"}, speaksHTTP},
	// A release fails the pending appends.
	{[]string{"last-writes"}, []string{"0.6"}, speaksHTTP},
	// A JWT is rejected as a malformed token.
	{[]string{"other-name"}, []string{"0.3", "0.4", "0.5", "0.6"}, speaksHTTP},
	// A lost hold has a session of its own, which is left to expire.
	{[]string{"unreleased-loss"}, []string{"0.3"}, speaksHTTP},
	// The leader's mark on an expired token is ignored.
	{[]string{"expired-and-refused", "expired-and-revoked", "expired-and-in-doubt"}, []string{"0.3", "0.4", "0.5", "0.6", "0.7"}, speaksHTTP},
	// A hold limit is converted to local time only once.
	{[]string{"missed-pause", "forgotten-extend"}, []string{"0.3", "0.4", "0.5", "0.6", "0.7", "0.8"}, hasHoldLimits},
	// The limit of an unanswered extension ignores the drift bound.
	{[]string{"unanswered-drift"}, []string{"0.6", "0.7", "0.8", "0.9"}, hasExtend},
	// A fake leaves an enabled or edited slot clean, and refuses edits under an exclusive hold.
	{[]string{"changed-slots"}, []string{"0.10"}, hasFake},
	// Kept connections outlive their certificate and their address. Earlier releases keep none.
	{[]string{"new-certificate", "moved-name"}, []string{"0.3", "0.4", "0.5", "0.6", "0.7", "0.8"}, speaksHTTP},
	// A waiter keeps the watermark below a dropped write, and a hello shortens nothing that is running.
	{[]string{"abandoned-write", "raised-drift"}, []string{"0.8"}, speaksStream},
}

func (s *suite) isKnownToFail(l *library, sc scenario) bool {
	return slices.ContainsFunc(knownFaults, func(f knownFault) bool {
		return slices.Contains(f.scenarios, sc.name) && s.isOfRelease(l, f.releases...) && l.has(f.libraries)
	})
}
