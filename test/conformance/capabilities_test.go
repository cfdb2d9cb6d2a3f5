package conformance

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"dlm/test/conformance/protocol"
	"dlm/test/conformance/proxy"
)

// capability is a set of the things in which libraries differ. Each driver declares its own, and
// test/conformance/README.md defines them.
type capability uint64

// Features allow further commands and faults.
const (
	hasWaits capability = 1 << iota
	hasCancel
	hasShared
	hasSemaphores
	hasPools
	hasNamedSlots
	hasComparisons
	hasGroups
	hasHoldLimits
	hasExtend
	hasTimeouts
	hasMinimumHolds
	hasLockDelays
	hasElections
	hasAppends
	ordersWrites
	hasFiles
	hasLookups
	hasBackgroundReleases
	hasTokens
	hasTLS
	hasCertificates
	queuesBehindOwn
	callsLibc
	hasFleets
	hasFleetHealth

	everyFeature capability = 1<<iota - 1
)

// Traits change what the runner expects.
const (
	speaksHTTP capability = (everyFeature + 1) << iota
	speaksStream
	managesSessions
	warnsLeaders
	keepsIdleSessions
	endsHoldsOnClose
	takesAnyType
	awaitsReleases
	timesOwnDials
	hasRawClock
	endsAtOwnLimit
	hasFake
	playsOutages
	awaitsUnlocks
	checksReleases
	limitsWaits
	repeatsReleases
	sendsPoolTries
	hasThreadLocks
	guardsInheritedTokens
	readsExpiryField
	hasStrictBlocks
	hasStrictThreads
	listsEachWatch
)

// unreleased has what the drivers declare, but the last release's libraries lack.
const unreleased = guardsInheritedTokens | readsExpiryField | hasStrictBlocks | hasStrictThreads | listsEachWatch |
	hasFleetHealth

var capabilityNames = map[string]capability{
	"wait":               hasWaits,
	"cancel":             hasCancel,
	"shared":             hasShared,
	"semaphores":         hasSemaphores,
	"pools":              hasPools,
	"named-slots":        hasNamedSlots,
	"comparisons":        hasComparisons,
	"several-locks":      hasGroups,
	"hold-limit":         hasHoldLimits,
	"extend":             hasExtend,
	"timeouts":           hasTimeouts,
	"at-least":           hasMinimumHolds,
	"lock-delay":         hasLockDelays,
	"elections":          hasElections,
	"append":             hasAppends,
	"ordered-writes":     ordersWrites,
	"files":              hasFiles,
	"lookup":             hasLookups,
	"background-release": hasBackgroundReleases,
	"tokens":             hasTokens,
	"tls":                hasTLS,
	"certificates":       hasCertificates,
	"behind-own":         queuesBehindOwn,
	"libc":               callsLibc,
	"fleets":             hasFleets,
	"fleet-health":       hasFleetHealth,
	"http":               speaksHTTP,
	"stream":             speaksStream,
	"managed-sessions":   managesSessions,
	"early-notice":       warnsLeaders,
	"idle-sessions":      keepsIdleSessions,
	"close-ends-holds":   endsHoldsOnClose,
	"untyped":            takesAnyType,
	"awaited-release":    awaitsReleases,
	"own-dial-timing":    timesOwnDials,
	"raw-clock":          hasRawClock,
	"ends-at-limit":      endsAtOwnLimit,
	"fake":               hasFake,
	"fake-outages":       playsOutages,
	"awaits-unlock":      awaitsUnlocks,
	"checked-release":    checksReleases,
	"limited-waits":      limitsWaits,
	"lasting-release":    repeatsReleases,
	"pool-tries":         sendsPoolTries,
	"thread-locks":       hasThreadLocks,
	"inherited-token":    guardsInheritedTokens,
	"expiry-field":       readsExpiryField,
	"strict-blocks":      hasStrictBlocks,
	"strict-threads":     hasStrictThreads,
	"listed-watches":     listsEachWatch,
}

// parseCapabilities reads a driver's declaration.
func parseCapabilities(names []string) (all capability, err error) {
	for _, name := range names {
		c, known := capabilityNames[name]
		if !known {
			return 0, fmt.Errorf("unknown capability %q; the known ones are %s", name, (^capability(0)).names())
		}
		all |= c
	}
	if all.has(speaksHTTP) == all.has(speaksStream) {
		return 0, fmt.Errorf(`the capabilities %q must include either "stream" or "http"`, names)
	}
	return all, nil
}

func (c capability) has(wanted capability) bool { return c&wanted == wanted }

func (c capability) names() string {
	all := slices.Sorted(maps.Keys(capabilityNames))
	return strings.Join(slices.DeleteFunc(all, func(name string) bool { return !c.has(capabilityNames[name]) }), ", ")
}

var featureOfOp = map[string]capability{
	"cancel": hasCancel, "slots": hasSemaphores, "extend": hasExtend,
	"named_slots": hasNamedSlots, "mark_clean": hasNamedSlots, "mark_disabled": hasNamedSlots,
	"observe": hasElections, "next": hasElections,
	"append": hasAppends, "appends": hasAppends, "finish": ordersWrites,
	"read": hasFiles, "list": hasFiles, "delete": hasFiles,
	"lookup": hasLookups, "check": hasLookups,
	"divide": hasFleets, "leave": hasFleets, "divided": hasFleets, "status": hasFleetHealth,
}

// featuresOf returns what a driver must have declared to get a command.
func featuresOf(c protocol.Command) capability {
	all := featureOfOp[c.Op]
	if all == hasFleets {
		return all // its permits and wait are not those of an acquire
	}
	for feature, used := range map[capability]bool{
		hasWaits:              c.Wait != nil,
		hasTimeouts:           c.RetryFor > 0,
		hasShared:             c.Shared,
		hasSemaphores:         c.Permits > 0,
		hasPools:              c.Pool,
		hasNamedSlots:         c.Select != nil,
		hasGroups:             len(c.Also) > 0,
		hasHoldLimits:         c.HoldLimit > 0,
		hasMinimumHolds:       c.AtLeast > 0,
		hasLockDelays:         c.LockDelay > 0,
		hasElections:          c.Lead != "",
		hasBackgroundReleases: c.Background || c.Then != nil,
		hasTokens:             c.Env["DLM_TOKEN_FILE"] != "",
		hasTLS:                c.Env["DLM_CA"] != "",
		hasCertificates:       c.Env["DLM_CERT"] != "",
	} {
		if used {
			all |= feature
		}
	}
	return all
}

// orPlain returns the request, or one without its options if the library lacks any of them. It is for
// options that widen a scenario, but that its rule does not need.
func (c capability) orPlain(asked request) request {
	if c.has(featuresOf(protocol.Command{Request: asked})) {
		return asked
	}
	return request{Lock: asked.Lock}
}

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

// librariesWith returns the libraries under test that have a capability.
func (s *suite) librariesWith(c capability) []*library {
	return slices.DeleteFunc(slices.Clone(s.libraries), func(l *library) bool { return !l.has(c) })
}

func TestCapabilitiesAreDocumented(t *testing.T) {
	page, err := os.ReadFile(root + "/test/conformance/README.md")
	must(t, err)
	_, section, _ := strings.Cut(string(page), "\n## Capabilities\n")
	for _, table := range []map[string]capability{capabilityNames, featureOfOp} {
		for name := range table {
			if !strings.Contains(section, "`"+name+"`") {
				t.Errorf("test/conformance/README.md does not describe %q", name)
			}
		}
	}
}
