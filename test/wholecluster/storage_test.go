package wholecluster

import (
	"context"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/test/kit/testsize"
)

func TestDrawnStorage(t *testing.T) {
	testsize.Slow(t)
	runPlans(t, storagePlanOf, "make wholecluster FAMILY=Storage", 8, 30)
}

// In this plan, a follower lags behind compacted appends while the other one runs out of space.
func TestLaggingFollowerBesideAFullOne(t *testing.T) {
	p := plan{
		seed: 107232098, rtt: 2 * ms, uptime: 600 * sec,
		segmentBytes: 256 * kib, reserveBytes: 256 * kib, snapshotBytes: 128 * kib,
		disks: []diskLimit{{bytes: 3360 * kib}, {bytes: 3360 * kib, inodes: 120}, {bytes: 4384 * kib}},
		steps: []step{
			{action: actGrow, count: 3, flags: flags{join: joinAll}},
			{action: actStartReaders},
			{action: actStore, variant: largeFiles, faults: []fault{
				{kind: slowDisk, machine: leader, after: 50 * ms, lasts: 3 * sec},
				{kind: staleDNS, machine: 2, lasts: 3 * sec},
			}},
			{action: actDelete, variant: allFiles},
			{action: actCheckFiles},
			{action: actDelete, variant: allFiles},
			{action: actCrowdDisks},
			{action: actCycleLog},
			{action: actEnlarge},
		},
	}
	runPlans(t, func(int) plan { return p }, "go test ./test/wholecluster -run "+t.Name(), 1, 1)
}

// TestSmallFollowers lets two followers run out of bytes, and out of inodes, behind a large leader.
func TestSmallFollowers(t *testing.T) {
	runPlans(t, func(i int) plan {
		p := plan{seed: 1, rtt: 2 * ms, uptime: 600 * sec, segmentBytes: storageSegment, reserveBytes: storageSegment}
		small, files := diskLimit{bytes: p.overhead() + 300*kib}, largeFiles
		if i == 2 {
			small, files = diskLimit{bytes: 16 * mib, inodes: reservedInodes + 10}, smallFiles
		}
		p.disks = []diskLimit{{bytes: 16 * mib}, small, small}
		p.steps = []step{{action: actGrow, count: 3, flags: flags{join: joinAll}}}
		for range 4 { // without inodes, the log still grows for a while
			p.steps = append(p.steps, step{action: actStore, variant: files})
		}
		p.steps = append(p.steps, step{action: actDelete, variant: allFiles})
		return p
	}, "go test ./test/wholecluster -run TestSmallFollowers", 2, 2)
}

// TestSmallVolumes runs clusters on volumes that hold little more than two log segments.
func TestSmallVolumes(t *testing.T) {
	runPlans(t, func(i int) plan {
		p := plan{seed: uint64(i), rtt: 2 * ms, uptime: 600 * sec, segmentBytes: storageSegment, snapshotBytes: storageSegment}
		for range 1 + i%2*2 {
			p.disks = append(p.disks, diskLimit{bytes: 2*storageSegment + int64(i%8+3)*8*kib})
		}
		p.steps = []step{
			{action: actGrow, count: len(p.disks), flags: flags{join: joinAll}},
			{action: actCycleLog},
			{action: actRestart, machine: leader, flags: flags{join: joinAll}, stop: powerOff},
			{action: actCycleLog},
			{action: actEnlarge},
		}
		return p
	}, "go test ./test/wholecluster -run TestSmallVolumes", 2, 8)
}

func TestWorldRejectsWrongStorage(t *testing.T) {
	refused := &client.Error{Reason: dlmv1.Reason_REASON_DISK_FULL, Detail: "no space"}
	withDisk := func(bytes int64, do func(*writer)) func(*world) {
		return func(w *world) {
			w.fleet[0].dir.disk.limit.bytes = bytes
			w.withWriter(true, do)
		}
	}
	requireFailures(t, []step{{action: actGrow, count: 1}}, []misdeed{
		{"no lock", func(w *world) { w.whileLocksWork(func() { w.kill(w.fleet[0]); w.fleet[0].enabled = false }) }, "appends stop locks"},
		{"no response", withDisk(0, func(k *writer) { k.mayRetry(context.DeadlineExceeded, time.Now()) }), "neither stored nor refused"},
		{"a vague refusal", withDisk(0, func(k *writer) { k.mayRetry(refused, time.Now()) }), "does not name the member"},
		{"a refusal with room", withDisk(mib, func(k *writer) { k.mayRetry(refused, time.Time{}) }), "needless refusal"},
		{"a failed delete", withDisk(0, func(k *writer) { k.delete(k.catalog.file("unknown").name) }), "appends stop a delete"},
		{"a lost append", withDisk(0, func(k *writer) {
			k.catalog.file("lost")
			k.catalog.update(storedFile{name: "lost", acked: 8, sent: 8})
			k.relock()
		}), "wrong length"},
		{"other bytes", withDisk(mib, func(k *writer) {
			_ = k.extend("other", 8)
			k.catalog.update(storedFile{name: "other", generation: 9, acked: 8, sent: 8})
			_ = k.checkFilesOn(k.fleet[0])
		}), "wrong contents"},
	})
}

// TestSegmentLeavesPromisedRoom repeats a plan in which a follower prepared a segment, and then had no space
// for the appends that the leader had admitted by its last report.
func TestSegmentLeavesPromisedRoom(t *testing.T) {
	runPlans(t, func(int) plan { return storagePlanOf(743873) }, "go test ./test/wholecluster -run TestSegmentLeaves", 3, 3)
}
