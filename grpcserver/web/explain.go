package web

import dlmv1 "dlm/api/dlm/v1"

// This file converts the lock table's explanation of why an acquire waits to its JSON form.

type waitExplanation struct {
	Obstacles []obstacle `json:"obstacles" doc:"One for each lock of the acquire that it cannot have now, this lock first. At most 8."`
	Hidden    bool       `json:"hidden,omitempty" doc:"True if the acquire also needs locks that the caller may not read. They may or may not be in the way."`
	Truncated bool       `json:"truncated,omitempty" doc:"True if a limit has ended the explanation, so that there may be further obstacles."`
}

type obstacle struct {
	Lock              string  `json:"lock" doc:"Lock name."`
	Behind            *party  `json:"behind,omitempty" doc:"The lock's next waiter, if that is another one. Nobody passes it. In a named pool, the oldest earlier waiter that claims a slot which this one needs."`
	OnlyBehind        bool    `json:"only_behind,omitempty" doc:"True if this waiter could have the lock if it were next, so that the holders are only in the way of that one."`
	Holders           []party `json:"holders" doc:"The three oldest holds that are in the way of this waiter or the next one, without values and slots. They may be revoked or kept."`
	UnlistedHolders   uint64  `json:"unlisted_holders,omitempty" doc:"Number of further holds that are in the way."`
	DelaySecs         float64 `json:"delay_seconds,omitempty" doc:"Remaining lock-delay."`
	MissingSlots      uint64  `json:"missing_slots,omitempty" doc:"Number of slots that this waiter needs beyond those in service for it."`
	MissingSlotsAhead uint64  `json:"missing_slots_ahead,omitempty" doc:"The same for the waiter in behind."`

	Shortage *shortage `json:"shortage,omitempty" doc:"In a named pool, the cause of missing_slots."`

	DisabledReasons []string `json:"disabled_reasons,omitempty" doc:"In a pool without names, with missing_slots: up to 3 different reasons of the disabled slots."`
	MoreReasons     bool     `json:"more_reasons,omitempty" doc:"True if there are further reasons."`
}

func explainedWaiterOf(w *dlmv1.Waiter, why *dlmv1.WaitExplanation, stamp uint64) party {
	p := waiterOf(w, stamp)
	p.BlockedBy = explanationOf(why, stamp)
	return p
}

// explanationOf returns nil for a wait that the lock table has not explained.
func explanationOf(why *dlmv1.WaitExplanation, stamp uint64) *waitExplanation {
	if why == nil {
		return nil
	}
	v := &waitExplanation{Obstacles: []obstacle{}, Hidden: why.GetHidden(), Truncated: why.GetTruncated()}
	for _, o := range why.GetObstacles() {
		v.Obstacles = append(v.Obstacles, obstacleOf(o, stamp))
	}
	return v
}

func obstacleOf(o *dlmv1.Obstacle, stamp uint64) obstacle {
	v := obstacle{
		Lock: o.GetLock(), Holders: []party{}, UnlistedHolders: o.GetUnlistedHolders(),
		DelaySecs: secs(stamp, o.GetDelayedUntil()), OnlyBehind: o.GetOnlyBehind(),
		MissingSlots: o.GetMissingSlots(), MissingSlotsAhead: o.GetMissingSlotsAhead(),
		Shortage: shortageOf(o.GetShortage()), DisabledReasons: o.GetDisabledReasons(), MoreReasons: o.GetMoreReasons(),
	}
	if o.GetBehind() != nil {
		v.Behind = new(waiterOf(o.GetBehind(), stamp))
	}
	for _, h := range o.GetHolders() {
		v.Holders = append(v.Holders, holderOf(h, stamp))
	}
	return v
}
