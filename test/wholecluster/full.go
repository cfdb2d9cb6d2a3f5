package wholecluster

import (
	"context"
	"fmt"
	"time"

	"pgregory.net/rapid"

	"dlm/client"
)

const actOverfill action = "start more clients than the connection limit allows, and stop the leader"

// fullPlanOf returns the plan of a seed in which the servers reach their connection limit.
func fullPlanOf(seed int) plan { return example(drawFullPlan, seed) }

// drawFullPlan draws a fleet that nearly fills its servers, and further clients that want to join it.
// The overflow slots follow from the real process's descriptor limit, which must be at least 1024.
func drawFullPlan(t *rapid.T) plan {
	const holders = 20
	p := plan{
		rtt: oneOf(t, ms/5, 20*ms, 80*ms, 150*ms), names: oneOf(t, false, true), uptime: 10 * time.Minute,
		connections: holders + oneOf[int64](t, 25, 40),
	}
	p.steps = []step{
		{action: actGrow, count: oneOf(t, 3, 3, 5), flags: flags{join: joinAll}},
		{action: actStartHolders, variant: oneOf(t, "", "", byServiceName), holders: holders},
		{
			action: actOverfill, machine: leader, holders: oneOf(t, 50, 100),
			stop: oneOf(t, sigkill, sigkill, powerOff), down: oneOf(t, sec, holderTTL),
		},
	}
	return p
}

// overfill requires that the clients which have got a lock keep it through two failovers. Before the
// second one, the refused clients have had the first choice of the restarted server's connections.
func (w *world) overfill(s step) {
	w.calm()
	ctx, cancel := context.WithCancel(w.ctx)
	defer cancel()
	remote := w.net.addHost(clientTimeout)
	for i := range s.holders {
		c := w.dial(remote, w.listed.Load().addresses...)
		w.running.Go(func() { w.holdIfAdmitted(ctx, c, fmt.Sprint("latecomer-", i)) })
		w.advance()
	}
	for range 2 {
		w.pause(holderTTL)
		for _, m := range w.fleet {
			if m.leads() {
				w.after(s.down, w.takeDown(m, s.stop))
			}
		}
		w.pause(s.down + holderTTL)
	}
	w.disturb(0)
}

// holdIfAdmitted tries to get a lock until ctx ends, and must keep it once it has it.
func (w *world) holdIfAdmitted(ctx context.Context, c *client.Client, name string) {
	defer c.Leave()
	for ctx.Err() == nil {
		session, err := c.OpenSession(ctx, client.WithTTL(holderTTL))
		if err != nil {
			_ = sleep(ctx, sec)
			continue
		}
		lock, err := session.Lock(ctx, name)
		if err != nil {
			continue
		}
		select {
		case <-lock.Context().Done():
			w.reportLoss(name, context.Cause(lock.Context()))
		case <-ctx.Done():
		}
		return
	}
}
