package fault

import (
	"time"

	"dlm/netsim"
	"dlm/sim/internal/machine"
	"dlm/sim/spec"
)

// The faults in this file follow Heal. They come one at a time, so tighter bounds apply to them.

// settlePatience bounds the wait for a stable cluster. Old corruption may keep a member from catching up.
const settlePatience = 15 * time.Second

// RunWithSlowDisks slows all disks down alike. That is no reason for an election, and the death of the
// leader is a reason for only one (L5).
func (in *Injector) RunWithSlowDisks() {
	latency, elections := in.Config.CalmLatency, in.checks.Elections
	idle := func() bool {
		writes := func(s *server) bool { return s.DiskState().WritingLog }
		return elections.Stable() && in.AllCaughtUp() && !in.anyServer(writes)
	}
	if latency == 0 || len(in.Servers) == 1 || !in.Await(settlePatience, idle) {
		return
	}
	enoughWrites := make([]int, len(in.Servers))
	for id, s := range in.Servers {
		if in.Config.ClocksBeyondRho {
			// Each member times its own disk, so equal disks look equal only within the drift bound.
			s.SetClockRate(0)
		}
		s.DegradeDisk(latency, time.Hour)
		enoughWrites[id] = s.DiskState().LogWrites + 5
	}
	measured := in.Await(20*time.Second, func() bool {
		return !in.anyServer(func(s *server) bool { return s.DiskState().LogWrites < enoughWrites[s.ID()] })
	})
	if leader := in.Leader(); measured && leader != nil && elections.Stable() && in.AllUp() {
		in.killLeaderOnSlowDisks(leader, latency)
	}
	for _, s := range in.servers {
		s.disk.heal()
	}
	in.RunUntil(in.DisturbedUntil()+2*latency, nil)
}

func (in *Injector) killLeaderOnSlowDisks(leader *machine.Server, latency time.Duration) {
	in.Count("a leader dies while all disks are slow")
	in.On.LeaderWillFail.Publish(leader)
	leader.Exit(machine.Exit{})
	limit := 2*time.Second + 12*latency + 8*in.Geography().Longest()
	elected := in.Await(limit, func() bool { return in.Leader() != nil })
	if !elected && in.checks.Elections.Active() {
		in.Fail("L5", "nobody leads %v after the leader died, on disks that take %v", limit, latency)
	}
	leader.Start()
}

// RunAtDistance runs the cluster in its geography: undisturbed at first, then with two leaders that
// fail. Afterwards the machines move into one data center, because the bounds of the remaining checks
// are not in round trips.
func (in *Injector) RunAtDistance() {
	geography := in.Geography()
	if geography == (spec.Geography{}) || len(in.Servers) == 1 {
		return
	}
	undisturbed := time.Second
	if geography.Bandwidth == spec.ThinLink {
		undisturbed = 6 * time.Second // covers the plan's large appends
	}
	in.RunFor(undisturbed)
	rng := in.Stream(spec.StreamCalm, 2)
	stable := func() bool {
		idle := in.checks.Elections.Stable() && in.replaceableLeader() != nil && in.LinksIdle()
		// A large append in the leader's inbox is about to occupy a thin link.
		return idle && (geography.Bandwidth != spec.ThinLink || in.Leader().UnreadBytes() < spec.LargeAppend)
	}
	for range 2 {
		if !in.Await(settlePatience, stable) {
			break
		}
		how := netsim.Pick(rng, killed, killed, poweredOff, frozen, shutDown)
		in.Count("a distant leader fails")
		in.failLeader(in.Leader(), how, in.failoverLimit(how))
		in.RunFor(in.failoverLimit(how) + time.Millisecond)
	}
	inFlight := 2 * (geography.Longest() + geography.ClientRoundTrip)
	in.SetGeography(spec.Geography{})
	in.Await(time.Minute, in.LinksIdle)
	in.RunUntil(max(in.Now()+inFlight, in.DisturbedUntil()), nil)
}

// RunCalm continues under the plan's leader failures and connection resets. A session must survive
// them (L4), because it can be renewed between any two. The calm outlasts most TTLs, so a session that
// is not renewed expires.
func (in *Injector) RunCalm() {
	const minLength = 4 * time.Second
	end := in.Now() + minLength
	if in.Config.CalmKills > 0 && len(in.Servers) > 1 {
		end = max(end, in.scheduleLeaderFailures(in.Config.CalmKills))
	}
	if in.Config.CalmResets > 0 {
		end += minLength / 2
		in.scheduleResets(in.Config.CalmResets, end)
	}
	in.RunUntil(end, nil)
}

// scheduleLeaderFailures alternates failures and false alarms. All leaders are back by the returned time.
func (in *Injector) scheduleLeaderFailures(every time.Duration) (end time.Duration) {
	const failures = 3
	rng := in.Stream(spec.StreamCalm, 1)
	at := in.Now() + every/2
	for range failures {
		how := leaderFailure(rng.IntN(len(leaderFailures)))
		downtime := rng.Between(10*time.Millisecond, every/2)
		in.Sim.At(at, func() {
			if leader := in.replaceableLeader(); leader != nil {
				in.failLeader(leader, how, downtime)
			}
		})
		follower := rng.Uint64()
		in.Sim.At(at+every*9/16, func() { in.raiseFalseAlarm(follower) })
		at += rng.Between(every*3/4, every)
	}
	return at
}

func (in *Injector) scheduleResets(every, end time.Duration) {
	rng := in.Stream(spec.StreamCalm)
	for client := range in.Clients {
		for at := in.Now() + rng.Between(0, every); at < end; at += rng.Between(every*3/4, every) {
			in.Sim.At(at, func() {
				in.Count("reset in the calm")
				in.Net.ResetClient(client)
			})
		}
	}
}

// KillOneClient kills a random client within d, for good. A plan without faults is spared.
func (in *Injector) KillOneClient(rng *netsim.RNG, d time.Duration) {
	victim := in.Clients[rng.IntN(len(in.Clients))]
	in.After(rng.Between(0, d), func() {
		if victim.Up() && len(in.faults) > 0 {
			in.On.ClientCutOff.Publish(victim)
			victim.Crash(24*time.Hour, 0)
		}
	})
}
