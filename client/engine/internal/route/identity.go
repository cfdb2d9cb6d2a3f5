package route

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// Two clusters would each grant the same lock, so every listed endpoint (one from Config.Names) has to
// show the same cluster ID in its hello. Before the router trusts a new ID, it dials them all and waits
// briefly. Later it dials again those that have not answered since the last link failed.

// The router waits for the answers for 1/probeShare of the attempt timeout.
const probeShare = 10

type identity struct {
	cluster   []byte        // of the last link; nil before the first
	waitUntil time.Duration // for the other endpoints to confirm a new ID
}

// verify checks the cluster ID in a hello. If it returns false, the connection has been closed.
func (r *Router) verify(now time.Duration, c *conn, h *dlmv1.Hello) bool {
	p, id := c.to, h.GetClusterId()
	known := r.identity.cluster != nil && bytes.Equal(r.identity.cluster, id)
	if !known && !r.isListed(p) { // seen from here, that address belongs to another cluster
		r.endpoints = slices.DeleteFunc(r.endpoints, func(o *endpoint) bool { return o == p })
		r.close(c)
		return false
	}
	witness := r.witness()
	if witness != nil && !bytes.Equal(witness.cluster, id) {
		r.abandon(now, fmt.Sprintf("%s belongs to cluster %x and %s to cluster %x",
			r.nameOf(witness), witness.cluster, r.nameOf(p), id))
		return false
	}
	p.cluster, p.met, p.failed = append([]byte{}, id...), true, false
	if !known && witness == nil {
		r.survey(now)
	}
	return true
}

// witness returns an endpoint that has shown a cluster ID since the last link failed, or nil.
func (r *Router) witness() *endpoint {
	if r.state == Linked || r.state == Suspect {
		return r.link.to
	}
	if i := slices.IndexFunc(r.endpoints, func(p *endpoint) bool { return p.cluster != nil }); i >= 0 {
		return r.endpoints[i]
	}
	return nil
}

// survey asks the other listed endpoints for their cluster ID.
func (r *Router) survey(now time.Duration) {
	if r.state == Silent {
		r.unlink(now, fmt.Errorf("%w: %s stopped responding", ErrUnavailable, r.nameOf(r.link.to)))
	}
	r.identity.waitUntil = now + r.cfg.AttemptTimeout/probeShare
	for _, p := range r.endpoints {
		p.check.planned = r.isUnchecked(p) && !p.failed && len(r.pendingAt(p)) == 0
	}
}

func (r *Router) isUnchecked(p *endpoint) bool { return r.isListed(p) && p.cluster == nil }

// awaitsProbes reports whether the router still waits for other endpoints to confirm a new cluster ID.
func (r *Router) awaitsProbes(now time.Duration) bool {
	open := slices.ContainsFunc(r.endpoints, func(p *endpoint) bool { return r.isUnchecked(p) && !p.failed })
	return open && !r.reached(now, r.identity.waitUntil)
}

// trust accepts the cluster ID of a new link, and reports whether it differs from the last one.
func (r *Router) trust(c *conn) (isNew bool) {
	id := append([]byte{}, c.hello.GetClusterId()...)
	isNew = r.identity.cluster == nil || !bytes.Equal(r.identity.cluster, id)
	r.identity, c.to.cluster = identity{cluster: id}, id
	return isNew
}

// distrust forgets what the endpoints have shown, because their servers may have been replaced. A
// connection that is still open leads to the same process as before.
func (r *Router) distrust() {
	for _, p := range r.endpoints {
		if !r.has(func(c *conn) bool { return c.to == p && !c.pending() }) {
			p.cluster, p.useless = nil, false
		}
	}
}

// abandon gives up all servers, because they are not one cluster.
func (r *Router) abandon(now time.Duration, detail string) {
	why := r.host.Conflict(detail)
	r.identity = identity{} // the next ID is checked like the first
	r.closeAll(func(*conn) bool { return true })
	if r.state != Searching {
		r.unlink(now, why)
	}
	for _, p := range r.endpoints {
		p.cluster, p.failed, p.check.planned = nil, false, false
		p.restUntil = now + r.backOff(p)
	}
}
