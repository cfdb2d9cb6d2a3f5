package model

import (
	"fmt"
	"slices"

	dlmv1 "dlm/api/dlm/v1"
)

// listedShortages is how many shortages the protocol lists for a pool. No simulated one has more disabled
// matches than it names.
const listedShortages = 8

// wrongShortages describes what is wrong with the shortages of a pool, which may be nil, or returns "".
func (l *Log) wrongShortages(v *lockVersion, i *dlmv1.PoolInfo) string {
	all, waiters := v.shortages()
	if len(all) > 0 {
		l.report.Checked("G6 shortages")
	}
	listed := all[:min(len(all), listedShortages)]
	want := fmt.Sprint(describeShortages(listed), len(all)-len(listed), waiters)
	got := fmt.Sprint(describeShortages(i.GetShortages()), i.GetUnlistedShortages(), i.GetShortWaiters())
	if want != got {
		return fmt.Sprintf("the pool %q (shortages, unlisted ones, their waiters) as %s; the log says %s", i.GetPool(), got, want)
	}
	return ""
}

// shortages groups and counts the waiters that have too few matches in service.
func (v *lockVersion) shortages() (all []*dlmv1.Shortage, waiters int) {
	var modes []holdMode // of each shortage
	for _, w := range v.waits {
		if !v.pool.named() || len(v.pool.claims(w.holdMode)) > 0 {
			continue
		}
		if !slices.Contains(modes, w.holdMode) {
			modes, all = append(modes, w.holdMode), append(all, v.pool.shortage(w.holdMode))
		}
		all[slices.Index(modes, w.holdMode)].Waiters++
		waiters++
	}
	return all, waiters
}

func (p *poolState) shortage(m holdMode) *dlmv1.Shortage {
	usable := p.usable(m)
	s := &dlmv1.Shortage{
		Selector: m.Selector, Needed: m.Weight, InService: uint64(len(usable)), Disabled: without(p.matching(m), usable),
	}
	if m.Permits < dlmv1.MaxPoolSlots {
		s.SlotsBelow = m.Permits
	}
	s.Reasons = p.listedReasons(s.Disabled)
	for _, n := range s.Disabled {
		s.DisabledNames = append(s.DisabledNames, p.at(n).name)
	}
	return s
}

func describeShortages(shortages []*dlmv1.Shortage) (texts []string) {
	for _, s := range shortages {
		texts = append(texts, fmt.Sprintf("(%d need %d of %q below %d, have %d, lack %v %v for %q)", s.GetWaiters(),
			s.GetNeeded(), s.GetSelector(), s.GetSlotsBelow(), s.GetInService(), s.GetDisabled(), s.GetDisabledNames(),
			s.GetReasons()))
	}
	return texts
}
