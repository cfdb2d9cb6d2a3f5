package web

import (
	"cmp"
	"maps"
	"slices"
	"sync"

	dlmv1 "dlm/api/dlm/v1"
)

// A Loss describes a hold that ended without being released.
type Loss struct {
	Stamp, Granted          uint64 // stamps
	Token, Session          uint64
	Lock, Label, Why, ByWho string
	Reason                  dlmv1.Reason
}

type lostLock struct {
	Lock     string  `json:"lock" doc:"Lock name."`
	Token    uint64  `json:"token" doc:"Token of the lost hold."`
	Session  uint64  `json:"session" doc:"ID of the session that held the lock."`
	Label    string  `json:"label,omitempty" doc:"Session label."`
	Reason   string  `json:"reason" doc:"Cause of the loss, with the same codes as an error's reason."`
	Why      string  `json:"why,omitempty" doc:"The operator's explanation, for a revocation."`
	By       string  `json:"by,omitempty" doc:"Who revoked the lock."`
	AgeSecs  float64 `json:"age_seconds" doc:"Time since the loss."`
	HeldSecs float64 `json:"held_seconds" doc:"Time from the grant to the loss."`
}

type lossesOut struct {
	Losses []lostLock `json:"losses" doc:"The 200 most recent losses, newest first."`
}

func (h *Handler) losses(c *call, _ *empty) (*lossesOut, error) {
	losses := h.Losses()
	stamp, may, err := h.mayRead(c, losses)
	if err != nil {
		return nil, err
	}
	out := &lossesOut{Losses: []lostLock{}}
	for _, l := range losses {
		if !may(l.Lock) {
			continue
		}
		out.Losses = append(out.Losses, lostLock{
			Lock: l.Lock, Token: l.Token, Session: l.Session, Label: l.Label, Reason: word(l.Reason), Why: l.Why, By: l.ByWho,
			AgeSecs: secs(l.Stamp, stamp), HeldSecs: secs(l.Granted, l.Stamp),
		})
	}
	return out, nil
}

// mayRead says which of the losses the caller may see: those of locks that he may read now. Who may read everything is asked about once.
func (h *Handler) mayRead(c *call, losses []Loss) (stamp uint64, may func(lock string) bool, err error) {
	a, err := h.Calls.Query(c, &dlmv1.Read{Op: &dlmv1.Read_ListSessions{ListSessions: &dlmv1.ListSessions{Limit: 1}}})
	if err == nil {
		return a.GetStamp(), func(string) bool { return true }, nil
	}
	if !because(err, dlmv1.Reason_REASON_DENIED) {
		return 0, nil, err
	}
	var mu sync.Mutex // guards the results
	var asking sync.WaitGroup
	allowed, failed := map[string]bool{}, error(nil)
	for _, l := range losses {
		allowed[l.Lock] = false
	}
	for _, lock := range slices.Sorted(maps.Keys(allowed)) {
		asking.Go(func() { // all at once, and so answered together
			a, err := h.Calls.Query(c, &dlmv1.Read{Op: &dlmv1.Read_GetRights{GetRights: &dlmv1.GetRights{Verb: "read", Name: lock}}})
			mu.Lock()
			defer mu.Unlock()
			allowed[lock], stamp, failed = a.GetAllowed(), max(stamp, a.GetStamp()), cmp.Or(failed, err)
		})
	}
	asking.Wait()
	return stamp, func(lock string) bool { return allowed[lock] }, failed
}
