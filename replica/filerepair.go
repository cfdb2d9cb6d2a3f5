package replica

import (
	"slices"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica/internal/repair"
	"dlm/wal"
)

// Repair describes an attempt to replace corrupt blocks of a data file with another member's copy.
type Repair = repair.Outcome

// repairFiles advances the repairs in each Flush. In a cluster the ticks provide its timer.
func (n *Node) repairFiles() {
	if !n.files.repairs.Active() {
		return
	}
	others := slices.Concat(n.members.conf.GetVoters(), n.members.conf.GetLearners())
	others = slices.DeleteFunc(others, func(id uint64) bool { return id == n.cfg.MemberID })
	for _, p := range n.files.repairs.Poll(n.now, others) {
		n.sendTo(p.To, &dlmv1.PeerMessage{Pull: p.Pull})
	}
}

// repairJob writes another member's copy of corrupt blocks.
type repairJob struct{ *repair.Write }

func (j repairJob) run(s *wal.Store) error { return j.Run(s) }

func (j repairJob) done(n *Node) { n.files.repairs.Written(j.Write) }

func (j repairJob) requeue(f *fileState) { f.jobs = append(f.jobs, j) }
