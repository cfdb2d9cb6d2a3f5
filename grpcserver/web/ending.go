package web

import (
	"cmp"
	"math"
	"slices"

	dlmv1 "dlm/api/dlm/v1"
)

// endingIn says how the work under a hold ended. Servers that support it list "endings" among their
// features.
type endingIn struct {
	End        string  `json:"end" doc:"For release and close: finished (default), or why the holder gave the lock up: lease, hold_limit or aborted. That is recorded as a loss, and the lock-delay applies."`
	Keep       span    `json:"keep" doc:"For release: keep the finished hold's lock until this long after the grant."`
	ExitStatus *number `json:"exit_status" doc:"For release: the exit status of the work, for the history."`

	Clean   bool   `json:"clean" doc:"For release: the next holder need not clean the named slots up. It has no effect on a hold that is given up. It needs the feature named_slots."`
	Disable bool   `json:"disable" doc:"For release: disable the named slots before any waiter gets them. It needs the feature named_slots."`
	Why     string `json:"why" doc:"With disable: an explanation of up to 256 bytes."`
}

// closedHoldIn is the ending of one hold of a session that is closed.
type closedHoldIn struct {
	Token number `json:"token" required:"true" doc:"Fencing token of the hold."`
	endingIn
}

var endingKinds = map[string]dlmv1.Ending_Kind{
	"":           dlmv1.Ending_KIND_FINISHED,
	"finished":   dlmv1.Ending_KIND_FINISHED,
	"lease":      dlmv1.Ending_KIND_LEASE,
	"hold_limit": dlmv1.Ending_KIND_HOLD_LIMIT,
	"aborted":    dlmv1.Ending_KIND_ABORTED,
}

// ending converts the fields to an Ending. It returns nil for the default ending, which every cluster
// supports.
func (in *endingIn) ending() (*dlmv1.Ending, error) {
	if *in == (endingIn{}) {
		return nil, nil
	}
	kind, known := endingKinds[in.End]
	if !known {
		return nil, invalid("end must be finished, lease, hold_limit or aborted, not %.40q", in.End)
	}
	ending := &dlmv1.Ending{Kind: kind, KeepNanos: uint64(in.Keep), Clean: in.Clean, Disable: in.Disable, Why: in.Why}
	if in.ExitStatus != nil {
		if *in.ExitStatus > math.MaxUint32 {
			return nil, invalid("exit_status must be at most %d, not %d", uint32(math.MaxUint32), *in.ExitStatus)
		}
		ending.ExitStatus = new(uint32(*in.ExitStatus))
	}
	if ending.SizeVT() == 0 {
		return nil, nil
	}
	return ending, nil
}

func (in *endingIn) release(lock string, token, to uint64) (*dlmv1.Request, error) {
	ending, err := in.ending()
	r := releaseOf(lock, token, to)
	r.GetRelease().Ending = ending
	return r, err
}

// close returns a Close request. The listed holds end as each of them says, and all others as the
// receiver says.
func (in *endingIn) close(holds []closedHoldIn) (*dlmv1.Request, error) {
	others, err := in.ending()
	if err != nil {
		return nil, err
	}
	if others.MarksSlots() { // it would also mark grants that the caller has not seen
		return nil, invalid("a close takes clean, disable and why only for the tokens in holds")
	}
	op := &dlmv1.Close{Ending: others}
	for _, h := range holds {
		ending, err := h.ending()
		if err != nil {
			return nil, err
		}
		op.Holds = append(op.Holds, &dlmv1.Close_Hold{Token: uint64(h.Token), Ending: ending})
	}
	slices.SortFunc(op.Holds, func(a, b *dlmv1.Close_Hold) int { return cmp.Compare(a.Token, b.Token) })
	return &dlmv1.Request{Op: &dlmv1.Request_Close{Close: op}}, nil
}
