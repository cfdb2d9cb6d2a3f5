package core

import (
	"fmt"
	"strings"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
)

func evenDisabled(selector string) *dlmv1.Acquire {
	op := selecting(selector, 1)
	op.EvenDisabled = true
	return op
}

func disableHeld(grant *dlmv1.Answer, why string) *dlmv1.DisableHeld {
	return &dlmv1.DisableHeld{Lock: "p", Token: grant.GetToken(), Why: why}
}

func merging(slots ...string) *dlmv1.ChangePool {
	op := inventoryOf(slots...)
	op.Merge = true
	return op
}

func TestDisabledSlotIsTakenOnlyByName(t *testing.T) {
	x, s := newLab(t)
	x.do(s, addingReason("battery", "a", "b"))
	x.do(s, selecting("name=a", 1))
	for _, selector := range []string{"", "os=android", "name!=b"} {
		x.want(x.do(s, evenDisabled(selector)), dlmv1.Reason_REASON_INVALID)
	}
	first := x.do(s, evenDisabled("name=a"))
	x.wantNames(first.GetSlots(), "0a*")
	x.do(s, evenDisabled("os=android,name=a"))
	x.wantPool("[0], 1 draining, 2 waiting")
	x.end(s, first, nil)
	x.wantPool("[0], 1 draining, 1 waiting")
	wantReasons(t, x.c, "[0 battery][1 battery]")
}

func TestDisabledSlotNeedsThePoolsPermissionUntilTheGrant(t *testing.T) {
	x, _ := newLab(t)
	as := func(caller string, r *dlmv1.Request) []*dlmv1.Answer {
		x.index++
		b := &dlmv1.Batch{Version: NewestVersion, Requests: []*dlmv1.Request{r}, Callers: []string{caller}}
		return x.c.Replay(x.index, b).Answers
	}
	sessions := map[string]uint64{}
	for _, who := range []string{"ops", "ci", "tech"} {
		open := &dlmv1.Open{Key: fmt.Appendf(nil, "%16s", who)}
		sessions[who] = as(who, &dlmv1.Request{Op: &dlmv1.Request_Open{Open: open}})[0].GetSession()
		x.inst[sessions[who]] = 1
	}
	setRights := func(version uint64, text string) []*dlmv1.Answer {
		r := x.req(sessions["ops"], nil)
		r.Op = setRightsTo(version, "ops operate\n* share p\n"+text).Op
		return as("ops", r)
	}
	acquire := func(who string) []*dlmv1.Answer { return as(who, x.req(sessions[who], evenDisabled("name=a"))) }
	x.want(setRights(0, "tech pools p")[0], ok)
	x.want(acquire("ci")[0], dlmv1.Reason_REASON_DENIED)
	x.want(acquire("tech")[0], ok)
	acquire("tech")
	x.wantPool("[0], 0 draining, 1 waiting")
	x.want(setRights(1, "")[0], dlmv1.Reason_REASON_DENIED) // the waiter's answer
	x.wantPool("[0], 0 draining, 0 waiting")
}

// A recovered cluster begins in a format that cannot store Acquire.even_disabled.
func TestRecoveryKeepsTheHoldOfADisabledSlot(t *testing.T) {
	x, s := newLab(t)
	op := evenDisabled("name=a")
	op.MinHoldNanos = 60 * second
	x.want(x.do(s, op), ok)
	recovered, err := Reborn(x.c.Backup(), Rebirth{ClusterID: [16]byte{9}, Survivor: x.c})
	if err != nil {
		t.Fatal(err)
	}
	x.c = recovered
	x.wantPool("[0], 0 draining, 0 waiting")
}

func TestDisableHeld(t *testing.T) {
	x, s := newLab(t)
	grant := x.do(s, selecting("name=a", 1))
	x.do(s, selecting("os=android", 2))
	x.do(s, selecting("name=b", 1))
	x.wantPool("[0], 0 draining, 2 waiting")
	x.want(x.do(x.open(2), disableHeld(grant, "not mine")), dlmv1.Reason_REASON_STALE_TOKEN)
	x.want(x.do(s, disableHeld(grant, strings.Repeat("x", 257))), dlmv1.Reason_REASON_INVALID)
	x.want(x.do(s, disableHeld(grant, "")), ok)
	x.wantPool("[0 1], 1 draining, 1 waiting") // the waiter for both phones no longer claims b

	x.want(x.do(s, &dlmv1.Revoke{Lock: "p", Token: grant.Token}), ok)
	x.want(x.do(s, disableHeld(grant, "too late")), dlmv1.Reason_REASON_LOCK_REVOKED)
	x.entry(60 * second)
	wantReasons(t, x.c, "[0 the job disabled it]")
}

func TestDisableHeldNeedsNamedSlots(t *testing.T) {
	x, s := newLab(t)
	x.want(x.do(s, disableHeld(x.do(s, exclusive("p")), "")), dlmv1.Reason_REASON_INVALID)
	plain := &dlmv1.DisableHeld{Lock: "plain", Token: x.do(s, exclusive("plain")).GetToken()}
	x.want(x.do(s, plain), dlmv1.Reason_REASON_INVALID)
	wantReasons(t, x.c, "")
}

func TestHoldersCannotAddReasonsWithoutEnd(t *testing.T) {
	x, s := newLab(t)
	grant := x.do(s, evenDisabled("name=a"))
	for _, why := range strings.Fields("1 2 3 4 5 6") {
		x.want(x.do(s, disableHeld(grant, why)), ok)
	}
	x.want(x.end(s, grant, &dlmv1.Ending{Disable: true, Why: "7"}), ok)
	wantReasons(t, x.c, "[0 1; 2; 3; 4; 5]")
}

func (x *table) wantAttributes(want string) {
	x.t.Helper()
	got := ""
	for _, r := range x.c.Pools()[0].Inventory {
		got += fmt.Sprintf("[%s %s]", r.Named.Name, r.Named.Attributes)
	}
	if got != want {
		x.t.Fatalf("the inventory is %s, want %s", got, want)
	}
}

func TestMergeChangesOnlyWhatItLists(t *testing.T) {
	x := newTable(t)
	s := x.open(1)
	x.want(x.do(s, merging("a os=android,note=")), ok)
	x.want(x.do(s, merging("b os=ios,note=old")), ok)
	x.want(x.do(s, inventoryOf("a os=android,note=", "b os=ios,note=old")), ok)
	x.end(s, x.do(s, fromPool(0, 2)), &dlmv1.Ending{Clean: true})
	x.want(x.do(s, merging("c", "b host=one,note=")), ok)
	x.wantInventory("0a 1b* 2c*")
	x.want(x.do(s, merging("b os=ipados")), ok)
	x.wantAttributes("[a note=,os=android][b host=one,os=ipados][c ]")

	x.do(s, selecting("name=a", 1))
	x.wantChanged(x.do(s, merging("a os=android,note=,absent=", "b")), "[]")
	x.want(x.do(s, merging("d", "a host=one")), dlmv1.Reason_REASON_IN_USE)
	x.want(x.do(s, merging("d")), ok)
	x.wantInventory("0a* 1b* 2c* 3d*")
}

func TestMergeKeepsTheLimitsOfAnInventory(t *testing.T) {
	x := newTable(t)
	s := x.open(1)
	var full []string
	for n := range dlmv1.MaxPoolSlots {
		full = append(full, fmt.Sprint("s", n))
	}
	long := strings.Repeat("x", 600)
	x.want(x.do(s, merging(full...)), ok)
	x.want(x.do(s, merging("s0 first="+long)), ok)
	pruned, renumbered := merging("s0"), merging("s0")
	pruned.Prune, renumbered.Inventory[0].Number = true, new(uint64(1))
	for _, op := range []*dlmv1.ChangePool{merging("another"), merging("s0 second=" + long), pruned, renumbered} {
		x.want(x.do(s, op), dlmv1.Reason_REASON_INVALID)
	}
}
