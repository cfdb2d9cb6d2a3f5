package web

import (
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// This file lists a session's holds for the libraries that use /v1/batch. A renewal there does not
// report hold limits, because that would cost a read per renewal. Instead the caller gets each limit's
// deadline in cluster time, and converts it to its own clock again after each renewal. It needs to list
// its holds only when a new leader may have forgotten that a hold limit was extended.

// deadlineMS converts a deadline to milliseconds. It rounds down, so that the caller never overestimates
// a hold. 0 still means that there is no limit.
func deadlineMS(deadline uint64) uint64 {
	if deadline == 0 {
		return 0
	}
	return max(1, deadline/uint64(time.Millisecond))
}

// stampMS converts a stamp to milliseconds. It rounds up, so that the caller never overestimates a hold.
func stampMS(stamp uint64) uint64 { return stamp/uint64(time.Millisecond) + 1 }

type holdsIn struct {
	Session string `json:"session" required:"true" doc:"Session handle."`
	After   number `json:"after" doc:"List the holds with higher tokens than this."`
}

type holdsOut struct {
	Holds []ownHold `json:"holds" doc:"The current holds, by ascending token. Empty if the session has ended."`
	More  bool      `json:"more" doc:"True if the list continues. Pass its last token as after."`
}

type ownHold struct {
	Lock       string `json:"lock" doc:"Lock name."`
	Token      uint64 `json:"token" doc:"Fencing token."`
	DeadlineMS uint64 `json:"deadline_ms,omitempty" doc:"The cluster time at which its hold limit passes, in milliseconds. Absent without a limit."`
}

func (h *Handler) holds(c *call, in *holdsIn) (*holdsOut, error) {
	s, err := parseHandle(in.Session)
	if err != nil {
		return nil, err
	}
	list := &dlmv1.ListHolds{Session: s.id, After: &dlmv1.Hold{Token: uint64(in.After)}}
	a, err := h.Calls.Query(c, &dlmv1.Read{Op: &dlmv1.Read_ListHolds{ListHolds: list}})
	if err != nil {
		return nil, err
	}
	out := &holdsOut{Holds: make([]ownHold, len(a.GetHolds())), More: a.GetMore()}
	for i, held := range a.GetHolds() {
		out.Holds[i] = ownHold{held.GetLock(), held.GetToken(), deadlineMS(held.GetHoldDeadline())}
	}
	return out, nil
}
