package dlmv1

import "strings"

// Sick reports whether a worker in this state needs attention.
func (s Fleet_WorkerState) Sick() bool { return s >= Fleet_WORKER_STATE_FAILING }

// Word returns the state's name in metrics and JSON, such as "standing_by".
func (s Fleet_WorkerState) Word() string {
	return strings.ToLower(strings.TrimPrefix(s.String(), "WORKER_STATE_"))
}

// Word returns the state's name in JSON, such as "worker_silent".
func (s Fleet_PartitionState) Word() string {
	return strings.ToLower(strings.TrimPrefix(s.String(), "PARTITION_STATE_"))
}
