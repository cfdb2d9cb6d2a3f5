package wholecluster

import (
	"time"

	"pgregory.net/rapid"
)

const actFailUnderJobs action = "stop the leader for a while under those jobs"

// tightPlanOf returns the tight plan of a seed.
func tightPlanOf(seed int) plan { return example(drawTightPlan, seed) }

// drawTightPlan draws jobs and one fault, for which their TTL may be too short. No promise says that
// they go on. But users rely on what a release does, so the next one must not stop them more often.
func drawTightPlan(t *rapid.T) plan {
	p := plan{rtt: oneOf(t, ms/5, 2*ms, 20*ms, 80*ms, 150*ms), names: oneOf(t, false, true), uptime: 10 * time.Minute}
	size := oneOf(t, 1, 3, 3, 3, 5)
	ttl := oneOf(t, sec, 2*sec, 3*sec, 5*sec, 8*sec) + 10*p.rtt
	event := step{
		action: actFailUnderJobs,
		stop:   oneOf(t, sigterm, sigkill, powerOff, sigstop),
		down:   oneOf(t, ttl/8, ttl/4, ttl/3),
	}
	if size > 1 {
		event.down = oneOf(t, event.down, ttl)
		cut := step{action: actCutJobs, variant: oneOf(t, fromLeader, fromAllButOne, followerFrozen, oldConnections)}
		event = oneOf(t, event, cut)
	}
	p.steps = []step{
		{action: actGrow, count: size, flags: flags{join: joinAll}},
		{action: actStartJobs, count: 6, ttl: ttl},
		event,
	}
	return p
}

// failUnderJobs stops the leader at a random point between two renewals.
func (w *world) failUnderJobs(s step) {
	w.calm()
	w.pause(time.Duration(w.rng.Int64N(int64(w.jobs.ttl))))
	w.disturb(s.down)
	if s.stop == sigstop {
		w.net.stall(w.leader.host, s.down)
	} else {
		s.flags = w.leader.flags
		w.cycle(s, w.leader, func() {})
	}
	w.pause(time.Until(w.healed) + w.jobs.ttl)
}
