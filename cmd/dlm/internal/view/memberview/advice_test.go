package memberview

import (
	"strconv"
	"strings"
	"testing"
	"time"
)

// The advice names the most urgent problem. A healthy cluster gets none.
func TestAdvice(t *testing.T) {
	well := func(address, role string) Member {
		return Member{ID: "id-" + address, Address: address, Role: role, Works: true, Ready: true, Version: "1"}
	}
	with := func(v Member, change func(v *Member)) Member { change(&v); return v }
	a, b, c := well("a:1", "leader"), well("b:1", "voter"), well("c:1", "voter")
	dead := with(c, func(v *Member) { v.Works, v.Ready, v.Silent = false, false, time.Minute })
	for what, x := range map[string]struct {
		all  []Member
		want string // "" = none
	}{
		"alone":                     {[]Member{a}, ""},
		"three that work":           {[]Member{a, b, c}, ""},
		"five that work":            {[]Member{a, b, c, well("d:1", "voter"), well("e:1", "voter")}, ""},
		"two":                       {[]Member{a, well("b:1", "learner")}, "start one more server"},
		"one of three is dead":      {[]Member{a, b, dead}, "start c:1 again, now"},
		"one of five is dead":       {[]Member{a, b, well("d:1", "voter"), well("e:1", "voter"), dead}, "start c:1 again. If"},
		"one is dead, one is spare": {[]Member{a, b, dead, well("d:1", "learner")}, "dlm members replace id-c:1 id-d:1"},
		"one catches up":            {[]Member{a, b, with(c, func(v *Member) { v.Ready = false })}, "until c:1 has caught up"},
		"one is being replaced":     {[]Member{a, b, dead, with(well("c:1", "learner"), func(v *Member) { v.Ready = false })}, "wait until c:1 has caught up"},
		"one leaves":                {[]Member{a, b, with(c, func(v *Member) { v.Leaving = true })}, "until c:1 has left"},
		"a disk is full, one dead":  {[]Member{a, with(b, func(v *Member) { v.DiskLevel = 2 }), dead}, "space on the disk of b:1"},
		"a disk is slow":            {[]Member{a, b, with(c, func(v *Member) { v.SlowDisk, v.SyncSecs = true, 0.25 })}, "slow disk of c:1 (250 ms"},
		"a spare has taken over":    {[]Member{a, b, well("d:1", "voter"), with(dead, func(v *Member) { v.Role = "learner" })}, "dlm members remove id-c:1' (c:1)"},
		"an upgrade is not over":    {[]Member{a, b, with(c, func(v *Member) { v.Version = "2" })}, "finish the upgrade"},
		"two say the same address":  {[]Member{a, b, with(b, func(v *Member) { v.ID = "other" })}, "members id-b:1 and other both advertise"},
		"a member nobody has heard": {[]Member{a, b, with(c, func(v *Member) { v.Version = "" })}, ""},
	} {
		got := Advise(x.all)
		if x.want == "" && got != "" || !strings.Contains(got, x.want) {
			t.Errorf("%s: %q, wanted %q", what, got, x.want)
		}
	}
}

func TestAdvisesRemovingLongDeadVoters(t *testing.T) {
	// One letter for each member: a ready voter, a voter dead for a minute or an hour, a learner.
	silence := map[rune]time.Duration{'m': time.Minute, 'h': time.Hour}
	for members, want := range map[string]string{
		"vvvhh": "34", "vvvmh": "4", "vvvvh": "4", "vvvmm": "", "vvh": "", "vvvvhl": "",
	} {
		var all []Member
		for i, kind := range members {
			v := Member{ID: "id" + strconv.Itoa(i), Address: strconv.Itoa(i), Role: "voter", Ready: silence[kind] == 0, Silent: silence[kind]}
			if kind == 'l' {
				v.Role = "learner"
			}
			all = append(all, v)
		}
		advice, got := Advise(all), ""
		for _, v := range all {
			if strings.Contains(advice, "'dlm members remove "+v.ID+"'") {
				got += v.Address
			}
		}
		if got != want {
			t.Errorf("%s: the advice is to remove %q, want %q: %s", members, got, want, advice)
		}
	}
}

func TestSafeToStop(t *testing.T) {
	// One letter for each member: a ready voter, a voter that catches up, a dead voter, a learner.
	for members, want := range map[string]string{
		"vvv": "any 1 member", "vvvvv": "any 2 members", "vvvvd": "any 1 member", "vvvl": "any 1 member",
		"vvd": "none", "vvc": "only 2.", "vl": "only 1.", "vvdl": "only 3.",
	} {
		var all []Member
		for i, kind := range members {
			v := Member{Address: strconv.Itoa(i), Role: "voter", Ready: kind == 'v' || kind == 'l', Unreachable: kind == 'd'}
			if kind == 'l' {
				v.Role = "learner"
			}
			all = append(all, v)
		}
		markSafeToStop(all)
		if got := safeToStop(all); !strings.HasPrefix(got, "Safe to stop: "+want) {
			t.Errorf("%s: %q, want %q", members, got, want)
		}
	}
}
