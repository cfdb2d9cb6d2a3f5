package memberview

import (
	"strings"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
)

func TestAdviceWithoutAQuorum(t *testing.T) {
	download := &dlmv1.DownloadProgress{ReceivedBytes: 1 << 20, TotalBytes: 3 << 20}
	for name, c := range map[string]struct {
		members       []*dlmv1.MemberInfo
		stall, advice string
	}{
		"a download": {
			[]*dlmv1.MemberInfo{
				{Works: true, StalledNanos: 7e9}, {Lagging: true, Download: download}, {Lagging: true, Unreachable: true},
			},
			"7s; the leader waits for b (downloading a snapshot: 1.0 of 3.0 MiB) and c (unreachable)",
			"start c again, now; let b finish its download",
		},
		"an idle or older leader": {
			[]*dlmv1.MemberInfo{{Works: true}, {}, {Unreachable: true}},
			"", "start c again, now; check the disk and the network of b",
		},
		"a single server": {
			[]*dlmv1.MemberInfo{{Works: true, StalledNanos: 7e9, Lagging: true}},
			"a (waiting for its disk)", "check the disk of a",
		},
		"a full disk": {
			[]*dlmv1.MemberInfo{{Works: true, StalledNanos: 7e9, Lagging: true, DiskLevel: 3}},
			"a (short of disk space)", "free space on the disk of a",
		},
	} {
		var all []Member
		for i, m := range c.members {
			m.Member, m.Votes, m.Leads = &dlmv1.Member{Address: "abc"[i : i+1]}, true, i == 0
			all = append(all, viewMember(client.MemberInfo{MemberInfo: m}))
		}
		if got := Stall(all); !strings.Contains(got, c.stall) || c.stall == "" && got != "" {
			t.Errorf("%s: the stall is %q, want %q", name, got, c.stall)
		}
		if got := NextStep(all); !strings.Contains(got, c.advice) {
			t.Errorf("%s: the advice is %q, want %q", name, got, c.advice)
		}
	}
}
