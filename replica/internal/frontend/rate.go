package frontend

import (
	"fmt"
	"time"
)

// rateLimiter enforces each principal's quota of requests a second, with bursts of up to one
// second's worth. It is not replicated, and a new leader starts from zero.
//
//	each request adds to the principal's debt, and time pays it off
//	|--- paid off ---|--- at most a second ahead ---|
//	                now                            paid
type rateLimiter struct {
	refused uint64 // see QuotaRefusals

	paid, previous map[string]time.Duration // by principal, when its debt is paid off; absent = no debt
	rotatedAt      time.Duration            // when paid became previous
}

// allow reports whether a request is within the limit, and if so counts it.
func (r *rateLimiter) allow(principal string, limit uint64, now time.Duration) bool {
	if r.paid == nil || now-r.rotatedAt >= time.Second { // no debt lasts longer
		if now-r.rotatedAt >= 2*time.Second {
			r.paid = nil
		}
		r.previous, r.paid, r.rotatedAt = r.paid, map[string]time.Duration{}, now
	}
	paid, ok := r.paid[principal]
	if !ok {
		paid = r.previous[principal]
	}
	paid = max(paid, now) + time.Second/time.Duration(limit)
	if paid > now+time.Second {
		return false
	}
	r.paid[principal] = paid
	return true
}

// Origin describes a call or stream that the server makes itself, to serve a client's request in
// another protocol, such as HTTP. No field of the protocol sets it, so a client cannot claim it. The
// zero value is a client's own call.
type Origin struct {
	// Charge is shared by all calls that serve one such request, so that only one of them counts
	// against the quota.
	Charge *Charge
	// Bookkeeping marks a read whose result the client does not see. It needs no permission and no
	// quota.
	Bookkeeping bool
	// Abandons marks a stream of the HTTP layer. It may send Abandon requests, which cancel the
	// acquires of clients that have disconnected.
	Abandons bool
}

// Charge records whether a request that is served by several internal calls has been counted against
// its principal's quota. Only the node reads and writes it.
type Charge struct {
	paid    bool
	acquire acceptedAcquire // the request's acquire, if it has an expiring JWT (credential.go)
}

// SetOrigin sets the origin of a connection. Call it before its first Receive.
func (f *Frontend) SetOrigin(id uint64, o Origin) { f.conns.live[id].origin = o }

// origin returns a connection's origin, or the zero value if the connection is closed.
func (t *connTable) origin(id uint64) Origin {
	if c := t.live[id]; c != nil {
		return c.origin
	}
	return Origin{}
}

// overQuota returns why a client is over its request quota, or "" if it is not.
func (f *Frontend) overQuota(now time.Duration, conn uint64) string {
	principal, limit, line := f.core.RequestQuota(f.conns.principal(conn))
	if limit == 0 {
		return ""
	}
	o := f.conns.origin(conn)
	if o.Bookkeeping || o.Charge != nil && o.Charge.paid {
		return ""
	}
	if f.conns.rates.allow(principal, limit, now) {
		if o.Charge != nil {
			o.Charge.paid = true
		}
		return ""
	}
	f.conns.rates.refused++
	return fmt.Sprintf("%q exceeds its quota of %d requests per second (line %d of the permissions)",
		principal, limit, line)
}
