package placement

import (
	"slices"
	"testing"
	"time"
)

const (
	ms   = time.Millisecond
	tick = 50 * ms
)

// cluster is three voters as their leader, member 1, sees them.
type cluster struct {
	Monitor
	view View
	log  Log
	now  time.Duration
	term uint64
}

func newCluster(disks ...Disk) *cluster {
	c := &cluster{now: time.Hour, term: 1, log: Log{Latency: &Latency{}, Last: 10, Applied: 10}}
	c.view = View{Self: 1, Healthy: map[uint64]bool{}, Peers: map[uint64]Peer{}}
	for i, disk := range disks {
		id := uint64(i + 1)
		c.view.Voters = append(c.view.Voters, id)
		c.view.Healthy[id], c.view.Peers[id] = true, Peer{Responds: true, Match: 10, Disk: disk}
	}
	for range 5 {
		c.log.Latency.Add(c.now, disks[0].Sync)
	}
	return c
}

func (c *cluster) change(id uint64, change func(*Peer)) {
	p := c.view.Peers[id]
	change(&p)
	c.view.Peers[id] = p
}

// run ticks until leadership moves, or for the given time. The leader may write on every tick.
func (c *cluster) run(length time.Duration, writes bool) (move Move, after time.Duration) {
	for ; after < length && move.To == 0; after += tick {
		if c.now += tick; writes {
			c.log.Latency.Add(c.now, c.view.Peers[1].Disk.Sync)
		}
		move = c.Tick(c.now, tick, c.term, &c.view, c.log)
	}
	if move.To == 0 {
		return Move{}, 0
	}
	return move, after
}

func TestMonitor(t *testing.T) {
	fast, slow, tight := Disk{Sync: ms}, Disk{Sync: 200 * ms}, Disk{Level: 1, Sync: ms}
	for _, tc := range []struct {
		name  string
		disks []Disk
		idle  bool
		want  Move
	}{
		{name: "slow leader", disks: []Disk{slow, fast, fast}, want: Move{2, Slow}},
		{name: "the fastest takes over", disks: []Disk{slow, {Sync: 40 * ms}, fast}, want: Move{3, Slow}},
		{name: "old measurements", disks: []Disk{slow, fast, fast}, idle: true},
		{name: "all slow", disks: []Disk{slow, {Sync: 100 * ms}, {Sync: 100 * ms}}},
		{name: "noise", disks: []Disk{{Sync: 15 * ms}, fast, fast}},
		{name: "every quorum is slow", disks: []Disk{slow, slow, fast}},
		{name: "a quorum of five is fast", disks: []Disk{slow, slow, fast, fast, fast}, want: Move{3, Slow}},
		{name: "an older release", disks: []Disk{slow, {}, {}}},
		{name: "full leader", disks: []Disk{tight, fast, fast}, idle: true, want: Move{2, Full}},
		{name: "space before speed", disks: []Disk{slow, tight, tight}},
		{name: "appends would fill a quorum", disks: []Disk{tight, tight, fast}},
	} {
		move, after := newCluster(tc.disks...).run(time.Minute, !tc.idle)
		if move != tc.want || move.To != 0 && (after < persistence || after > persistence+2*tick) {
			t.Errorf("%s: %+v after %v, want %+v", tc.name, move, after, tc.want)
		}
	}
}

func TestCooldown(t *testing.T) {
	c := newCluster(Disk{Sync: 200 * ms}, Disk{Sync: ms}, Disk{Sync: ms})
	c.run(time.Minute, true)
	if _, after := c.run(time.Minute, true); after < persistence || after > 2*persistence {
		t.Errorf("a failed transfer is repeated after %v", after)
	}
	c.term++
	c.run(time.Hour, true)
	for _, want := range []time.Duration{1, 2, 4, 8, 8} {
		c.term++
		if _, after := c.run(time.Hour, true); after != want*time.Minute {
			t.Errorf("the next move comes after %v, want %d minutes", after, want)
		}
	}

	c = newCluster(Disk{Sync: 200 * ms}, Disk{Sync: ms}, Disk{Sync: ms})
	c.change(3, func(p *Peer) { p.Cooldown = time.Second })
	if move, _ := c.run(time.Minute, true); move.To != 0 {
		t.Errorf("%+v during another member's cooldown", move)
	}
}

func TestStalledDisk(t *testing.T) {
	for _, tc := range []struct {
		name   string
		theirs time.Duration // what this write takes on the followers
		full   bool
		want   Move
		after  time.Duration
	}{
		{"only the leader", 0, false, Move{2, Stalled}, minStall + tick},
		{"among slow disks", 400 * ms, false, Move{2, Stalled}, 1300 * ms},
		{"no space", 0, true, Move{2, Full}, minStall + tick},
	} {
		c := newCluster(Disk{Sync: ms}, Disk{Sync: tc.theirs}, Disk{Sync: tc.theirs})
		c.log.Busy, c.log.Full, c.log.Begun, c.log.Last = !tc.full, tc.full, c.now, 11
		c.change(2, func(p *Peer) { p.Match = 11 }) // one is no quorum
		if move, _ := c.run(tc.theirs, false); move.To != 0 {
			t.Errorf("%s: %+v before a quorum has the entry", tc.name, move)
		}
		c.change(3, func(p *Peer) { p.Match = 11 })
		if move, after := c.run(time.Minute, false); move != tc.want || tc.theirs+after != tc.after {
			t.Errorf("%s: %+v after %v, want %+v after %v", tc.name, move, tc.theirs+after, tc.want, tc.after)
		}
		if move, _ := c.run(tick, false); move.To != 3 {
			t.Errorf("%s: %+v after the first successor has not taken over", tc.name, move)
		}
	}
}

// An entry waits for the write before it, and then for its own. That is a slow disk, to which the
// cooldown applies, although the two writes together last as long as a stall.
func TestConsecutiveWritesAreNoStall(t *testing.T) {
	c := newCluster(Disk{Sync: ms}, Disk{Sync: ms}, Disk{Sync: ms})
	c.log.Busy, c.log.Last = true, 11
	c.change(2, func(p *Peer) { p.Match = 11 })
	c.change(3, func(p *Peer) { p.Match = 11 })
	for range 2 {
		c.log.Begun = c.now
		if move, _ := c.run(minStall-tick, false); move.To != 0 {
			t.Fatalf("%+v during a write of %v", move, c.now-c.log.Begun)
		}
	}
	if move, _ := c.run(tick, false); move != (Move{2, Stalled}) {
		t.Errorf("%+v during a write of %v", move, minStall)
	}
}

func TestWriteThatHasJustEndedIsNoStall(t *testing.T) {
	c := newCluster(Disk{Sync: ms}, Disk{Sync: ms}, Disk{Sync: ms})
	c.log.Busy, c.log.Last = true, 11
	c.change(2, func(p *Peer) { p.Match = 11 })
	c.change(3, func(p *Peer) { p.Match = 11 })
	for range 2 {
		c.log.Begun = c.now
		c.run(minStall-2*tick, false)
	}
	c.log.Busy = false
	if move, _ := c.run(tick, false); move.To != 0 {
		t.Errorf("%+v after a write of %v", move, c.now-c.log.Begun)
	}
}

// probe ticks until leadership moves, or for a minute. The probes on the given routes come back.
func (c *cluster) probe(returning ...Route) (move Move, after time.Duration) {
	for ; after < time.Minute; after += tick {
		if move, _ = c.run(tick, false); move.To != 0 {
			return move, after
		}
		for _, r := range c.Probes(&c.view, c.log) {
			if slices.Contains(returning, r) {
				c.Returned(c.log.Applied, r)
			}
		}
	}
	return Move{}, 0
}

func TestBlockedLeader(t *testing.T) {
	for _, tc := range []struct {
		name      string
		voters    int
		returning []Route
		want      uint64
	}{
		{"no probe returns", 3, nil, 0},
		{"one follower reaches the other", 3, []Route{{3, 2}}, 3},
		{"two of five are no quorum", 5, []Route{{2, 3}, {3, 2}, {4, 5}}, 0},
		{"one of five reaches two", 5, []Route{{2, 3}, {4, 3}, {4, 5}}, 4},
	} {
		c := newCluster(make([]Disk, tc.voters)...)
		c.log.Last++
		move, after := c.probe(tc.returning...)
		if move.To != tc.want || tc.want != 0 && (move.Reason != Blocked || after != probeEvery+tick) {
			t.Errorf("%s: %+v after %v", tc.name, move, after)
		}
	}
}

// On links that are all too thin, leaders wait longer and longer, so that a large entry arrives.
func TestPatienceWithLargeEntriesGrows(t *testing.T) {
	c := newCluster(Disk{}, Disk{}, Disk{})
	c.log.Last, c.log.Bytes = 11, 2*thinLink
	for _, want := range []time.Duration{2, 4, 8, 16, 32, 32} {
		c.term++
		if _, after := c.probe(Route{2, 3}); after != want*time.Second+probeEvery+tick {
			t.Errorf("gives way after %v, want %d s more than usual", after, want)
		}
	}
}

func TestLag(t *testing.T) {
	for _, perTick := range []uint64{1, 1000} {
		var l Lag
		const quorumTime = 600 * ms
		for i := range uint64(100) {
			l.Record(time.Duration(i)*tick, i*perTick, quorumTime)
		}
		if want := (99 - uint64((MaxLag+quorumTime)/tick)) * perTick; l.Due != want {
			t.Errorf("%d entries per tick: index %d is due, want %d", perTick, l.Due, want)
		}
	}
}

func TestStallWithoutEntriesTriesTheOtherDisks(t *testing.T) {
	for _, tc := range []struct {
		name           string
		usual, pending time.Duration
		last           uint64
		want           bool
	}{
		{"a stall", ms, LongWrite, 10, true},
		{"a short write", ms, LongWrite - ms, 10, false},
		{"the followers write an entry too", ms, time.Second, 11, false},
		{"a slow disk, which would never come to rest", 200 * ms, 200 * ms, 10, false},
	} {
		log := Log{Latency: new(Latency), Last: tc.last, Applied: 10, Busy: true}
		for range 3 {
			log.Latency.Add(0, tc.usual)
		}
		if got := log.NeedsEntry(tc.pending); got != tc.want {
			t.Errorf("%s: got %v", tc.name, got)
		}
	}
}

func TestOutages(t *testing.T) {
	c := newCluster(Disk{}, Disk{}, Disk{}, Disk{}, Disk{})
	const silent, stuck, distant = 2, 3, 4
	c.view.Healthy = map[uint64]bool{1: true, 5: true}
	c.change(silent, func(p *Peer) { p.Responds = false })
	dead := func() []uint64 {
		return slices.DeleteFunc(slices.Clone(c.view.Voters), func(id uint64) bool { return c.Service(c.term)[id].Out < Grace })
	}
	for passed := time.Duration(0); passed <= Grace; passed += time.Second {
		if ids := dead(); passed < Grace && len(ids) > 0 {
			t.Fatalf("%v are dead after %v", ids, passed)
		}
		c.change(distant, func(p *Peer) { p.Match++ })
		c.run(time.Second, false)
	}
	if ids := dead(); !slices.Equal(ids, []uint64{silent, stuck}) {
		t.Errorf("%v are dead", ids)
	}
	if c.term++; len(dead()) > 0 {
		t.Errorf("%v are dead as soon as this member leads again", dead())
	}
}

// With one spare for two dead voters it does not matter which of them might return.
func TestOneSpareForTwoDeadVoters(t *testing.T) {
	v := &View{
		Self: 1, Voters: []uint64{1, 2, 3, 4, 5}, Learners: []uint64{6}, Healthy: map[uint64]bool{1: true, 2: true, 3: true, 6: true},
		Service: map[uint64]Service{4: {Out: Grace}, 5: {Out: Grace}}, SilentTicks: map[uint64]uint64{4: Unheard, 5: Unheard},
	}
	if wanted := v.WantedVoters(); !slices.Equal(wanted, []uint64{1, 2, 3, 6, 4}) || len(v.NextChange()) != 2 {
		t.Errorf("%v are to vote, by the change %v", wanted, v.NextChange())
	}
}

// A leader that is short of CPU time measures slow writes and late commits. Its load would follow
// leadership, so it stays until the evidence exceeds the delay.
func TestBusyLeaderStays(t *testing.T) {
	fast := Disk{Sync: ms}
	c := newCluster(Disk{Sync: 200 * ms}, fast, fast)
	c.log.Delay = 200 * ms
	if move, _ := c.run(time.Minute, true); move.To != 0 {
		t.Errorf("a busy leader blames its disk: %v", move)
	}
	c.log.Busy, c.log.Applied, c.log.Delay = true, 9, time.Second
	if move, after := c.run(time.Minute, false); move.Reason != Stalled || after < slowFactor*time.Second {
		t.Errorf("a busy leader with a stalled disk: %v after %v", move, after)
	}
}

func TestSlowDiskShowsThroughDelay(t *testing.T) {
	c := newCluster(Disk{Sync: 200 * ms}, Disk{Sync: ms}, Disk{Sync: ms})
	c.log.Delay = 25 * ms
	if move, _ := c.run(time.Minute, true); move.Reason != Slow {
		t.Errorf("a slightly busy leader with a slow disk: %v", move)
	}
}

func TestStarvedLeader(t *testing.T) {
	fast := Disk{Sync: ms}
	for _, tc := range []struct {
		name    string
		starved bool
		delays  []time.Duration
		want    Move
	}{
		{"starved", true, []time.Duration{time.Second, 0, 0}, Move{2, Starved}},
		{"overloaded", false, []time.Duration{time.Second, 0, 0}, Move{}},
		{"hardly delayed", true, []time.Duration{50 * ms, 0, 0}, Move{}},
		{"every quorum is starved", true, []time.Duration{time.Second, 500 * ms, 0}, Move{}},
		{"a quorum of five is prompt", true, []time.Duration{time.Second, time.Second, 0, 0, 0}, Move{3, Starved}},
	} {
		c := newCluster(slices.Repeat([]Disk{fast}, len(tc.delays))...)
		c.log.Delay = tc.delays[0]
		if tc.starved {
			c.log.Starved = tc.delays[0]
		}
		for i, delay := range tc.delays {
			c.change(uint64(i+1), func(p *Peer) { p.Wait = delay })
		}
		move, after := c.run(time.Minute, true)
		if move != tc.want || move.To != 0 && after < persistence {
			t.Errorf("%s: %+v after %v, want %+v", tc.name, move, after, tc.want)
		}
		if got := c.Starving(c.term); got != (tc.want.To != 0) {
			t.Errorf("%s: Starving is %t", tc.name, got)
		}
	}
}

func TestInterruptedStarvation(t *testing.T) {
	for gap, want := range map[time.Duration]Reason{starvedGap / 2: Starved, 2 * starvedGap: ""} {
		c := newCluster(Disk{Sync: ms}, Disk{Sync: ms}, Disk{Sync: ms})
		var move Move
		for i := 0; i < 10 && move.To == 0; i++ {
			c.log.Starved = 0
			c.run(gap, true)
			c.log.Starved = time.Second
			move, _ = c.run(2*time.Second, true)
		}
		if move.Reason != want {
			t.Errorf("with gaps of %v: %+v", gap, move)
		}
	}
}
