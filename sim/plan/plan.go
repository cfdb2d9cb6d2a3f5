package plan

import "dlm/sim/spec"

// Plan is the complete input of a run. It can be saved as JSON, and stays valid if any part of its
// workload or faults is removed.
type Plan struct {
	Seed   uint64
	Config spec.Config
	Actors []spec.Actor
	Faults []spec.Fault
}
