package engine

// changeDrift applies the drift bound of a hello, also to the running leases.
func (e *Engine) changeDrift(ppm uint64) {
	if ppm == e.driftPPM {
		return
	}
	rise := ppm - min(ppm, e.driftPPM)
	e.driftPPM = ppm
	e.leaseCorrections++
	// On a slow clock the best sample may be hours old, and the rise would apply to all that time.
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
