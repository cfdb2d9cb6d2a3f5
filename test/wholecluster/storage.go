package wholecluster

import (
	"time"

	"pgregory.net/rapid"
)

const (
	actStartReaders action = "start clients that read files in pages"
	actStore        action = "store files"
	actDelete       action = "delete files"
	actCheckFiles   action = "read every file from every member"

	largeFiles variant = "that are large, until appends are refused" // actStore
	smallFiles variant = "that are small, until appends are refused"
	rotation   variant = "and rotate them"

	allFiles  variant = "without exception" // actDelete
	halfFiles variant = "except the newer half"
)

const (
	kib = 1 << 10
	mib = 1 << 20
	// storageSegment is the size of a log segment in these plans. Appends, the reserve and the
	// distance between snapshots have about the same ratios to it as on a real server.
	storageSegment = 256 * kib
)

// storagePlanOf returns the storage plan of a seed.
func storagePlanOf(seed int) plan { return example(drawStoragePlan, seed) }

// drawStoragePlan draws the life of files on disks whose limits differ, and are not lifted while
// the files exist.
func drawStoragePlan(t *rapid.T) plan {
	p := plan{
		rtt: oneOf(t, ms/5, 2*ms, 2*ms, 20*ms, 150*ms), uptime: 10 * time.Minute,
		segmentBytes: storageSegment, reserveBytes: oneOf[uint64](t, storageSegment, 2*storageSegment),
		snapshotBytes: oneOf[uint64](t, storageSegment/2, storageSegment, storageSegment, 8*storageSegment),
	}
	members := oneOf(t, 1, 3, 3, 3, 3, 3, 5)
	for range members {
		p.disks = append(p.disks, diskLimit{
			bytes:  p.overhead() + oneOf[int64](t, 300*kib, 300*kib, mib, 2*mib, 3*mib),
			inodes: oneOf(t, 0, 0, reservedInodes+10, reservedInodes+60),
		})
	}
	p.steps = []step{{action: actGrow, count: members, flags: flags{join: joinAll}}, {action: actStartReaders}}
	for range oneOf(t, 1, 2, 2, 3) {
		p.steps = append(p.steps, drawStore(t, members))
		if oneOf(t, false, true) {
			p.steps = append(p.steps, drawStorageRestart(t))
		}
		p.steps = append(p.steps, step{
			action: actDelete, variant: oneOf(t, allFiles, allFiles, halfFiles), faults: drawFaults(t, oneOf(t, 0, 0, 1, 2)),
		})
	}
	p.steps = append(p.steps, step{action: actCheckFiles}, step{action: actDelete, variant: allFiles})
	if oneOf(t, false, true) {
		p.steps = append(p.steps, drawScarcity(t)...)
	}
	return p
}

// drawStore draws appends that meet faults, or a member that is down throughout, or neither.
func drawStore(t *rapid.T, members int) step {
	s := step{action: actStore, variant: oneOf(t, largeFiles, largeFiles, smallFiles, rotation, rotation)}
	switch oneOf(t, "alone", "alone", "member down", "faults") {
	case "member down":
		if members > 1 {
			s.machine, s.stop = drawMachine(t), oneOf(t, sigterm, sigkill, powerOff)
		}
	case "faults":
		s.faults = drawFaults(t, oneOf(t, 1, 2, 3))
	}
	return s
}

func drawStorageRestart(t *rapid.T) step {
	return step{
		action: actRestart, machine: drawMachine(t), flags: flags{join: joinAll},
		stop: oneOf(t, sigterm, sigkill, powerOff), down: oneOf(t, 0, sec), faults: drawFaults(t, oneOf(t, 0, 1)),
	}
}

// What the manual says that a disk needs besides the files' bytes.
const (
	bytesPerFile   = 36 * kib
	inodesPerFile  = 2
	reservedInodes = 60
	// tableBytes allows for three snapshots of the lock table, and for the applications' journal.
	tableBytes = 256 * kib
)

// overhead returns the bytes that a member needs without any file.
func (p plan) overhead() int64 { return int64(p.reserveBytes)*9/8 + 3*p.segmentBytes + tableBytes }

// fits reports whether a machine's disk has room for all files that may exist.
func (w *world) fits(m *machine) bool {
	limit := m.dir.disk.limit
	files, bytes := w.catalog.size()
	enoughBytes := w.plan.overhead()+bytes+int64(files)*bytesPerFile <= limit.bytes
	return enoughBytes && (limit.inodes == 0 || reservedInodes+files*inodesPerFile <= limit.inodes)
}

// store appends. Unless the step has faults, locks must work throughout.
func (w *world) store(s step) {
	w.awaitRecovery()
	switch {
	case len(s.faults) > 0:
		w.inject(s)
		w.appendFiles(s.variant, false)
	case s.stop != "" && w.allFit():
		m := w.pick(s.machine)
		boot := w.stop(s.stop, m)
		w.pause(5 * sec) // for an election
		w.whileLocksWork(func() { w.appendFiles(s.variant, true) })
		boot()
		w.start(m, m.flags)
		w.disturb(0)
	default:
		w.whileLocksWork(func() { w.appendFiles(s.variant, true) })
	}
}

func (w *world) allFit() bool {
	for _, m := range w.fleet {
		if !w.fits(m) {
			return false
		}
	}
	return true
}

// awaitRecovery waits for the end of all faults. Then each member on which the files fit must become
// ready, and each other member must be ready or name its disk.
func (w *world) awaitRecovery() {
	w.pause(time.Until(w.healed))
	w.disturb(0)
	for since := time.Now(); time.Since(since) < 6*sec; w.pause(500 * ms) {
		m, why := w.firstUnexplained()
		if m == nil {
			continue
		}
		since = time.Now()
		switch {
		case time.Since(w.healed) <= progressLimit:
		case w.fits(m):
			w.ledger.fail("a member does not recover: the files fit on %s, but it is not ready: %s", m.name, why)
		default:
			w.ledger.fail("a member does not recover: %s is not ready, and does not name its disk: %s", m.name, why)
		}
	}
}

// firstUnexplained returns a member that is not ready without good reason, and what its health says.
func (w *world) firstUnexplained() (m *machine, why string) {
	for _, m := range w.fleet {
		if m.ready() {
			continue
		}
		why := w.whyNotReady(m)
		if w.fits(m) || !namesDisk.MatchString(why) {
			return m, why
		}
		w.count("storage: health checks that name the disk")
	}
	return nil, ""
}
