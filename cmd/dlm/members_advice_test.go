package main

import (
	"strconv"
	"strings"
	"testing"
	"time"
)

// The advice names the most urgent problem. A healthy cluster gets none.
func TestAdvice(t *testing.T) {
	well := func(address, role string) memberView {
		return memberView{ID: "id-" + address, Address: address, Role: role, Works: true, Ready: true, Version: "1"}
	}
	with := func(v memberView, change func(v *memberView)) memberView { change(&v); return v }
	a, b, c := well("a:1", "leader"), well("b:1", "voter"), well("c:1", "voter")
	dead := with(c, func(v *memberView) { v.Works, v.Ready, v.silent = false, false, time.Minute })
	for what, x := range map[string]struct {
		all  []memberView
		want string // "" = none
	}{
		"alone":                     {[]memberView{a}, ""},
		"three that work":           {[]memberView{a, b, c}, ""},
		"five that work":            {[]memberView{a, b, c, well("d:1", "voter"), well("e:1", "voter")}, ""},
		"two":                       {[]memberView{a, well("b:1", "learner")}, "start one more server"},
		"one of three is dead":      {[]memberView{a, b, dead}, "start c:1 again, now"},
		"one of five is dead":       {[]memberView{a, b, well("d:1", "voter"), well("e:1", "voter"), dead}, "start c:1 again. If"},
		"one is dead, one is spare": {[]memberView{a, b, dead, well("d:1", "learner")}, "dlm members replace c:1 d:1"},
		"one catches up":            {[]memberView{a, b, with(c, func(v *memberView) { v.Ready = false })}, "until c:1 has caught up"},
		"one is being replaced":     {[]memberView{a, b, dead, with(well("c:1", "learner"), func(v *memberView) { v.Ready = false })}, "wait until c:1 has caught up"},
		"one leaves":                {[]memberView{a, b, with(c, func(v *memberView) { v.Leaving = true })}, "until c:1 has left"},
		"a disk is full, one dead":  {[]memberView{a, with(b, func(v *memberView) { v.DiskLevel = 2 }), dead}, "space on the disk of b:1"},
		"a disk is slow":            {[]memberView{a, b, with(c, func(v *memberView) { v.SlowDisk, v.SyncSecs = true, 0.25 })}, "slow disk of c:1 (250 ms"},
		"a spare has taken over":    {[]memberView{a, b, well("d:1", "voter"), with(dead, func(v *memberView) { v.Role = "learner" })}, "dlm members remove c:1"},
		"an upgrade is not over":    {[]memberView{a, b, with(c, func(v *memberView) { v.Version = "2" })}, "finish the upgrade"},
		"two say the same address":  {[]memberView{a, b, with(b, func(v *memberView) { v.ID = "other" })}, "members id-b:1 and other both advertise"},
		"a member nobody has heard": {[]memberView{a, b, with(c, func(v *memberView) { v.Version = "" })}, ""},
	} {
		got := advise(x.all)
		if x.want == "" && got != "" || !strings.Contains(got, x.want) {
			t.Errorf("%s: %q, wanted %q", what, got, x.want)
		}
	}
}

func TestSafeToStop(t *testing.T) {
	// One letter for each member: a ready voter, a voter that catches up, a dead voter, a learner.
	for members, want := range map[string]string{
		"vvv": "any 1 member", "vvvvv": "any 2 members", "vvvvd": "any 1 member", "vvvl": "any 1 member",
		"vvd": "none", "vvc": "only 2.", "vl": "only 1.", "vvdl": "only 3.",
	} {
		var all []memberView
		for i, kind := range members {
			v := memberView{Address: strconv.Itoa(i), Role: "voter", Ready: kind == 'v' || kind == 'l', unreachable: kind == 'd'}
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
