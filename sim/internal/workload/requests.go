package workload

import (
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/sim/internal/machine"
	"dlm/sim/spec"
)

func acquireRequest(op *dlmv1.Acquire) *dlmv1.Request {
	return &dlmv1.Request{Op: &dlmv1.Request_Acquire{Acquire: op}}
}

// releaseRequest hands the lock over to a session, unless to is 0.
func releaseRequest(lock string, token, to uint64) *dlmv1.Request {
	return &dlmv1.Request{Op: &dlmv1.Request_Release{Release: &dlmv1.Release{Lock: lock, Token: token, To: to}}}
}

// renewRequest with a limit of 0 restores the acquire's hold limit.
func renewRequest(lock string, token uint64, limit time.Duration) *dlmv1.Request {
	op := &dlmv1.Renew{Lock: lock, Token: token, HoldLimitNanos: uint64(limit)}
	return &dlmv1.Request{Op: &dlmv1.Request_Renew{Renew: op}}
}

func (w *Workload) appendRequest(op *spec.Op, token uint64) *dlmv1.Request {
	write := &dlmv1.Append{File: op.File, Lock: op.Lock, Token: token, Data: w.newPayload(op.Bytes)}
	return &dlmv1.Request{Op: &dlmv1.Request_Append{Append: write}}
}

func exitReport(op *spec.Op, token uint64) *dlmv1.Request {
	report := &dlmv1.ReportExit{Lock: op.Lock, Token: token, Status: uint32(op.Which % 3)}
	return &dlmv1.Request{Op: &dlmv1.Request_ReportExit{ReportExit: report}}
}

// waitNanos returns nil for an unlimited wait.
func waitNanos(op *spec.Op) *uint64 {
	if op.Wait < 0 {
		return nil
	}
	return new(uint64(op.Wait))
}

func modeOf(h *dlmv1.Hold) machine.Mode {
	return machine.Mode{Token: h.GetToken(), Shared: h.GetMode() == dlmv1.Mode_MODE_SHARED}
}
