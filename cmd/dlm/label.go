package main

import (
	"slices"

	"dlm/client"
	"dlm/internal/label"
)

// owner is the process that a command's lock belongs to: dlm itself, or the script that runs it.
type owner struct {
	program string
	pid     int
}

// value is the default value of the owner's holds. Scripts rely on its form, HOST/PID.
func (o owner) value() string { return label.HostAndPID(o.pid) }

// label names the owner, and the sessions that wait for it because it runs under their locks.
func (o owner) label() client.SessionOption {
	var under []uint64
	for _, a := range enclosingHolds() {
		under = append(under, a.session)
	}
	if script, _ := numberFromEnv("DLM_SESSION"); script != 0 {
		under = append(under, script)
	}
	slices.Sort(under)
	return client.WithDefaultLabel(label.Command(o.program, o.pid, slices.Compact(under)))
}
