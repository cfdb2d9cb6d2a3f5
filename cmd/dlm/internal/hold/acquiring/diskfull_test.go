package acquiring

import (
	"testing"

	"dlm/cmd/dlm/internal/view/memberview"
)

func TestBlockingMembers(t *testing.T) {
	leader, voter := memberview.Member{Role: "leader", Works: true}, memberview.Member{Role: "voter", Works: true}
	silent := memberview.Member{Role: "voter"}
	tight := memberview.Member{Role: "voter", Works: true, DiskLevel: 1}
	tightLeader := memberview.Member{Role: "leader", Works: true, DiskLevel: 1}
	noInodes := memberview.Member{Role: "voter", Works: true, DiskLevel: 1, DiskLacksInodes: true}
	for name, c := range map[string]struct {
		all          []memberview.Member
		level        uint64
		needsNoInode bool
		want         int
	}{
		"one full follower":       {[]memberview.Member{leader, voter, tight}, DiskRejectsAppends, false, 0},
		"two full followers":      {[]memberview.Member{leader, tight, tight}, DiskRejectsAppends, false, 2},
		"one full, one silent":    {[]memberview.Member{leader, silent, tight}, DiskRejectsAppends, false, 1},
		"a full leader":           {[]memberview.Member{tight, voter, tightLeader}, DiskRejectsAppends, false, 1},
		"a lock, not an append":   {[]memberview.Member{tightLeader, tight, tight}, DiskRejectsSessions, false, 0},
		"a new file":              {[]memberview.Member{leader, noInodes, noInodes}, DiskRejectsAppends, false, 2},
		"a file that has inodes":  {[]memberview.Member{leader, noInodes, noInodes}, DiskRejectsAppends, true, 0},
		"a full learner is spare": {[]memberview.Member{leader, {Role: "learner", DiskLevel: 3}}, DiskRejectsAppends, false, 0},
	} {
		if got := blockingMembers(c.all, c.level, c.needsNoInode); len(got) != c.want {
			t.Errorf("%s: %d members block, want %d", name, len(got), c.want)
		}
	}
}
