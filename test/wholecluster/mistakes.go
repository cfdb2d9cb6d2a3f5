package wholecluster

import (
	"context"
	"time"

	"pgregory.net/rapid"

	"dlm/client"
)

// In a mistake plan the operator does something that would have another cluster grant the locks of
// running holders, and corrects it a while later. The product can detect each of these mistakes, so no
// exception applies.

const (
	actForgetVolume   action = "recreate the only server's container without its volume"
	actBootstrapSpare action = "bootstrap a spare that joins only a wiped member, while both are cut off"
	actBootstrapList  action = "bootstrap a list with the members and an empty server without --join"
)

// The variants of actBootstrapList.
const (
	withoutQuorum variant = "while the members have no quorum"
	membersDown   variant = "while all members are down"
)

// mistakeLasts is how long the operator takes to notice the mistake.
const mistakeLasts = 6 * time.Second

// mistakePlanOf returns the mistake plan of a seed. Consecutive seeds take turns with the mistakes.
func mistakePlanOf(seed int) plan {
	return example(func(t *rapid.T) plan { return drawMistakePlan(t, mistakes[seed%len(mistakes)]) }, seed)
}

var mistakes = []step{
	{action: actForgetVolume},
	{action: actBootstrapSpare},
	{action: actBootstrapList},
	{action: actBootstrapList, variant: withoutQuorum},
	{action: actBootstrapList, variant: membersDown},
}

func drawMistakePlan(t *rapid.T, s step) plan {
	p := plan{rtt: oneOf(t, ms/5, 2*ms, 20*ms, 150*ms, 300*ms), names: oneOf(t, false, true), uptime: 10 * time.Minute}
	grow := step{action: actGrow, count: oneOf(t, 3, 3, 4, 5), flags: flags{join: joinAll}}
	if s.action == actForgetVolume {
		grow.count = 1
	}
	s.machine, s.flags = drawMachine(t), drawFlags(t, joinAll, joinService)
	s.stop, s.down = oneOf(t, sigterm, sigkill, powerOff), oneOf(t, 0, sec, 4*sec)
	s.faults = drawFaults(t, oneOf(t, 0, 0, 1))
	p.steps = []step{grow, s}
	return p
}

func (w *world) forgetVolume(s step) {
	w.calm()
	m, asContainer := w.fleet[0], flags{container: true}
	w.cycle(step{stop: sigterm, flags: asContainer}, m, func() {})
	w.takeRunningJob(m)
	volume := m.dir
	s.flags = asContainer
	w.cycle(s, m, func() { m.dir = w.emptyDir() })
	w.inject(s)
	w.pause(mistakeLasts)
	w.cycle(step{stop: sigterm}, m, func() { m.dir = volume })
}

// bootstrapSpare hides the cluster from both servers. The wiped one knows that members are missing, but
// the spare finds all of its --join empty.
func (w *world) bootstrapSpare(s step) {
	w.calm()
	wiped, members := w.fleet[0], w.others(w.fleet[0]) // joinOne names the first machine
	spare := w.enlist(w.newMachine(w.emptyDir()))
	for _, m := range members {
		defer w.net.cut(wiped.host, m.host)()
		defer w.net.cut(spare.host, m.host)()
	}
	w.cycle(s, wiped, func() { wiped.dir = w.emptyDir() })
	w.start(spare, flags{join: joinOne})
	w.pause(time.Second)
	w.inject(s)
	_ = w.tryBootstrap(spare, 0)
	w.pause(mistakeLasts)
}

// bootstrapList runs a setup script again after a machine was added. That machine comes first in the list.
func (w *world) bootstrapList(s step) {
	w.calm()
	members := w.fleet
	var stopped []*machine
	switch s.variant {
	case withoutQuorum:
		stopped = w.others(w.pick(s.machine))
	case membersDown:
		stopped = members
	}
	boot := w.stop(s.stop, stopped...)
	added := w.newMachine(w.emptyDir())
	added.called = true // but it is in no member's --join yet, or they would dial it
	w.start(added, flags{})
	w.pause(mistakeLasts)
	w.inject(s)
	_ = w.askFor(20*time.Second, append([]*machine{added}, members...), func(ctx context.Context, c *client.Client) error {
		_, err := c.Bootstrap(ctx, "a setup script", 0)
		return err
	})
	w.pause(time.Second)
	boot()
	for _, m := range stopped {
		w.start(m, m.flags)
	}
	w.cycle(step{stop: sigterm, flags: s.flags}, w.enlist(added), func() {})
}
