package route

import "slices"

// Unused reports that the leader has refused a connection's version of the credentials, because it has
// expired and no session uses it. It returns whether that is now true of every version that one of this
// client's sessions may remember (see credentials.go). A session changes its version only through a
// link, so all such refusals since the latest link still hold.
func (r *Router) Unused(id uint64) (all bool) {
	k, c := &r.credentials, r.find(id)
	if c == nil || r.state != Searching { // a link gets the answers of the sessions themselves
		return false
	}
	k.unused = append(without(k.unused, c.version), c.version)
	mayBeUsed := func(version int) bool { return !slices.Contains(k.unused, version) }
	return !slices.ContainsFunc(k.accepted, mayBeUsed)
}
