package fleet

import (
	"fmt"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/internal/fleetvalue"
)

// holders returns members with the tokens 1, 2 and so on. The order of a lookup must not matter.
func holders(values ...string) (all []*dlmv1.Holder) {
	for token := len(values); token > 0; token-- {
		value := values[token-1]
		all = append(all, &dlmv1.Holder{Token: uint64(token), Value: []byte(value), Revoked: value == "revoked"})
	}
	return all
}

func TestSharesFollowTheConvention(t *testing.T) {
	for n := 1; n <= 40; n++ {
		for m := 1; m <= n+2; m++ {
			sum := 0
			for rank := range m {
				roll := Roll{Own: uint64(rank + 1)}
				result, isMember := roll.Call(0, n, holders(make([]string, m)...), fleetvalue.Healthy)
				if want := (n + m - 1 - rank) / m; result.Share != want || !isMember {
					t.Fatalf("rank %d of %d gets %d of %d (member: %t), want %d", rank, m, result.Share, n, isMember, want)
				}
				sum += result.Share
			}
			if sum != n {
				t.Fatalf("%d members share %d of %d partitions", m, sum, n)
			}
		}
	}
}

func TestRevokedHoldersAreNoMembers(t *testing.T) {
	all := []*dlmv1.Holder{{Token: 1, Revoked: true}, {Token: 2}, {Token: 3}}
	for own, want := range map[uint64]int{1: 0, 2: 4, 3: 3, 4: 0} {
		roll := Roll{Own: own}
		result, isMember := roll.Call(0, 7, all, fleetvalue.Healthy)
		if result.Share != want || isMember != (want > 0) {
			t.Errorf("token %d gets %d (member: %t), want %d", own, result.Share, isMember, want)
		}
	}
}

func TestRollCall(t *testing.T) {
	type lookup struct {
		second int
		health fleetvalue.Health
		others []string // the members after the first
		want   string   // the first one's share of 12, and its witness
	}
	const hung = fleetvalue.UnwellHung
	for name, lookups := range map[string][]lookup{
		"a join lowers the share once all have answered": {
			{0, "", []string{"seen=2"}, "6 2"},
			{1, "", []string{"seen=2", "seen=3"}, "6 2"},
			{1, "", []string{"seen=3", "seen=0"}, "6 2"},
			{1, "", []string{"seen=3", "seen=3"}, "4 2"},
		},
		"a silent member counts until it has had its time": {
			{0, "", []string{"seen=3", "seen=3"}, "4 2"},
			{1, "", []string{"seen=3", "seen=3", "seen=4"}, "4 2"},
			{6, "", []string{"seen=3", "seen=3", "seen=4"}, "4 2"},
			{7, "", []string{"seen=3", "seen=3", "seen=4"}, "6 4"},
			{8, "", []string{"seen=4", "seen=4", "seen=4"}, "3 2"},
		},
		"a replacement gets the share of the member that has left": {
			{0, "", []string{"seen=2"}, "6 2"},
			{1, "", []string{"revoked", "seen=0"}, "6 3"},
		},
		"nobody has to see a member that has left": {
			{0, "", []string{"seen=2"}, "6 2"},
			{1, "", []string{"seen=2", "seen=3", "seen=4"}, "6 2"},
			{7, "", []string{"seen=3", "seen=0"}, "6 2"},
		},
		"an unwell member gives up its share although an answer is missing": {
			{0, "", []string{"seen=2"}, "6 2"},
			{1, hung, []string{"seen=2", "seen=3"}, "0 2"},
		},
		"unwell members are left out, unless all are or one is old": {
			{0, "", []string{"seen=3 unwell=failing", "seen=3 work=failing"}, "6 0"},
			{0, hung, []string{"seen=3 unwell=failing", "seen=3 unwell=hung"}, "4 0"},
			{0, hung, []string{"", "seen=3"}, "4 3"},
		},
	} {
		roll, newest := Roll{Own: 1}, uint64(0)
		for i, l := range lookups {
			members := holders(append([]string{"seen=0"}, l.others...)...)
			result, _ := roll.Call(time.Duration(l.second)*time.Second, 12, members, l.health)
			newest = max(newest, uint64(len(members)))
			got := fmt.Sprint(result.Share, result.Witness)
			if got != l.want || result.Answer != (fleetvalue.Member{Seen: newest, Health: l.health}) {
				t.Errorf("%s, lookup %d: got %q with the answer %+v, want %q", name, i, got, result.Answer, l.want)
			}
		}
	}
}
