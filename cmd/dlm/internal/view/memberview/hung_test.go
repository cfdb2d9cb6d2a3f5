package memberview

import (
	"strings"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
)

// viewVoters names voters a, b and c. The first leads.
func viewVoters(members ...*dlmv1.MemberInfo) (all []Member) {
	for i, m := range members {
		m.Member, m.Votes, m.Leads = &dlmv1.Member{Address: "abc"[i : i+1]}, true, i == 0
		all = append(all, viewMember(client.MemberInfo{MemberInfo: m}))
	}
	return all
}

func TestVotersThatBlockCommits(t *testing.T) {
	all := viewVoters(
		&dlmv1.MemberInfo{Index: 19, Works: true, StalledNanos: 7e9},
		&dlmv1.MemberInfo{Index: 19, Lagging: true, SyncNanos: 6e9},
		&dlmv1.MemberInfo{Index: 19, Lagging: true},
	)
	for _, v := range all[1:] {
		if v.StateText() != "blocks commits" || v.Lag != 1 {
			t.Errorf("%s %s, with a lag of %d", v.Address, v.StateText(), v.Lag)
		}
	}
	for _, want := range []string{"has not stored log entry 20", "check the disk of b;", "the network of c"} {
		if got := ExplainTimeout(all); !strings.Contains(got, want) {
			t.Errorf("%q lacks %q", got, want)
		}
	}
}

func TestTimeoutBeforeAStallIsReported(t *testing.T) {
	for sync, blamed := range map[uint64]bool{4e9: true, 4e6: false} {
		got := ExplainTimeout(viewVoters(&dlmv1.MemberInfo{Works: true, SyncNanos: sync}))
		if strings.Contains(got, "check the disk of a") != blamed {
			t.Errorf("after a write of %d ns: %q", sync, got)
		}
	}
}
