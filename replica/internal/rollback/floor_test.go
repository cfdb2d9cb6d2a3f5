package rollback

import (
	"math"
	"testing"

	"pgregory.net/rapid"

	"dlm/core"
	_ "dlm/test/kit/seeded"
)

const (
	now  = 1_800_000_000_000
	year = 365 * 24 * 3600 * 1000
)

func floorOf(voters int, clocks ...int64) uint64 {
	var e Election
	for i, clock := range clocks {
		e.Add(2, Vote{Voter: uint64(i + 1), Restarted: i == 0, WallMillis: clock})
	}
	floor, _ := e.Floor(voters, core.FirstToken(now-year))
	return floor
}

func TestFloorFollowsAMajorityOfClocks(t *testing.T) {
	for name, c := range map[string]struct {
		voters int
		clocks []int64
		want   uint64
	}{
		"alone":                            {1, []int64{now}, now},
		"alone, after 2099":                {1, []int64{now + 80*year}, 0},
		"alone, before 1970":               {1, []int64{-1}, 0},
		"one of two is ahead":              {3, []int64{now + year, now}, now + maxLeadMillis},
		"one of two is an hour behind":     {3, []int64{now - 3_600_000, now}, now},
		"one of two is behind the counter": {3, []int64{0, now}, now},
		"one of three is ahead":            {3, []int64{now + year, now, now - 1}, now},
		"one of three is behind":           {3, []int64{0, now, now + 1}, now},
		"two of five are ahead":            {5, []int64{now + year, now + year, now, now, now}, now},
		"the cluster has grown":            {3, []int64{now}, now},
	} {
		if got := floorOf(c.voters, c.clocks...); got != core.FirstToken(c.want) {
			t.Errorf("%s: floor %d, want %d", name, got, core.FirstToken(c.want))
		}
	}
}

// A certain floor is the one that all clocks would give, whatever the unknown ones show.
func TestCertainFloorIgnoresUnknownClocks(t *testing.T) {
	clock := rapid.SampledFrom([]int64{0, now - year, now, now + 1, now + year})
	rapid.Check(t, func(t *rapid.T) {
		voters := rapid.SampledFrom([]int{1, 3, 5}).Draw(t, "voters")
		clocks := rapid.SliceOfN(clock, voters, voters).Draw(t, "clocks")
		var e Election
		for i, clock := range clocks[:rapid.IntRange(voters/2+1, voters).Draw(t, "known")] {
			e.Add(2, Vote{Voter: uint64(i + 1), Restarted: true, WallMillis: clock})
		}
		floor, certain := e.Floor(voters, 0)
		want := floorOf(voters, clocks...)
		if certain && (floor > want || want-floor > core.FirstToken(sameMillis)) {
			t.Fatalf("floor %d is certain, but all clocks give %d", floor, want)
		}
		if !certain && len(e.votes) == voters {
			t.Fatal("all clocks are known, and the floor is not certain")
		}
	})
}

func TestOnlyTheLatestElectionCounts(t *testing.T) {
	var e Election
	e.Add(2, Vote{Voter: 1, Restarted: true, WallMillis: now})
	e.Add(3, Vote{Voter: 2, WallMillis: now})
	e.Add(2, Vote{Voter: 3, Restarted: true, WallMillis: now})
	if floor, _ := e.Floor(3, 0); floor != 0 {
		t.Errorf("floor %d, although no voter has restarted", floor)
	}
}

func TestNoClockUsesUpTheTokens(t *testing.T) {
	const lastPlausible = 4_102_444_799_999
	clock := rapid.OneOf(rapid.Int64(), rapid.SampledFrom([]int64{lastPlausible, lastPlausible + 1, 1 << 42, math.MaxInt64}))
	rapid.Check(t, func(t *rapid.T) {
		clocks := rapid.SliceOfN(clock, 1, 5).Draw(t, "clocks")
		if floor := floorOf(len(clocks), clocks...); floor > 1<<53-6e14 {
			t.Fatalf("floor %d", floor)
		}
	})
}
