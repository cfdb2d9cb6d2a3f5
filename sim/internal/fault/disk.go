package fault

import (
	"time"

	"dlm/replica"
	"dlm/sim/internal/observe"
	"dlm/sim/spec"
)

// disk is the state of the faults of one disk. A server that gets another disk starts afresh.
type disk struct {
	server      *server
	fullUntil   time.Duration // the end of the newest Full
	fillAtWrite *spec.Fault   // a Full that waits for a file task that writes

	corruptions   []*corruption
	fetched       []string // the data files for which the server has asked other members for blocks
	recoveries    int      // that succeeded
	fileTaskBegan time.Duration
}

func slowDisk(s *server, f *spec.Fault)    { s.SlowDisk(f.For) }
func degradeDisk(s *server, f *spec.Fault) { s.DegradeDisk(f.Latency, f.For) }

// hangDisk ends with the plan's faults at the latest, because a task's end cannot be moved later on.
func hangDisk(s *server, f *spec.Fault) {
	end := min(s.in.Now()+f.For, s.in.Config.Faulty)
	s.HangDisk(max(s.DiskState().HungUntil, end))
}

func fillDisk(s *server, f *spec.Fault) {
	if f.Fills == spec.FillsNow {
		s.disk.fill(f)
		return
	}
	s.disk.fillAtWrite = f
}

func (s *server) BeforeFileTask(t *replica.FileTask) {
	d := s.disk
	d.fileTaskBegan = s.in.Now()
	if d.fillAtWrite != nil && t.Writes() {
		d.fill(d.fillAtWrite)
		d.fillAtWrite = nil
	}
}

func (d *disk) fill(f *spec.Fault) {
	s := d.server
	s.Disk.CopyOnWrite(f.Which%4 == 0) // as on btrfs, where even overwriting the log needs space
	if f.Fills == spec.FillsBetween {
		s.Disk.FillAfter(f.Writes, observe.FilesDir)
	} else {
		s.Disk.SetFree(int64(f.Free))
	}
	end := s.in.Now() + f.For
	d.fullUntil = end
	s.in.Sim.At(end, func() {
		if d.fullUntil == end {
			s.RestoreDiskSpace()
		}
	})
}

func (d *disk) heal() {
	s := d.server
	s.Disk.FailSync(-1)
	s.Disk.FailWrite(-1)
	s.Disk.FailRead(-1)
	d.fullUntil, d.fillAtWrite = 0, nil
	s.RestoreDiskSpeed()
	s.RestoreDiskSpace()
}
