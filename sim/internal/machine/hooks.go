package machine

import (
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica"
	"dlm/sim/spec"
	"dlm/wal"
)

// Hooks are the points at which faults and the operator take part in the life of one server. Package
// fault implements them.
type Hooks interface {
	// BeforeRecovery precedes the opening of the data directory, and Recovered follows its success.
	BeforeRecovery()
	Recovered(*wal.Recovered)
	// RecoveryFailed must restart the server or fail the run.
	RecoveryFailed(error)
	// Started is called when the server is up, before its first step.
	Started()
	// NodeFailed must end the process or fail the run.
	NodeFailed(error)
	Exited()

	// Reached may kill the process at a point of its work, and reports whether it did.
	Reached(spec.CrashPoint) (crashed bool)
	// LogTaskScheduled and FileTaskScheduled announce a disk task that will take d.
	LogTaskScheduled(d time.Duration)
	FileTaskScheduled(d time.Duration, t *replica.FileTask)
	BeforeFileTask(*replica.FileTask)

	// JoinTarget returns the server that the flag --join names, or nil.
	JoinTarget() *Server
	// Pulling is called when the server asks another for a piece of a snapshot or a file.
	Pulling(*dlmv1.PeerPull)
	PeerMessageArrived(from uint64, data []byte)
	// BackupPart receives what the node returns for a backup.
	BackupPart(*replica.BackupPart)
}
