package route

import (
	"slices"
	"time"

	"dlm/client/engine/internal/jitter"
)

// A connection authenticates once, and the client's credentials (its access token) may change. The
// router gives each version a number. A session on the server remembers the version of its last
// request. That version keeps working for the session even after it has expired, or while the server
// cannot verify a newer one. The rules are:
//
//  1. The link stays in use until the leader has accepted the newest version on another connection.
//  2. The version of each link is kept until all sessions have been renewed with another.
//  3. If a server refuses the credentials of a dial while the router searches for a link, it is dialed
//     again at once with the next version.
//  4. If the leader denies the link's version to a session, the link is replaced by one with another
//     version. If sessions need different versions, the link thus alternates between them.
//  5. If the newest version names another principal than a session has (Foreign), it does not replace
//     the link until AdoptNewest is called.

// maxAccepted bounds the versions that are kept.
const maxAccepted = 8

// Verdict is what a server has said about a version of the credentials.
type Verdict uint8

const (
	unopposed Verdict = iota
	// Unverified credentials may be accepted later.
	Unverified
	// Rejected credentials are invalid or have expired.
	Rejected
	// Foreign credentials are valid, but a session belongs to another principal.
	Foreign
)

type credentials struct {
	newest   int
	verdict  Verdict // the latest verdict on the newest version
	accepted []int   // the versions that a session may remember, the likeliest first
	unused   []int   // the versions that the leader has refused as expired and used by no session

	replacement schedule // when to dial a connection that replaces the link
	hurried     bool     // the next such dial has been brought forward
	backoff     jitter.Backoff
}

// offer describes the credentials that one connection presents.
type offer struct {
	version int
	untried []int // the versions to dial with if this one is refused
	hopeful bool  // a version outside version and untried may still be accepted
}

func without(versions []int, version int) []int {
	return slices.DeleteFunc(slices.Clone(versions), func(v int) bool { return v == version })
}

// AcceptedCredentials returns the versions that a session may remember, the likeliest first.
func (r *Router) AcceptedCredentials() []int { return slices.Clone(r.credentials.accepted) }

// mayFallBack reports whether a session may exist that remembers an earlier version.
func (r *Router) mayFallBack() bool { return r.host.HasSessions() || r.cfg.EarlierCredentials > 0 }

// versions returns the versions that are worth a dial, the best first.
func (r *Router) versions() []int {
	k := &r.credentials
	if !r.mayFallBack() {
		return []int{k.newest}
	}
	earlier := without(k.accepted, k.newest)
	if k.verdict == unopposed {
		return slices.Insert(earlier, 0, k.newest)
	}
	return append(earlier, k.newest)
}

// usualVersions returns the versions for a dial that is not about credentials.
func (r *Router) usualVersions() []int {
	if r.state == Linked {
		return []int{r.link.version}
	}
	return r.versions()
}

// CredentialsChanged reports that there is a new version of the credentials.
func (r *Router) CredentialsChanged(now time.Duration) {
	r.forgetUnusedVersions()
	r.credentials.newest++
	r.planNewest(now)
	if r.mayFallBack() {
		return
	}
	r.closeAll(func(c *conn) bool { return c.phase == standby })
	if r.state != Searching && !r.host.Needed() { // the next call must not use it
		r.unlink(now, ErrCredentials)
	}
}

// planNewest forgets any verdict on the newest version, and dials with it at once.
func (r *Router) planNewest(now time.Duration) {
	k := &r.credentials
	*k = credentials{newest: k.newest, accepted: k.accepted}
	k.replacement.plan(now)
	r.wake = now
}

// AdoptNewest reports that the sessions to which the newest version was Foreign have ended.
func (r *Router) AdoptNewest(now time.Duration) {
	r.planNewest(now)
	r.link.denied = false
	if r.host.HasSessions() {
		return
	}
	// The next call must not open a session under the earlier principal.
	r.closeAll(func(c *conn) bool { return c.version != r.credentials.newest })
	if r.state != Searching && !r.LinkHasNewest() {
		r.unlink(now, ErrCredentials)
	}
}

// HadOtherCredentials reports whether the newest version is not the first.
func (r *Router) HadOtherCredentials() bool { return r.credentials.newest > 0 }

// LinkCredentials returns the version of the latest link. There must have been one.
func (r *Router) LinkCredentials() int { return r.link.version }

// LinkHasNewest reports whether that version is the newest.
func (r *Router) LinkHasNewest() bool { return r.link.version == r.credentials.newest }

// PresentsNewest reports that a connection has the newest version, whichever its Dial has named.
func (r *Router) PresentsNewest(id uint64) {
	if c := r.find(id); c != nil {
		c.version = r.credentials.newest
	}
}

// Refused reports that a server has ended a connection, possibly because of its credentials. The router
// dials again with the next version if there is one, and otherwise treats the connection as
// disconnected. Refused returns whether the server has rejected every version.
func (r *Router) Refused(now time.Duration, id uint64, verdict Verdict) (rejectedAll bool) {
	c := r.find(id)
	if c == nil {
		r.Disconnected(now, id)
		return verdict == Rejected && len(r.versions()) == 1
	}
	r.judge(c.version, verdict)
	hopeful := c.hopeful || verdict != Rejected
	current := r.versions()
	untried := slices.DeleteFunc(c.untried, func(v int) bool { return !slices.Contains(current, v) })
	switch {
	case len(untried) > 0 && slices.Contains(r.endpoints, c.to):
		r.openWith(now, c.to, c.probe, untried).hopeful = hopeful
	case r.linksAt(c.to) && c.version != r.link.version: // the endpoint is not at fault
	default:
		r.Disconnected(now, id)
		return !hopeful && r.credentials.verdict == Rejected
	}
	r.forget(c)
	r.wake = now
	return false
}

func (r *Router) judge(version int, verdict Verdict) {
	if version == r.credentials.newest {
		r.credentials.verdict = verdict
	}
}

// Denied reports that the leader has refused a session's request, because the session remembers another
// version than the link's and cannot switch to the link's.
func (r *Router) Denied(now time.Duration, verdict Verdict) {
	if r.state == Searching {
		return
	}
	k, version := &r.credentials, r.link.version
	r.link.denied = true
	r.judge(version, verdict)
	k.accepted = append(without(k.accepted, version), version)
	r.hurry(now)
}

// NeedsNewest reports that a request, such as an open or an acquire, was refused because its credentials
// have expired. It returns whether a retry can expect better credentials. began is when the refused
// request was made.
func (r *Router) NeedsNewest(now, began time.Duration) bool {
	k := &r.credentials
	switch {
	case k.newest == 0 || k.verdict == Rejected || k.verdict == Foreign:
		return false
	case r.state == Searching:
		return true
	case r.link.version == k.newest:
		return r.link.since >= began
	}
	r.hurry(now)
	return true
}

// hurry brings the link's replacement forward, so that several attempts fit before Host.Deadline.
func (r *Router) hurry(now time.Duration) {
	k := &r.credentials
	underWay := func(c *conn) bool { return c.pending() && !c.probe && !c.late }
	if k.hurried || r.has(underWay) {
		return
	}
	limit := max((r.host.Deadline()-now)/8, r.cfg.BackoffMin)
	at := now + min(k.backoff.Next(r.rng, r.cfg.BackoffMin, r.cfg.BackoffMax), limit)
	if !k.replacement.planned || at < k.replacement.at {
		k.replacement.plan(at)
	}
	k.hurried, r.wake = true, now
}

// betterVersions returns the versions with which a connection would replace the link.
func (r *Router) betterVersions() []int {
	switch newest := r.credentials.newest; {
	case r.state == Searching:
	case r.link.denied && slices.Contains(r.credentials.accepted, newest):
		return without(r.credentials.accepted, r.link.version) // denied versions go last, so each is tried
	case r.link.denied:
		return slices.Insert(without(r.credentials.accepted, r.link.version), 0, newest)
	case r.link.version != newest && r.credentials.verdict != Foreign:
		return []int{newest}
	}
	return nil
}

func (r *Router) replaceOutdatedLink(now time.Duration) {
	k, better := &r.credentials, r.betterVersions()
	if len(better) == 0 || !r.isDue(now, &k.replacement) {
		return
	}
	p := r.link.to
	if !slices.Contains(r.endpoints, p) { // its name no longer resolves to it
		p = r.endpoints[jitter.Uniform(r.rng, 0, time.Duration(len(r.endpoints)-1))]
	}
	r.openWith(now, p, false, better)
	k.hurried, r.wake = false, now // so that Poll plans the next replacement
}

// acceptVersion records that the leader has accepted the version of a new link.
func (r *Router) acceptVersion() {
	k, version := &r.credentials, r.link.version
	r.judge(version, unopposed)
	if !r.mayFallBack() && !r.host.Opening() {
		k.accepted = nil
	}
	k.accepted = slices.Insert(without(k.accepted, version), 0, version)
	k.accepted = k.accepted[:min(len(k.accepted), maxAccepted)]
	k.unused = nil
	r.closeAll(func(c *conn) bool { return c.phase == standby && r.isOutdated(c) })
}

// isOutdated reports whether a connection has another version than the link.
func (r *Router) isOutdated(c *conn) bool { return r.state != Searching && c.version != r.link.version }

// forgetUnusedVersions drops the earlier versions once all sessions have been renewed with the link's
// (rule 2). The link's first renewals do not count, because a request from the previous link may have
// been logged after them.
func (r *Router) forgetUnusedVersions() {
	k := &r.credentials
	if r.state != Searching && len(k.accepted) > 1 && r.host.RenewedSince(r.link.since+r.cfg.AttemptTimeout) {
		k.accepted = []int{r.link.version}
	}
}
