package engine

import (
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// Only the client knows whether the work under a hold was finished, so the request that ends the hold
// says so, in an Ending. The server derives the history and the lock-delay from it.
//
// The rest of the engine only records facts on the hold. endingFacts.ending turns them into the Ending
// of every Release and Close.

// endingFacts is everything that decides how a hold ends.
type endingFacts struct {
	minimum, keepUntil time.Duration // the minimum hold time, and its end

	outcomes []outcome  // at most one for each caller that has not unlocked the hold, oldest first
	departed departures // callers that have unlocked a reentrant hold while others kept it

	lost       dlmv1.Ending_Kind // why the engine has reported a loss; KIND_FINISHED if it has not
	early      bool              // the hold ended locally before keepUntil
	handedOver bool
}

// outcome is what one caller has said about its work.
type outcome struct {
	user       User
	stopped    dlmv1.Ending_Kind // why the caller was told to stop early; KIND_FINISHED if it was not
	declared   bool              // its work has ended, and the remaining fields describe it
	kind       dlmv1.Ending_Kind
	notStarted bool
	exitStatus *uint32
}

// departures sums up the outcomes of several callers.
type departures struct {
	loss       dlmv1.Ending_Kind // the latest loss
	exitStatus *uint32           // the latest exit status
	started    bool              // one of them has declared that its work had started
}

const finished = dlmv1.Ending_KIND_FINISHED

// ending returns the Ending of a hold, or nil for a plain release. users is the number of callers that
// had not unlocked the hold before it ended.
func (f *endingFacts) ending(users int) *dlmv1.Ending {
	kind, keep := f.loss(users), time.Duration(0)
	switch {
	case f.handedOver: // the successor already has the lock, so no delay applies
		kind = finished
	case kind == finished && f.early && f.started(users):
		keep = f.minimum
	}
	status := f.exitStatus()
	if kind == finished && keep == 0 && status == nil {
		return nil
	}
	return &dlmv1.Ending{Kind: kind, KeepNanos: uint64(keep), ExitStatus: status}
}

// loss returns why the hold is given up, or KIND_FINISHED. A loss of a departed caller counts only
// until all remaining callers have declared their own outcomes.
func (f *endingFacts) loss(users int) dlmv1.Ending_Kind {
	if f.lost != finished {
		return f.lost
	}
	for _, o := range slices.Backward(f.outcomes) {
		if kind := o.loss(); kind != finished {
			return kind
		}
	}
	if f.workEnded(users) {
		return finished
	}
	return f.departed.loss
}

func (o outcome) loss() dlmv1.Ending_Kind {
	if o.stopped != finished {
		return o.stopped
	}
	return o.kind
}

// workEnded reports whether every caller has declared an outcome.
func (f *endingFacts) workEnded(users int) bool {
	for _, o := range f.outcomes {
		if o.declared {
			users--
		}
	}
	return users <= 0
}

// started reports whether any caller may have begun its work.
func (f *endingFacts) started(users int) bool {
	if f.departed.started || !f.workEnded(users) {
		return true
	}
	return slices.ContainsFunc(f.outcomes, func(o outcome) bool { return !o.notStarted })
}

// exitStatus returns the latest status of a remaining caller, or else of a departed one, or nil.
func (f *endingFacts) exitStatus() *uint32 {
	for _, o := range slices.Backward(f.outcomes) {
		if o.exitStatus != nil {
			return o.exitStatus
		}
	}
	return f.departed.exitStatus
}

// take removes and returns a caller's outcome, which is empty if it has said nothing.
func (f *endingFacts) take(user User) outcome {
	i := slices.IndexFunc(f.outcomes, func(o outcome) bool { return o.user == user })
	if i < 0 {
		return outcome{user: user}
	}
	o := f.outcomes[i]
	f.outcomes = slices.Delete(f.outcomes, i, i+1)
	return o
}

// depart records that a caller has unlocked the hold, while others keep it.
func (f *endingFacts) depart(user User) {
	o := f.take(user)
	if kind := o.loss(); kind != finished {
		f.departed.loss = kind
	}
	if o.exitStatus != nil {
		f.departed.exitStatus = o.exitStatus
	}
	if o.declared && !o.notStarted {
		f.departed.started = true
	}
}
