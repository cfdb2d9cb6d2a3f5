package conformance

import (
	"fmt"
	"os"
	"slices"
	"time"

	"dlm/client"
	"dlm/internal/fleetvalue"
	"dlm/test/conformance/protocol"
)

// sickFleet has a healthy worker of each library. Beside them, one of each hangs, one of each fails, and
// one dies.
func sickFleet(r *run) {
	libraries := r.librariesWith(hasFleets | hasFleetHealth)
	if *releasedServers != "" { // a batch of 0.12 cannot set a value
		libraries = append(r.librariesWith(hasFleetHealth|speaksStream), r.reference)
	}
	f := r.fleet("orders", 6*len(libraries))
	for _, l := range libraries {
		f.join(r.join(l), forever, 0).untilState("joined")
	}
	for _, l := range libraries {
		f.hangOne(l)
	}
	f.breakOneOfEach(libraries)
	f.joinBesideTheDead(libraries)
}

// hangOne requires that revoked work which does not return costs its worker its whole share. Over HTTP, only a
// renewal shows a revocation, so that worker's TTL is short.
func (f *fleet) hangOne(l *library) {
	r, healthy := f.run, slices.Clone(f.workers)
	w := f.join(r.join(l), r.lease(serviceLease), 0)
	f.afflict(w.text, "hangs")
	log := f.read()
	for partition, owner := range log.owners {
		if owner == w.text {
			f.write("revoked", w.text, partition, log.tokens[partition])
			f.revokeNow("/partitions", log.tokens[partition])
		}
	}
	f.workers = healthy
	f.untilShared()
	w.untilState("unwell")

	r.must(harness, os.Remove(f.file+"."+w.text+".hangs"))
	f.workers = append(f.workers, w)
	f.untilShared()
	f.leave(w)
}

// breakOneOfEach requires that workers whose work always fails take their shares, and then return them.
func (f *fleet) breakOneOfEach(libraries []*library) {
	r := f.run
	var broken []*worker
	for _, l := range libraries {
		f.afflict(f.nameOf(l, f.joined+1), "fails")
		broken = append(broken, f.start(r.join(l), f.n, r.lease(serviceLease), 0))
	}
	for _, w := range broken {
		r.until(progress, func() string {
			health := f.members()[w.name].Health
			return unless(health == fleetvalue.UnwellFailing, "%s publishes the health %q", w.text, health)
		})
		w.untilState("unwell")
	}
	f.untilShared()
	for _, w := range broken {
		w.beginLeave().ok()
	}
	f.untilShared()
}

// joinBesideTheDead requires that nobody gives up a partition for a newcomer while a dead copy is a member.
func (f *fleet) joinBesideTheDead(libraries []*library) {
	r := f.run
	dead := f.join(r.start(libraries[0]), forever, 0)
	f.crash(dead)
	before := f.read()
	for _, l := range libraries {
		f.workers = append(f.workers, f.start(r.join(l), f.n, forever, 0))
	}
	r.until(progress, func() string {
		members := f.members()
		newest := uint64(0)
		for _, m := range members {
			newest = max(newest, m.token)
		}
		isLate := func(w *worker) bool { return w != dead && members[w.name].Seen != newest }
		return unless(!slices.ContainsFunc(f.workers, isLate), "the members have the values %v", members)
	})
	r.sleep(time.Second)
	after := f.read()
	r.require(after.starts == before.starts && len(after.owners) == len(before.owners), noLoss,
		"beside a dead member, the workers have gone from %v to %v", before.counts(), after.counts())

	ctx, cancel := r.bounded(harness)
	defer cancel()
	for _, lock := range []string{"/members", "/partitions"} {
		info, err := r.cluster.admin.GetLock(ctx, r.prefix+f.name+lock)
		r.must(harness, err)
		for _, h := range info.GetHolders() {
			if h.GetLabel() == dead.name {
				f.revokeNow(lock, h.GetToken())
			}
		}
	}
	f.workers = slices.DeleteFunc(f.workers, func(w *worker) bool { return w == dead })
	f.untilShared()
	for _, w := range f.workers {
		w.beginLeave().ok()
	}
}

// afflict creates the file that makes a worker's work hang or fail.
func (f *fleet) afflict(text, how string) {
	f.run.must(harness, os.WriteFile(f.file+"."+text+"."+how, nil, 0o644))
}

func (f *fleet) revokeNow(lock string, token uint64) {
	r := f.run
	ctx, cancel := r.bounded(harness)
	defer cancel()
	_, err := r.cluster.admin.Revoke(ctx, r.prefix+f.name+lock, client.RevokeToken(token), client.RevokeNow())
	r.must(leaseKept, err)
}

type member struct {
	fleetvalue.Member
	token uint64
}

// members returns the fleet's members by their labels.
func (f *fleet) members() map[string]member {
	r := f.run
	ctx, cancel := r.bounded(harness)
	defer cancel()
	info, err := r.cluster.admin.GetLock(ctx, r.prefix+f.name+"/members")
	r.must(harness, err)
	members := map[string]member{}
	for _, h := range info.GetHolders() {
		value, _ := fleetvalue.ParseMember(h.GetValue())
		members[h.GetLabel()] = member{value, h.GetToken()}
	}
	return members
}

func (w *worker) untilState(want string) {
	w.run.until(progress, func() string {
		got := w.process.send(protocol.Command{Op: "status", Hold: w.hold}).ok().Value
		return unless(got == want, "%s is %s, want %s", w.text, got, want)
	})
}

// poolFleet adds, pauses and resumes a tenant while two workers run.
func poolFleet(r *run) {
	const pool = "tenants/partitions"
	p, f := r.join(r.library), r.fleet("tenants", 4)
	f.inPool = true
	missing := f.start(p, 0, forever, 0)
	p.send(protocol.Command{Op: "divided", Hold: missing.hold}).expect(protocol.NotFound)

	var slots []protocol.Slot
	setTenants := func(count int) {
		for len(slots) < count {
			slots = append(slots, protocol.Slot{Name: fmt.Sprint("tenant-", len(slots))})
		}
		r.applySlots(pool, slots)
		f.n, f.slots = count, count
	}
	setTenants(1)
	f.join(p, forever, 0)
	spare := f.join(p, forever, 0)
	spare.untilState("standing_by")
	setTenants(4)
	f.untilBalanced(3)
	spare.untilState("joined")

	r.changePoolOf(pool, "disable", 1)
	f.n--
	r.until(progress, func() string { return unless(f.read().owners[1] == "", "the disabled tenant still has work") })
	f.untilShared()
	r.changePoolOf(pool, "enable", 1)
	f.n++
	f.untilBalanced(1)
	f.disband()
}
