package lockview

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/view/output"
	"dlm/cmd/internal/human"
)

// Shortage is a group of waiters in a named pool for which too few matching slots are in service, as
// printed.
type Shortage struct {
	Selector      string   `json:"selector,omitempty" doc:"the waiters' --select"`
	SlotsBelow    uint64   `json:"slots_below,omitempty" doc:"their --permits, below which their slots must be"`
	Waiters       uint64   `json:"waiters" doc:"number of waiters that ask for the same"`
	Needed        uint64   `json:"needed" doc:"number of slots that each needs"`
	InService     uint64   `json:"in_service" doc:"number of matching slots in service"`
	Disabled      []uint64 `json:"disabled" doc:"numbers of the matching slots that are disabled"`
	DisabledNames []string `json:"disabled_names" doc:"names of the first 10 of those"`
	Reasons       []string `json:"reasons,omitempty" doc:"up to 3 different reasons for which they are disabled"`
	MoreReasons   bool     `json:"more_reasons,omitempty" doc:"true if there are further reasons"`
}

// OfShortage converts a shortage for printing. It returns nil if s is nil.
func OfShortage(s *dlmv1.Shortage) *Shortage {
	if s == nil {
		return nil
	}
	return &Shortage{
		Selector: s.GetSelector(), SlotsBelow: s.GetSlotsBelow(), Waiters: s.GetWaiters(), Needed: s.GetNeeded(),
		InService: s.GetInService(), Disabled: s.GetDisabled(), DisabledNames: s.GetDisabledNames(),
		Reasons: s.GetReasons(), MoreReasons: s.GetMoreReasons(),
	}
}

// ShortageOf returns the shortage to which a waiter belongs, or nil if the pool lists none.
func ShortageOf(pool client.PoolInfo, w Party) *Shortage {
	at := slices.IndexFunc(pool.GetShortages(), func(s *dlmv1.Shortage) bool {
		return s.GetSelector() == w.Selector && s.GetNeeded() == w.Weight && s.GetSlotsBelow() == w.SlotsBelow
	})
	if at < 0 {
		return nil
	}
	return OfShortage(pool.GetShortages()[at])
}

// Demand says what each waiter needs, as in "2 slots with os=ios".
func (s *Shortage) Demand() string {
	text := output.Count(int(s.Needed), "slot")
	if s.SlotsBelow != 0 {
		text += fmt.Sprintf(" below %d", s.SlotsBelow)
	}
	if s.Selector != "" {
		text += " with " + human.Printable(s.Selector)
	}
	return text
}

// DisabledSlots names the disabled matches, as in "slots a,b and 20 more".
func (s *Shortage) DisabledSlots() string {
	const most = 10
	names := s.DisabledNames[:min(len(s.DisabledNames), most)]
	if rest := len(s.Disabled) - len(names); rest > 0 {
		return fmt.Sprintf("%s and %d more", ListSlots(names), rest)
	}
	return ListSlots(names)
}

// DisabledFor names the disabled matches and their reasons, as in: slots a,b for "new hub".
func (s *Shortage) DisabledFor() string {
	if len(s.Reasons) == 0 {
		return s.DisabledSlots()
	}
	return s.DisabledSlots() + " " + ForReasons(s.Reasons, s.MoreReasons)
}

// ForReasons lists the reasons why slots are disabled, as in: for "new hub", "fan". reasons must not be
// empty. more says that the server has left some out.
func ForReasons(reasons []string, more bool) string {
	quoted := make([]string, len(reasons))
	for i, why := range reasons {
		quoted[i] = strconv.Quote(why)
	}
	text := "for " + strings.Join(quoted, ", ")
	if more {
		text += " and other reasons"
	}
	return text
}

// Cause says why the waiters wait, to follow "needs" or "need".
func (s *Shortage) Cause() string {
	return fmt.Sprintf("%s (%d in service); disabled: %s", s.Demand(), s.InService, s.DisabledFor())
}
