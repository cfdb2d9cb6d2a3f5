// Package commitprobe carries the probes by which a leader that cannot commit learns whether another
// member could. placement.Monitor chooses their routes, and judges those that return.
//
// The candidate is a possible successor, and the witness is a third voter that would complete the
// candidate's quorum. A probe imitates the candidate's first append to the witness:
//
//	leader --> candidate ==> witness --> candidate --> leader        ==> is padded like an entry
//
// If the leader has already transferred leadership without success, the probe also carries the end of
// the candidate's log. A witness with a newer log would win the election instead. Such a witness pads
// the probe on its way back to the candidate, and sends a second copy by way of the leader. A member
// forwards a probe only if it could write an entry.
package commitprobe

import (
	"slices"
	"time"

	"go.etcd.io/raft/v3"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica/internal/placement"
)

// paddingBytes exceeds a jumbo frame, so a path that drops large packets drops probes too. It also
// exceeds replica.MaxControlBytes, so probes share a connection with entries.
const paddingBytes = 16 << 10

// Relay is one member's part in the protocol.
type Relay struct {
	Self        uint64
	Log         *raft.MemoryStorage // the durable entries
	AppendBytes uint64              // the most that one append carries
	Monitor     *placement.Monitor
	// Send must encode the probe before it returns. A bulk probe goes the way of entries, whatever its size.
	Send func(to uint64, bulk bool, p *dlmv1.PeerProbe)
}

// Launch sends a probe from the leader, which has applied the given index. repeated says that an
// earlier transfer of leadership has not helped.
func (r *Relay) Launch(route placement.Route, applied uint64, repeated bool) {
	hops := []uint64{route.Candidate, route.Witness, route.Candidate, r.Self}
	r.Send(route.Candidate, false, &dlmv1.PeerProbe{Applied: applied, Route: hops, Repeated: repeated})
}

// Receive takes a probe one hop further, or to the monitor at the end of its route. canWrite says
// whether this member could write an entry.
func (r *Relay) Receive(now time.Duration, p *dlmv1.PeerProbe, canWrite bool) {
	p.Hops++
	route := p.GetRoute()
	switch {
	case len(route) < 2:
	case p.Hops >= uint64(len(route)):
		if p.GetRepeated() && r.Monitor.HasMoved() {
			return // both copies of a probe may return
		}
		r.Monitor.Returned(p.GetApplied(), placement.Route{Candidate: route[0], Witness: route[1]})
	case !canWrite:
	case p.Hops == 1: // the hop that the candidate's entries would take
		if p.GetRepeated() {
			p.CandidateLast, p.CandidateTerm = r.lastEntry()
		}
		p.Padding = make([]byte, paddingBytes)
		r.Send(route[p.Hops], false, p)
	case p.Hops == 2 && r.beatsCandidate(p):
		r.forwardAsWinner(now, p)
	default:
		p.Padding = nil
		r.Send(route[p.Hops], false, p)
	}
}

// forwardAsWinner forwards a probe from a witness that would win the election instead of the candidate.
// Its messages imitate its first appends as leader. They are no larger than those, or a lost probe
// could prevent a transfer of leadership that would help.
func (r *Relay) forwardAsWinner(now time.Duration, p *dlmv1.PeerProbe) {
	candidate, leader := p.Route[p.Hops], p.Route[len(p.Route)-1]
	undelivered := min(r.Monitor.Undelivered(now), paddingBytes)
	p.Padding = make([]byte, max(undelivered, r.bytesMissingFrom(p.GetCandidateLast())))
	r.Send(candidate, true, p)

	// The present leader could also complete the winner's quorum, so test that path too. This copy goes
	// to the leader, returns here, and then follows the original's route.
	p.Padding = make([]byte, undelivered)
	p.Route = slices.Insert(p.Route, int(p.Hops), leader, r.Self)
	r.Send(leader, true, p)
}

// bytesMissingFrom returns how much an older log with the given last index certainly lacks, up to paddingBytes.
func (r *Relay) bytesMissingFrom(index uint64) int {
	last, _ := r.lastEntry()
	entries, err := r.Log.Entries(min(index+1, last), last+1, r.AppendBytes)
	if err != nil {
		return paddingBytes // it needs a snapshot
	}
	bytes := 0
	for _, e := range entries {
		bytes += len(e.GetData())
	}
	return min(bytes, paddingBytes)
}

// beatsCandidate reports whether this member would refuse to vote for the log that the probe describes.
func (r *Relay) beatsCandidate(p *dlmv1.PeerProbe) bool {
	if p.GetCandidateLast() == 0 {
		return false
	}
	index, term := r.lastEntry()
	if term != p.GetCandidateTerm() {
		return term > p.GetCandidateTerm()
	}
	return index > p.GetCandidateLast()
}

func (r *Relay) lastEntry() (index, term uint64) {
	// Neither call can fail: the storage is in memory, and compaction keeps the last entry's term.
	index, _ = r.Log.LastIndex()
	term, _ = r.Log.Term(index)
	return index, term
}
