package sim

import (
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/sim/plan"
	"dlm/wal"
)

// A member that was away pulls the state of another one. What breaks that off is a crash of either, a lost message, or a snapshot that has made way
// for the next one: then it begins anew.

// oftenBegun is how many times a member has to begin for the probe: five tries were broken off.
const oftenBegun = 6

// pulls looks at a message to another member: does it ask for the beginning of a snapshot?
func (s *server) pulls(data []byte) {
	const tag = 3<<3 | 2 // PeerMessage.pull
	if len(data) == 0 || data[0] != tag {
		return
	}
	m := &dlmv1.PeerMessage{}
	if m.UnmarshalVT(data) != nil || m.GetPull() == nil {
		return
	}
	switch p := m.GetPull(); {
	case p.GetFile() == 0 && p.GetOffset() == 0:
		if s.begun++; s.begun == 1 {
			s.begunAt = s.w.sim.Now()
		}
	case p.GetSnapshot() == 0:
		s.disks.fetched = append(s.disks.fetched, dataFileName(p.GetFile()))
	}
	if s.begun > 0 && s.begun <= s.w.plan.Config.BrokenPulls && s.rng.Chance(700_000) {
		s.breakPull()
	}
}

// breakPull lets the process die just after it has asked for a piece.
func (s *server) breakPull() {
	s.after(s.rng.Between(0, time.Millisecond), func() {
		if !s.w.healed {
			s.w.count("a server dies while it catches up")
			s.crash(&plan.Fault{Kind: plan.FaultServerCrash, Operations: s.rng.IntN(8), Power: s.rng.Chance(500_000), Down: 10 * time.Millisecond})
		}
	})
}

// caughtUp is called when the member has the state of another one, or got along without.
func (s *server) caughtUp(pulled bool) {
	if pulled && s.begun >= oftenBegun {
		s.w.count("a catching up that was broken off again and again has ended")
	}
	if pulled && s.w.plan.Config.Quiet {
		s.checkCatchUpTime()
	}
	s.begun = 0
}

// checkCatchUpTime requires that a download takes a few round trips, however many files it has. The
// two seconds allow for a source that first needs a new snapshot.
func (s *server) checkCatchUpTime() {
	s.w.checked("L5 catch-up")
	roundTrip := 2 * s.w.plan.Config.Peers.DelayMax
	if took, most := s.w.sim.Now()-s.begunAt, 20*roundTrip+2*time.Second; took > most {
		s.w.fail("L5", "server %d took %v to catch up, with round trips of %v; at most %v are allowed", s.id, took, roundTrip, most)
	}
}

// restoreLostBlocks is an operator who repairs, from a backup, the blocks of files that are damaged on every server which has them. Until then nobody
// can catch up. It says whether there were any: one whole copy has to be enough without help.
func (w *World) restoreLostBlocks() (restored bool) {
	sources := slices.DeleteFunc(slices.Clone(w.servers), func(s *server) bool { return s.begun > 0 })
	if w.failure != nil || len(sources) == 0 || len(sources) == len(w.servers) {
		return false
	}
	for _, h := range sources[0].disks.harm {
		same := func(o *harm) bool {
			return o.Live() && o.place == "data file" && o.File == h.File && o.Offset/wal.BlockSize == h.Offset/wal.BlockSize
		}
		if same(h) && !slices.ContainsFunc(sources, func(s *server) bool { return !slices.ContainsFunc(s.disks.harm, same) }) {
			w.count("a block is damaged on all servers that have it")
			sources[0].disks.repair(h)
			restored = true
		}
	}
	return restored
}
