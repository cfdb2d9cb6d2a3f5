package placement

import (
	"slices"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
)

// twoOfFiveDead returns five voters, of which 4 and 5 have been dead for an hour.
func twoOfFiveDead() *View {
	return &View{
		Self: 1, Voters: []uint64{1, 2, 3, 4, 5}, Healthy: map[uint64]bool{1: true, 2: true, 3: true},
		Service:    map[uint64]Service{4: {Out: time.Hour}, 5: {Out: time.Hour}},
		CatchingUp: map[uint64]bool{}, Leaving: map[uint64]bool{},
	}
}

func TestVotesOfADeadPair(t *testing.T) {
	three, five := []uint64{1, 2, 3}, []uint64{1, 2, 3, 4, 5}
	spare := func(healthy bool, out time.Duration) func(*View) {
		return func(v *View) {
			v.Learners, v.Service[6] = []uint64{6}, Service{Out: out}
			v.Healthy[6], v.CatchingUp[6] = healthy, !healthy
		}
	}
	unheard := func(v *View) { v.SilentTicks = map[uint64]uint64{4: Unheard, 5: Unheard} }
	for _, tc := range []struct {
		name   string
		change func(*View)
		want   []uint64
	}{
		{"both are dead", func(*View) {}, five},
		{"this leader has never heard of them", unheard, five},
		{"a third one lags", func(v *View) { v.Healthy[3] = false }, five},
		{"a third one is to leave", func(v *View) { unheard(v); v.Leaving[3] = true }, five},
		{"a spare is healthy", spare(true, 0), []uint64{1, 2, 3, 4, 6}},
		{"a spare is catching up", spare(false, Grace), five},
		{"a spare is stuck", spare(false, time.Hour), five},
		{"a spare is dead", func(v *View) { v.Learners = []uint64{6} }, five},
		{"two of three are dead", func(v *View) { v.Voters = []uint64{1, 4, 5} }, []uint64{1, 4, 5}},
		// Release 0.6 demoted such a pair.
		{"one of a demoted pair has returned", func(v *View) {
			v.Voters, v.Learners, v.Healthy[4] = three, []uint64{4, 5}, true
		}, three},
		{"a demoted pair has returned", func(v *View) {
			v.Voters, v.Learners, v.Healthy[4], v.Healthy[5] = three, []uint64{4, 5}, true, true
		}, five},
	} {
		v := twoOfFiveDead()
		tc.change(v)
		change := v.NextChange()
		if got := voters(change, v.Voters); !slices.Equal(got, tc.want) {
			t.Errorf("%s: the voters become %v, want %v", tc.name, got, tc.want)
		}
		for _, c := range change {
			if c.GetType() == raftpb.ConfChangeType_ConfChangeRemoveNode {
				t.Errorf("%s: %d is removed", tc.name, c.GetNodeId())
			}
		}
	}
}
