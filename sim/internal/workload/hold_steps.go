package workload

import (
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client/engine"
	"dlm/sim/internal/observe"
)

// scheduleStep waits for a share of the hold's time.
func (h *hold) scheduleStep() {
	pause := h.op.Hold / time.Duration(h.op.Steps+1)
	switch {
	case !h.op.Overlap:
	case h.stepsLeft > 0:
		pause >>= h.op.Which % 6 // short enough that several steps are in flight
	default:
		pause = h.op.Hold
	}
	if h.actor.stopped {
		pause = min(pause, DrainHold)
	}
	h.actor.client.Later(pause, h.step)
}

func (h *hold) step() {
	switch {
	case h.actor.stopped:
		h.unlock()
	case h.stepsLeft <= 0:
		h.endWork()
	case h.op.AtOnce:
		h.sendAllSteps()
	case h.op.Overlap:
		h.call(h.nextRequest(), ignoreResult)
		h.scheduleStep()
	default:
		h.call(h.nextRequest(), func(engine.Completion) { h.scheduleStep() })
	}
}

// sendAllSteps lets several appends share a log entry, and several renewals be in flight.
func (h *hold) sendAllSteps() {
	pending := h.stepsLeft
	for h.stepsLeft > 0 {
		h.call(h.nextRequest(), func(engine.Completion) {
			pending--
			if pending == 0 {
				h.scheduleStep()
			}
		})
	}
}

// nextRequest consumes a step.
func (h *hold) nextRequest() *dlmv1.Request {
	h.stepsLeft--
	op, even := h.op, h.stepsLeft%2 == 0
	switch {
	case op.DisableAtOnce && even:
		why := []string{"", "sim", "screen", "battery", "port", "antenna", "speaker"}[(h.token()+uint64(h.stepsLeft))%7]
		disable := &dlmv1.DisableHeld{Lock: op.Lock, Token: h.token(), Why: why}
		return &dlmv1.Request{Op: &dlmv1.Request_DisableHeld{DisableHeld: disable}}
	case op.Change && even:
		return h.changeMode()
	case op.Revalue && even:
		set := &dlmv1.SetValue{Lock: op.Lock, Token: h.token(), Value: h.actor.newPayload(op.Value)}
		return &dlmv1.Request{Op: &dlmv1.Request_SetValue{SetValue: set}}
	case op.HoldLimit+op.NewLimit > 0 && h.stepRenews():
		return renewRequest(op.Lock, h.token(), h.nextLimit())
	case op.Delete && h.stepsLeft == 0:
		remove := &dlmv1.Delete{File: op.File, Lock: op.Lock, Token: h.token()}
		return &dlmv1.Request{Op: &dlmv1.Request_Delete{Delete: remove}}
	}
	return h.actor.appendRequest(op, h.token())
}

func (h *hold) stepRenews() bool {
	if h.op.Overlap {
		return h.stepsLeft%3 != 2
	}
	return h.stepsLeft%2 == 0
}

// nextLimit alternates between long and short hold limits. A short one may then share a log entry
// with the long one before it, or be answered first.
func (h *hold) nextLimit() time.Duration {
	long := h.stepsLeft%4 == 2
	if h.op.Overlap {
		long = h.stepsLeft%3 == 1
	}
	switch {
	case long:
		return 4 * h.op.NewLimit
	case !h.op.Back:
		return h.op.NewLimit
	case h.stepsLeft%2 == 0:
		return 0 // the acquire's limit, without naming it
	}
	return h.op.HoldLimit
}

// changeMode returns an upgrade or a downgrade.
func (h *hold) changeMode() *dlmv1.Request {
	acquire := &dlmv1.Acquire{Lock: h.op.Lock, Replaces: h.token(), WaitNanos: waitNanos(h.op)}
	if !h.mode.Shared {
		h.prepareDowngrade(acquire)
	}
	if h.op.Revalue {
		acquire.Value = h.actor.newPayload(h.op.Value)
	}
	return acquireRequest(acquire)
}

func (h *hold) prepareDowngrade(acquire *dlmv1.Acquire) {
	a, token := h.actor, h.mode.Token
	acquire.Mode, acquire.Permits = dlmv1.Mode_MODE_SHARED, h.op.Permits
	expected := observe.Downgrade{Hold: h.observed(), Permits: h.op.Permits, Weight: min(h.op.Permits, 1)}
	logged := a.log.Lock(h.op.Lock).Hold(token)
	hadPermits := logged != nil && logged.Suspended.Permits > 0
	if hadPermits && (h.op.Permits == 0 || token%2 == 0) { // the server restores them by itself
		acquire.Permits = 0
		expected.Permits, expected.Weight = logged.Suspended.Permits, logged.Suspended.Weight
	} else if h.op.Pool {
		acquire.Pool = true
		expected.Permits, expected.Weight = dlmv1.MaxPoolSlots, 1
	}
	if !a.client.Superseded(h.session, h.instance) {
		a.cluster.On.Downgrading.Publish(expected)
	}
}
