package engine

// changeDrift applies a new drift bound from a server's hello, and recomputes the running leases with
// it. The drift bound is how much faster than the local clock cluster time may run, in parts per
// million.
func (e *Engine) changeDrift(ppm uint64) {
	if ppm == e.driftPPM {
		return
	}
	rise := ppm - min(ppm, e.driftPPM)
	e.driftPPM = ppm
	e.leaseCorrections++
	// Leases count from the best clock sample (lease.go). On a slow local clock that sample may be hours
	// old, and a higher bound would shorten the leases in proportion to its age. The latest sample may
	// then be the better one.
	if e.lastSample.betterThan(e.sample, ppm) {
		e.sample = e.lastSample
	}
	for _, id := range sortedKeys(e.sessions) {
		if s := e.sessions[id]; s.err == nil {
			s.armExpiry()
			for _, token := range sortedKeys(s.holds) {
				s.holds[token].shortenPendingLimits(rise)
				s.holds[token].armLimit(e)
			}
		}
	}
	for i := range e.done { // their LeaseEnd was computed with the old bound
		d := &e.done[i]
		if h := e.holdOf(d.Session, max(d.Answer.GetToken(), d.Again)); h != nil && d.LeaseEnd != 0 {
			d.LeaseEnd = min(d.LeaseEnd, h.leaseEnd())
		}
	}
}
