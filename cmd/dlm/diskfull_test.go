package main

import "testing"

func TestBlockingMembers(t *testing.T) {
	leader, voter := memberView{Role: "leader", Works: true}, memberView{Role: "voter", Works: true}
	silent := memberView{Role: "voter"}
	tight := memberView{Role: "voter", Works: true, DiskLevel: 1}
	tightLeader := memberView{Role: "leader", Works: true, DiskLevel: 1}
	noInodes := memberView{Role: "voter", Works: true, DiskLevel: 1, DiskLacksInodes: true}
	for name, c := range map[string]struct {
		all          []memberView
		level        uint64
		needsNoInode bool
		want         int
	}{
		"one full follower":       {[]memberView{leader, voter, tight}, diskRejectsAppends, false, 0},
		"two full followers":      {[]memberView{leader, tight, tight}, diskRejectsAppends, false, 2},
		"one full, one silent":    {[]memberView{leader, silent, tight}, diskRejectsAppends, false, 1},
		"a full leader":           {[]memberView{tight, voter, tightLeader}, diskRejectsAppends, false, 1},
		"a lock, not an append":   {[]memberView{tightLeader, tight, tight}, diskRejectsSessions, false, 0},
		"a new file":              {[]memberView{leader, noInodes, noInodes}, diskRejectsAppends, false, 2},
		"a file that has inodes":  {[]memberView{leader, noInodes, noInodes}, diskRejectsAppends, true, 0},
		"a full learner is spare": {[]memberView{leader, {Role: "learner", DiskLevel: 3}}, diskRejectsAppends, false, 0},
	} {
		if got := blockingMembers(c.all, c.level, c.needsNoInode); len(got) != c.want {
			t.Errorf("%s: %d members block, want %d", name, len(got), c.want)
		}
	}
}
