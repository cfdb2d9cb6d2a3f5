package sim

import (
	"strconv"
	"time"

	"dlm/core"
	"dlm/replica"
)

// freedWithin is how long a deleted file may stay on a disk that is short of space.
const freedWithin = 4 * time.Second

// watchSpace checks in quiet plans that deleting a file frees its space when that is needed (G10).
// since says for each server how long it has been keeping a deleted file; 0 = it keeps none.
func (w *World) watchSpace(since []time.Duration) {
	if w.healed || !w.plan.Config.Quiet {
		return
	}
	for _, s := range w.servers {
		if !s.up || s.node.Disk().Level == replica.DiskOK || s.node.Core().DeletedFiles() == 0 {
			continue
		}
		w.checked("G10 space freed")
		since[s.id] += lookEvery
		if !s.keepsDeletedFile() {
			since[s.id] = 0
		}
		if since[s.id] > freedWithin {
			w.fail("G10", "server %d is short of space, and has kept a deleted file for %v", s.id, since[s.id])
		}
	}
	w.sim.After(lookEvery, func() { w.watchSpace(since) })
}

func (s *server) keepsDeletedFile() bool {
	live := map[uint64]bool{}
	s.node.Core().EachFile(func(r core.FileRecord) { live[r.ID] = true })
	for _, name := range s.disk.Names(filesDir) {
		if id, err := strconv.ParseUint(name, 16, 64); err == nil && !live[id] {
			return true
		}
	}
	return false
}
