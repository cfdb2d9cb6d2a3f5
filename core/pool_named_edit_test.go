package core

import (
	"fmt"
	"strings"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
)

func enableNames(names ...string) *dlmv1.ChangePool {
	return &dlmv1.ChangePool{Pool: "p", Kind: dlmv1.ChangePool_KIND_ENABLE, Names: names}
}

func newCleanLab(t *testing.T) (x *table, session uint64) {
	x, session = newLab(t)
	x.end(session, x.do(session, fromPool(0, 3)), &dlmv1.Ending{Clean: true})
	x.wantInventory("0a 1b 2c")
	return x, session
}

func TestOnlySlotsThatWereDisabledAreDirtyWhenEnabled(t *testing.T) {
	x, s := newCleanLab(t)
	x.do(s, disableNames("a", "c"))
	x.wantInventory("0a 1b 2c")
	x.want(x.do(s, enableNames("a", "b")), ok)
	x.wantInventory("0a* 1b 2c")

	x.do(s, selecting("os=ios", 1))
	granted := x.entry(1, x.req(s, enableNames("c"))).Answers[0]
	x.wantNames(granted.Slots, "2c*")
}

func TestCleanReleaseCountsAfterAnEnable(t *testing.T) {
	x, s := newCleanLab(t)
	grant := x.do(s, selecting("name=a", 1))
	x.do(s, disableNames("a"))
	x.do(s, enableNames("a"))
	x.end(s, grant, &dlmv1.Ending{Clean: true})
	x.wantInventory("0a 1b 2c")
}

func TestOnlyChangedSlotsAreDirtyAfterAnApply(t *testing.T) {
	x, s := newCleanLab(t)
	x.do(s, inventoryOf("a os=android,version=13", phones[1], phones[2]))
	x.wantInventory("0a* 1b 2c")
	x.end(s, x.do(s, selecting("version>=13", 1)), &dlmv1.Ending{Clean: true})
	x.do(s, inventoryOf("d", phones[2], "a version=13,os=android", phones[1]))
	x.wantInventory("0a 1b 2c 3d*")
}

func TestNewNameUnderAnOldNumberHasNoMarks(t *testing.T) {
	x, s := newCleanLab(t)
	x.do(s, disableNames("a"))
	replacement := pruning("d os=android", phones[1], phones[2])
	replacement.Inventory[0].Number = new(uint64(0))
	x.want(x.do(s, replacement), ok)
	x.wantNames(x.do(s, fromPool(0, 1)).GetSlots(), "0d*")
}

func TestRestoreMarksTheSlotsOfEveryNamedPool(t *testing.T) {
	x, s := newCleanLab(t)
	x.do(s, setSize("earlier", 1))
	x.do(s, setSize("the last", 1))
	restored, err := Reborn(x.c.Backup(), Rebirth{ClusterID: [16]byte{9}})
	if err != nil {
		t.Fatal(err)
	}
	x.wantNames(restored.Pools()[1].Inventory, "0a* 1b* 2c*")
}

func TestAttributesChangeUnderAnExclusiveHold(t *testing.T) {
	x, operator := newCleanLab(t)
	holder, android, ios := x.open(2), x.open(3), x.open(4)
	grant := x.do(holder, exclusive("p"))
	x.do(android, selecting("os=android", 1))
	x.do(ios, selecting("os=ios", 1))

	replacement := pruning("d os=android", phones[1], phones[2])
	replacement.Inventory[0].Number = new(uint64(0))
	for _, removal := range []*dlmv1.ChangePool{pruning(phones[1:]...), replacement} {
		if a := x.do(operator, removal); a.Reason != inUse || !strings.Contains(a.Detail, "remove slot a while an exclusive") {
			t.Errorf("got %v", a)
		}
	}

	answers := x.entry(1, x.req(operator, inventoryOf("a os=other", phones[1], "c os=other"))).Answers
	if len(answers) != 2 || answers[0].Session != ios || answers[0].Reason != otherPermits || answers[1].Length != 1 {
		t.Fatalf("want the waiter without matches to be rejected, got %v", answers)
	}
	x.wantPool("[], 0 draining, 1 waiting")

	release := &dlmv1.Release{Lock: "p", Token: grant.Token, Ending: &dlmv1.Ending{Clean: true}}
	x.wantNames(x.entry(1, x.req(holder, release)).Answers[0].Slots, "1b*")
	x.wantInventory("0a* 1b* 2c*")
}

func TestShortHoldsOfNamedSlotsAreRecorded(t *testing.T) {
	x, s := newLab(t)
	x.do(s, setSize("plain", 1))
	unnamed := fromPool(0, 1)
	unnamed.Lock = "plain"
	x.want(x.do(s, unnamed), ok)
	x.end(s, x.do(s, selecting("name=a", 1)), nil)
	x.do(s, selecting("name=b", 1))
	x.do(s, &dlmv1.Close{})

	var got []string
	for _, r := range x.c.Read(&dlmv1.Read{Op: &dlmv1.Read_ListHistory{ListHistory: &dlmv1.ListHistory{}}}).History {
		got = append(got, r.Lock+"/"+r.Slots[0].Named.GetName())
	}
	if fmt.Sprint(got) != "[p/b p/a]" {
		t.Errorf("got the records %v", got)
	}
}
