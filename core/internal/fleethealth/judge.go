// Package fleethealth judges a fleet of workers: which worker has each partition, and which of them need
// attention. The metrics, the web page and `dlm locks` only present its result. No decision about a lock
// depends on it.
package fleethealth

import (
	"cmp"
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/internal/fleetvalue"
)

// Facts are what the lock table knows about a fleet. All times are in cluster time.
type Facts struct {
	Name    string
	Now     uint64
	Members []Party // the valid holds of NAME/members, by token
	Queue   []Party // its waiters
	Holds   []Hold  // the holds of one slot of NAME/partitions

	Pool  bool
	N     uint64 // without a pool
	Slots []Slot // of the pool, in ascending order
}

// Party is a hold or a wait, with its session.
type Party struct {
	Session      uint64
	Label, Who   string
	TTL, Expires uint64 // of the session's lease
	Token        uint64 // 0 for a waiter
	Since        uint64
	Value        []byte
}

// Hold is the hold of a partition.
type Hold struct {
	Party
	Slot    Slot
	Revoked bool
}

// Slot is a partition, unless it is out of service.
type Slot struct {
	Number       uint64
	Name         string
	OutOfService bool
}

// SlotOf describes the single slot of a hold. It needs Pool and Slots.
func (f *Facts) SlotOf(r *dlmv1.SlotRange) Slot {
	at, found := slices.BinarySearchFunc(f.Slots, r.First, func(s Slot, n uint64) int { return cmp.Compare(s.Number, n) })
	if found {
		return f.Slots[at]
	}
	return Slot{Number: r.First, Name: r.GetNamed().GetName(), OutOfService: f.Pool}
}

// A member looks up the others at least once in an interval; see "Fleets" in docs/protocol.md. It is
// silent if it has not answered a join after that and answerMargin.
const (
	leastInterval     = uint64(5 * time.Second)
	intervalPerMember = uint64(20 * time.Millisecond)
	answerMargin      = uint64(5 * time.Second)
)

type worker struct {
	*Party
	state  dlmv1.Fleet_WorkerState
	holds  []*Hold
	copies uint64 // see Fleet.Worker
}

// Judgement is a fleet whose workers have their states and partitions.
type Judgement struct {
	facts   *Facts
	workers []*worker
}

// Judge takes time in proportion to the facts, and keeps them.
func Judge(f *Facts) *Judgement {
	j := &Judgement{facts: f}
	owners := j.addMembers()
	for i := range f.Holds {
		h := &f.Holds[i]
		if owners[h.Session] == nil {
			owners[h.Session] = j.add(&h.Party, dlmv1.Fleet_WORKER_STATE_LEAVING)
		}
		owners[h.Session].holds = append(owners[h.Session].holds, h)
	}
	for _, w := range j.workers {
		if w.state == dlmv1.Fleet_WORKER_STATE_WORKING && len(owners[w.Session].holds) == 0 {
			w.state = dlmv1.Fleet_WORKER_STATE_STANDING_BY
		}
	}
	for i := range f.Queue {
		j.add(&f.Queue[i], dlmv1.Fleet_WORKER_STATE_STANDING_BY)
	}
	return j
}

// addMembers returns the owner of each session's partitions. Of several members with one session that
// is the healthiest, because the others give their shares away.
func (j *Judgement) addMembers() (owners map[uint64]*worker) {
	owners = map[uint64]*worker{}
	due := j.facts.dueToken()
	for i := range j.facts.Members {
		m := &j.facts.Members[i]
		w := j.add(m, memberState(m, due))
		if other := owners[m.Session]; other == nil || w.state < other.state {
			owners[m.Session] = w
		}
	}
	return owners
}

// add gives a worker its state, unless its lease shows that it is silent. Clients renew after a third
// of the TTL. This also finds a dead worker of 0.12, and one after which nobody has joined.
func (j *Judgement) add(p *Party, state dlmv1.Fleet_WorkerState) *worker {
	if p.Expires < j.facts.Now+p.TTL/2 {
		state = dlmv1.Fleet_WORKER_STATE_SILENT
	}
	w := &worker{Party: p, state: state}
	j.workers = append(j.workers, w)
	return w
}

// dueToken returns the newest token that the members up to it have had the time to see, or 0.
func (f *Facts) dueToken() uint64 {
	patience := max(leastInterval, intervalPerMember*uint64(len(f.Members))) + answerMargin
	for _, m := range slices.Backward(f.Members) {
		if m.Since+patience < f.Now {
			return m.Token
		}
	}
	return 0
}

func memberState(m *Party, due uint64) dlmv1.Fleet_WorkerState {
	value, answers := fleetvalue.ParseMember(m.Value)
	if answers && m.Token <= due && value.Seen < due {
		return dlmv1.Fleet_WORKER_STATE_SILENT
	}
	switch value.Health {
	case fleetvalue.UnwellHung:
		return dlmv1.Fleet_WORKER_STATE_UNWELL_HUNG
	case fleetvalue.UnwellFailing:
		return dlmv1.Fleet_WORKER_STATE_UNWELL_FAILING
	case fleetvalue.WorkFailing:
		return dlmv1.Fleet_WORKER_STATE_FAILING
	}
	return dlmv1.Fleet_WORKER_STATE_WORKING
}

// stateOf judges one of the worker's partitions.
func (w *worker) stateOf(h *Hold) dlmv1.Fleet_PartitionState {
	switch {
	case h.Revoked:
		return dlmv1.Fleet_PARTITION_STATE_REVOKED
	case w.state == dlmv1.Fleet_WORKER_STATE_SILENT: // its values may be out of date
		return dlmv1.Fleet_PARTITION_STATE_WORKER_SILENT
	case string(h.Value) == fleetvalue.PartitionHung:
		return dlmv1.Fleet_PARTITION_STATE_HUNG
	case string(h.Value) == fleetvalue.PartitionFailing:
		return dlmv1.Fleet_PARTITION_STATE_FAILING
	case w.state == dlmv1.Fleet_WORKER_STATE_UNWELL_FAILING, w.state == dlmv1.Fleet_WORKER_STATE_UNWELL_HUNG:
		return dlmv1.Fleet_PARTITION_STATE_WORKER_UNWELL
	case w.state == dlmv1.Fleet_WORKER_STATE_FAILING: // it may give the partition away before that is marked
		return dlmv1.Fleet_PARTITION_STATE_WORKER_FAILING
	}
	return dlmv1.Fleet_PARTITION_STATE_HEALTHY
}

// Counts describes the fleet without its workers, partitions and crash loops.
func (j *Judgement) Counts() *dlmv1.Fleet {
	out := &dlmv1.Fleet{Name: j.facts.Name, Pool: j.facts.Pool, Partitions: j.facts.N}
	for _, slot := range j.facts.Slots {
		if slot.OutOfService {
			out.Paused++
		} else {
			out.Partitions++
		}
	}
	const firstState, lastState = dlmv1.Fleet_WORKER_STATE_WORKING, dlmv1.Fleet_WORKER_STATE_SILENT
	for state := firstState; state <= lastState; state++ {
		out.WorkerCounts = append(out.WorkerCounts, &dlmv1.Fleet_Count{State: state})
	}
	out.Unowned, out.Unhealthy = out.Partitions, out.Partitions
	for _, w := range j.workers {
		out.WorkerCounts[w.state-firstState].Workers++
		out.Sick = out.Sick || w.state.Sick()
		for _, h := range w.holds {
			if h.Slot.OutOfService {
				if w.stateOf(h) == dlmv1.Fleet_PARTITION_STATE_HUNG {
					out.HungDraining++
				}
				continue
			}
			out.Unowned--
			if w.stateOf(h) == dlmv1.Fleet_PARTITION_STATE_HEALTHY {
				out.Unhealthy--
			}
		}
	}
	out.Sick = out.Sick || out.Unhealthy > 0 || out.HungDraining > 0
	return out
}
