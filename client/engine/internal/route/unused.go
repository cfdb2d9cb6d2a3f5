package route

import "slices"

// Unused reports that the leader has refused a connection's version as expired and used by no session.
// It returns whether that is now true of every version that a session may remember. A session takes on
// a version only through a link, so the reports since the latest link count.
func (r *Router) Unused(id uint64) (all bool) {
	k, c := &r.credentials, r.find(id)
	if c == nil || r.state != Searching { // a link gets the answers of the sessions themselves
		return false
	}
	k.unused = append(without(k.unused, c.version), c.version)
	mayBeUsed := func(version int) bool { return !slices.Contains(k.unused, version) }
	return !slices.ContainsFunc(k.accepted, mayBeUsed)
}
