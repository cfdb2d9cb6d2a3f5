package failure

import (
	"testing"
	"time"
)

const (
	ms   = time.Millisecond
	tick = 50 * ms
)

// follower is member 2 of three. It follows member 3, and has measured the others.
func follower(roundTrip, sync time.Duration) (d *Detector, now time.Duration) {
	d = New(2, tick, 0)
	d.SetVoters([]uint64{1, 2, 3}, nil)
	d.LeaderChanged(0, 3)
	for range 5 {
		now += time.Second
		for _, id := range d.Pings(now) {
			d.Pong(now+roundTrip, id, now, sync)
		}
	}
	return d, now + roundTrip
}

func TestTimeoutsFollowMeasurements(t *testing.T) {
	for _, c := range []struct{ roundTrip, sync, silence, election time.Duration }{
		{ms, ms, 500 * ms, 500 * ms},
		{300 * ms, ms, 1200 * ms, 1200 * ms},
		{50 * ms, 400 * ms, 500 * ms, 1700 * ms},
	} {
		d, now := follower(c.roundTrip, c.sync)
		silence := tick
		for !d.Tick() {
			silence += tick
		}
		if election := d.ElectionTimeout(now); silence != c.silence || election != c.election {
			t.Errorf("%+v: suspects after %v, and allows an election %v", c, silence, election)
		}
		var transfer time.Duration
		for raftTicks := 0; raftTicks < ElectionTicks; transfer += tick {
			if d.RaftTickDue(now, true) {
				raftTicks++
			}
		}
		if transfer != c.election {
			t.Errorf("%+v: Raft aborts a transfer after %v", c, transfer)
		}
	}
}

func TestRivalIsAwaitedForOneRound(t *testing.T) {
	d := New(1, tick, 0)
	d.SetVoters([]uint64{1, 2, 3, 4, 5}, nil)
	d.Campaigned(0)
	d.PreVoteAnswered(2)
	if !d.Prevails(0, 2, 1) || d.AwaitsRival(0) {
		t.Error("it awaits an answer that has overtaken the rival's request")
	}
	if !d.Prevails(0, 3, 1) || !d.AwaitsRival(0) {
		t.Error("it does not await a rival")
	}
	if d.AwaitsRival(2 * campaignGap) {
		t.Error("a rival that receives nothing holds it up")
	}
	d.PreVoteAnswered(3)
	if d.AwaitsRival(0) {
		t.Error("it awaits a rival that has answered")
	}
}

func TestPauseIsNoDistance(t *testing.T) {
	d, now := follower(2*ms, 0)
	resumes := now + 5*time.Second
	for sent := now; sent < resumes; sent += time.Second {
		d.Pong(resumes, 1, sent, 0)
	}
	d.Pong(resumes, 1, resumes+time.Hour, 0) // for an earlier process with another clock
	if got := d.RoundTrip(1); got != 2*ms {
		t.Errorf("the round trip is %v", got)
	}
}

func TestChangedRouteIsMeasuredAtOnce(t *testing.T) {
	d, now := follower(2*ms, 0)
	for end := now + pingEvery + 4*tick; now < end; now += tick {
		for _, id := range d.Pings(now) {
			d.Pong(now+40*ms, id, now, 0)
		}
	}
	if got := d.RoundTrip(1); got != 40*ms {
		t.Errorf("the round trip is %v", got)
	}
}

func TestFailedElectionsDoubleTheWait(t *testing.T) {
	d, now := follower(0, 0)
	d.LeaderChanged(now, 0)
	for _, want := range []time.Duration{250 * ms, 500 * ms, time.Second, time.Second} {
		d.Voted(now, 1)
		at, _ := d.CampaignAt()
		if wait := at - now - campaignGap; wait != want { // member 1 goes first
			t.Errorf("waits for %v instead of %v", wait, want)
		}
		now = at
	}
}

func TestWaitIgnoresADiskThatNoQuorumNeeds(t *testing.T) {
	const slow = 500 * ms
	for _, c := range []struct {
		syncs []time.Duration // of members 2 to 5; 5 is the failed leader
		waits []time.Duration
	}{
		{[]time.Duration{0, 0, slow, 0}, []time.Duration{250 * ms, 500 * ms, time.Second, 16 * slow}},
		{[]time.Duration{0, slow, slow, 0}, []time.Duration{4 * slow, 8 * slow, 16 * slow, 16 * slow}},
	} {
		d := New(1, tick, 0)
		d.SetVoters([]uint64{1, 2, 3, 4, 5}, nil)
		d.LeaderChanged(0, 5)
		d.LeaderChanged(0, 0)
		var now time.Duration
		for _, want := range c.waits {
			for i, sync := range c.syncs {
				d.Pong(now, uint64(i+2), now, sync)
			}
			d.Voted(now, 1)
			at, _ := d.CampaignAt()
			if at-now != want {
				t.Errorf("with syncs of %v it waits for %v instead of %v", c.syncs, at-now, want)
			}
			now = at
		}
	}
}

// The sync times of 2 s ask for a wait of over 8 s, which only a disk that is writing deserves.
func TestIdleLogsEndTheWait(t *testing.T) {
	const roundTrip = 150 * ms
	for _, c := range []struct {
		name     string
		pingedAt time.Duration // after the vote
		idle     [2]bool       // of members 1 and 3
		short    bool
	}{
		{"both are idle", time.Second, [2]bool{true, true}, true},
		{"one is writing", time.Second, [2]bool{true, false}, false},
		{"the ping may have overtaken the candidate's request", roundTrip / 2, [2]bool{true, true}, false},
	} {
		d, voted := follower(roundTrip, maxSync)
		d.LeaderChanged(voted, 0)
		d.Voted(voted, 1)
		want, _ := d.CampaignAt()
		sent := voted + c.pingedAt
		now := sent + roundTrip
		d.LogIdle(now, 1, sent, c.idle[0])
		d.LogIdle(now, 3, sent, c.idle[1])
		if c.short {
			want = now + 4*roundTrip + d.turn() // doubled by the vote, and member 1 goes first
		}
		if at, _ := d.CampaignAt(); at != want {
			t.Errorf("%s: waits for %v instead of %v", c.name, at-voted, want-voted)
		}
	}
}

// Member 1 can send but not receive, so it asks for pre-votes for ever.
func TestGivesWayOncePerTerm(t *testing.T) {
	d, now := follower(0, 0)
	d.LeaderChanged(now, 0)
	for end := now + 2*minPatience; !d.CampaignDue(now); now += 10 * ms {
		if d.GrantedPreVote(now, 1, 2); now > end {
			t.Fatal("it never campaigns")
		}
	}
	if d.GrantedPreVote(now, 1, 2); d.Withdrawn() {
		t.Error("it withdraws again")
	}
}

// Two members campaign in turns, and the others have not timed out yet. Only the last request may count.
func TestRivalsNewerRequestEndsACampaign(t *testing.T) {
	d, now := follower(0, 0)
	d.LeaderChanged(now, 0)
	d.GrantedPreVote(now, 1, 2)
	now, _ = d.CampaignAt()
	if !d.CampaignDue(now) {
		t.Fatal("it does not campaign")
	}
	d.Campaigned(now)
	next, _ := d.CampaignAt()
	d.PreVoteAnswered(1)
	if d.GrantedPreVote(now+ms, 1, 2); d.Withdrawn() {
		t.Error("a near rival without a quorum ends the campaign before distant voters can answer")
	}
	if d.GrantedPreVote(d.RivalDeadline(), 1, 2); !d.Withdrawn() {
		t.Error("both members would ask for votes")
	}
	if at, _ := d.CampaignAt(); at != next {
		t.Errorf("its next turn moves from %v to %v", next, at)
	}
}

// Member 1 crashes in each of its elections, and returns before the others have stopped waiting.
func TestCandidateThatLostTwiceExtendsNoWait(t *testing.T) {
	d, now := follower(0, 0)
	d.LeaderChanged(now, 0)
	var term uint64
	extends := func(candidate uint64) bool {
		before, _ := d.CampaignAt()
		now += 10 * ms
		term++
		d.GrantedPreVote(now, candidate, term)
		d.Voted(now, candidate)
		after, _ := d.CampaignAt()
		return after > before
	}
	for i, want := range []bool{true, true, false, false} {
		if got := extends(1); got != want {
			t.Errorf("election %d of member 1 extends the wait: %t", i+1, got)
		}
	}
	if !extends(3) {
		t.Error("another candidate is not awaited")
	}
	now, _ = d.CampaignAt()
	if !extends(1) {
		t.Error("member 1 is not awaited after this member's turn has come")
	}
}

func TestOnlyAHeartbeatRefutesAnExit(t *testing.T) {
	d, now := follower(0, 0)
	d.Lost(now, 3, 1)
	later := now + time.Second
	if !d.Heard(now, 3, 1, Heartbeat) || !d.Heard(later, 3, 1, Append) || d.Healthy(3) {
		t.Error("a message that was on its way has revived the leader")
	}
	if d.Heard(later, 3, 1, Heartbeat) || d.Heard(later, 3, 1, Append) || !d.Healthy(3) {
		t.Error("the leader still counts as gone")
	}
}

// A leader may learn of its successor's term from a response, before the vote request arrives.
func TestDeposedLeaderAwaitsTheElection(t *testing.T) {
	d := New(1, tick, 0)
	d.SetVoters([]uint64{1, 2, 3}, nil)
	d.LeaderChanged(0, 1)
	d.LeaderChanged(time.Second, 0)
	if at, ok := d.CampaignAt(); !ok || at != time.Second+minPatience {
		t.Errorf("it steps down at 1s, and campaigns at %v (%v)", at, ok)
	}
}

func TestLetsOthersWinOneElection(t *testing.T) {
	d := New(1, tick, 0)
	d.SetVoters([]uint64{1, 2, 3}, nil)
	d.LeaderChanged(0, 1)
	d.Delayed(1, 100*ms) // its followers wait for 1.3 s
	d.LeaderChanged(time.Second, 0)
	d.LetOthersWin(time.Second)
	if at, ok := d.CampaignAt(); !ok || at != 3600*ms {
		t.Errorf("it steps down at 1s, and campaigns at %v (%v)", at, ok)
	}
	d.LeaderChanged(1500*ms, 2)
	d.LeaderChanged(2*time.Second, 0)
	if at, ok := d.CampaignAt(); !ok || at != 2*time.Second {
		t.Errorf("its successor fails at 2s, and it campaigns at %v (%v)", at, ok)
	}
}

// The leader gets longer for its heartbeats while it or this member is busy, but not for ever.
func TestBusyLeaderGetsMoreTime(t *testing.T) {
	for _, c := range []struct {
		busy                      uint64
		delay, since, least, most time.Duration
	}{
		{3, 300 * ms, 0, 2500 * ms, 2700 * ms},
		{2, 300 * ms, 0, 2500 * ms, 2700 * ms},
		{1, 300 * ms, 0, 500 * ms, 550 * ms},
		{3, time.Hour, 0, 3800 * ms, 4 * time.Second},
		{3, time.Hour, 30 * time.Second, 500 * ms, 550 * ms},
	} {
		d, now := follower(ms, ms)
		d.Delayed(c.busy, c.delay)
		d.LeaderChanged(now, 0)
		for range c.since / tick {
			d.Tick()
		}
		d.LeaderChanged(now+c.since, 3)
		silence := tick
		for !d.Tick() {
			silence += tick
		}
		if silence < c.least || silence > c.most {
			t.Errorf("%+v: suspects after %v", c, silence)
		}
	}
}
