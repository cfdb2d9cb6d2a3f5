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
	c := &cluster{now: time.Hour, term: 1, log: Log{Latency: &Latency{}, Last: 10}}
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

func TestStall(t *testing.T) {
	for _, tc := range []struct {
		name          string
		usual, theirs time.Duration // as reported by the followers, and until they acknowledge this write
		want          time.Duration
	}{
		{"only the leader", ms, 0, minStall},
		{"among slow disks", 400 * ms, 400 * ms, 1350 * ms},
		{"all stall, and the others recover", ms, 10 * time.Second, 10*time.Second + maxStallLag + tick},
	} {
		c := newCluster(Disk{Sync: tc.usual}, Disk{Sync: tc.usual}, Disk{Sync: tc.usual})
		c.log.Busy, c.log.Begun, c.log.Last = true, c.now, 11
		c.change(2, func(p *Peer) { p.Match = 11 }) // one is no quorum
		if move, _ := c.run(tc.theirs, false); move.To != 0 {
			t.Errorf("%s: %+v before a quorum has the entry", tc.name, move)
		}
		c.change(3, func(p *Peer) { p.Match = 11 })
		if move, after := c.run(time.Minute, false); move != (Move{2, Stalled}) || tc.theirs+after != tc.want {
			t.Errorf("%s: %+v after %v, want it after %v", tc.name, move, tc.theirs+after, tc.want)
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
		log := Log{Latency: new(Latency), Last: tc.last, Synced: 10, Busy: true}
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
		return slices.DeleteFunc(slices.Clone(c.view.Voters), func(id uint64) bool { return !c.Dead(c.term, id) })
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
		Dead: map[uint64]bool{4: true, 5: true}, SilentTicks: map[uint64]uint64{4: Unheard, 5: Unheard},
	}
	if wanted := v.WantedVoters(); !slices.Equal(wanted, []uint64{1, 2, 3, 6, 4}) || len(v.NextChange()) != 2 {
		t.Errorf("%v are to vote, by the change %v", wanted, v.NextChange())
	}
}
