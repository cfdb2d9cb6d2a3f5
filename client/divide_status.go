package client

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"dlm/client/internal/fleet"
	"dlm/internal/fleetvalue"
)

// WorkerState is the state of a call of [Client.Divide] or [Client.DividePool].
type WorkerState string

// These are the states of a worker. An earlier one has precedence.
const (
	// WorkerStopped means that no such call runs, or that it is leaving.
	WorkerStopped WorkerState = "stopped"
	// WorkerCutOff means that it has not yet reached the cluster, or cannot reach it now. Its work continues
	// while the leases last.
	WorkerCutOff WorkerState = "cut_off"
	// WorkerUnwell means that its lost work does not return, or that all its work has kept failing.
	WorkerUnwell WorkerState = "unwell"
	// WorkerStandingBy means that it is due no partition.
	WorkerStandingBy WorkerState = "standing_by"
	// WorkerJoined means that it has a share of the partitions.
	WorkerJoined WorkerState = "joined"
)

// PartitionState is the state of the work on a partition.
type PartitionState string

// These are the states of a partition.
const (
	// PartitionRunning includes the pause after the work has returned without an error.
	PartitionRunning = PartitionState(fleet.Running)
	// PartitionFailing lasts from an error until the work returns without one, or has run for a TTL,
	// and for twice as long as it took to fail, up to 150 s.
	PartitionFailing = PartitionState(fleet.Failing)
	// PartitionStopping means that the work was told to stop.
	PartitionStopping = PartitionState(fleet.Stopping)
	// PartitionHung means that the work has not returned one more grace after [Lock.Context] ended.
	PartitionHung = PartitionState(fleet.Hung)
	// PartitionWaiting means that the work under an earlier hold of the partition has not returned.
	PartitionWaiting = PartitionState(fleet.Waiting)
)

// WorkerStatus describes a worker of a fleet.
type WorkerStatus struct {
	State      WorkerState
	Err        error             // why it is cut off or unwell
	Partitions []PartitionStatus // by number
}

// Ready reports whether the worker has joined or stands by, for a readiness probe.
func (s WorkerStatus) Ready() bool { return s.State == WorkerJoined || s.State == WorkerStandingBy }

// PartitionStatus describes the work under one hold of a partition.
type PartitionStatus struct {
	Number    int
	Name      string // of a named slot
	Token     uint64
	State     PartitionState
	LastError error // under this hold
}

var (
	errWorkHangs = errors.New("client: work on a lost partition has not returned")
	errWorkFails = errors.New("client: the work on all partitions has kept failing")
)

// WorkerStatus describes this client's oldest running call of [Client.Divide] or [Client.DividePool] for a
// fleet. It does not use the network.
func (c *Client) WorkerStatus(name string) WorkerStatus {
	c.fleets.mu.Lock()
	workers := slices.Clone(c.fleets.workers[name])
	c.fleets.mu.Unlock()
	if len(workers) == 0 {
		return WorkerStatus{State: WorkerStopped}
	}
	var status WorkerStatus
	w := workers[0]
	w.locked(func(now time.Duration) {
		status.State, status.Err = w.state(now)
		status.Partitions = w.partitions(now)
	})
	slices.SortStableFunc(status.Partitions, func(a, b PartitionStatus) int { return cmp.Compare(a.Number, b.Number) })
	return status
}

// state needs w.mu, as do the other methods in this file.
func (w *worker) state(now time.Duration) (WorkerState, error) {
	outage, illness := w.outage(now), w.illness(now)
	switch {
	case w.call.Err() != nil:
		return WorkerStopped, nil
	case outage != nil:
		return WorkerCutOff, outage
	case illness != nil:
		return WorkerUnwell, illness
	case w.share == 0:
		return WorkerStandingBy, nil
	}
	return WorkerJoined, nil
}

// illness returns why the worker is unwell, or nil.
func (w *worker) illness(now time.Duration) error {
	switch {
	case w.health == fleetvalue.UnwellHung:
		return errWorkHangs
	case w.health == fleetvalue.UnwellFailing || w.work.KeepsFailing(now):
		return fmt.Errorf("%w: %w", errWorkFails, w.lastError)
	}
	return nil
}

func (w *worker) partitions(now time.Duration) (all []PartitionStatus) {
	for e := range w.work.All() {
		all = append(all, PartitionStatus{
			Number: int(e.Hold.slot.Number), Name: e.Hold.slot.Name, Token: e.Hold.lock.Token(),
			State: PartitionState(e.State(now)), LastError: e.LastError,
		})
	}
	return all
}
