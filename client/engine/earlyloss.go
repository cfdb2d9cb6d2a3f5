package engine

import (
	"cmp"
	"slices"

	dlmv1 "dlm/api/dlm/v1"
)

// earlyLosses records the tokens of a lock that were lost or released while their grant could still
// arrive. The server stops reporting a loss once the token is released, so only this record keeps a
// late grant from becoming a hold.
type earlyLosses struct {
	losses []*dlmv1.Loss // in the order of their tokens
	// evicted is the highest token that was dropped from losses for lack of space. It and all lower
	// tokens count as lost.
	evicted uint64
}

// maxEarlyLosses bounds the early losses that are kept for each acquisition (see acquisition.go). At most one
// of them concerns that acquisition's grant; the rest are old notices.
const maxEarlyLosses = 16

func (e earlyLosses) search(token uint64) (index int, found bool) {
	return slices.BinarySearchFunc(e.losses, token, func(loss *dlmv1.Loss, token uint64) int {
		return cmp.Compare(loss.GetToken(), token)
	})
}

// of returns the loss of a token, or nil.
func (e earlyLosses) of(token uint64) *dlmv1.Loss {
	if i, found := e.search(token); found {
		return e.losses[i]
	}
	if token != 0 && token <= e.evicted {
		return &dlmv1.Loss{Reason: dlmv1.Reason_REASON_STALE_TOKEN, Why: "many later holds ended before its grant arrived"}
	}
	return nil
}

// awaitsGrant reports whether an acquire or a mode change is unanswered.
func (l *lock) awaitsGrant() bool { return l.acquiring() || l.changing() }

// addEarlyLoss records that a token is lost, in case its grant is still to arrive.
func (l *lock) addEarlyLoss(loss *dlmv1.Loss) {
	extras := l.needExtras()
	e := &extras.earlyLosses
	i, found := e.search(loss.GetToken())
	if found {
		return
	}
	e.losses = slices.Insert(e.losses, i, loss)
	if len(e.losses) > maxEarlyLosses*(1+extras.index.count) {
		e.evicted = max(e.evicted, e.losses[0].GetToken())
		e.losses = slices.Delete(e.losses, 0, 1)
	}
}

// rejectLateGrant must be called before releasing a token that is not known as a hold. It records the
// token as lost, so that its grant does not become a hold if it still arrives.
func (l *lock) rejectLateGrant(token uint64) {
	if l.awaitsGrant() {
		l.addEarlyLoss(&dlmv1.Loss{
			Lock: l.name, Token: token,
			Reason: dlmv1.Reason_REASON_STALE_TOKEN, Why: "released before its grant arrived",
		})
	}
}

// pruneEarlyLosses forgets the early losses once no grant can arrive.
func (l *lock) pruneEarlyLosses() {
	if len(l.extras.earlyLosses.losses) > 0 && !l.awaitsGrant() {
		l.extras.earlyLosses = earlyLosses{}
	}
}

// endAcquire frees an acquisition whose acquire has a result. It returns the early losses, against
// which the caller must check a grant.
func (acq *acquisition) endAcquire() earlyLosses {
	acq.forgetAcquire()
	l := acq.lock
	if l.extras == nil {
		return earlyLosses{}
	}
	losses := l.extras.earlyLosses
	l.pruneEarlyLosses()
	return losses
}
