package core

import (
	"slices"
	"strings"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core/internal/container"
	"dlm/core/internal/fleethealth"
	"dlm/core/internal/reject"
	"dlm/internal/fleetvalue"
)

// Fleets counts the partitions and workers of the first fleets by name: at most limit of them, and only
// until it has examined maxBrowsed records. omitted counts the further names that may be those of fleets.
func (c *Core) Fleets(limit int) (fleets []*dlmv1.Fleet, omitted int) {
	finder := c.newFleetFinder(container.NameSet{container.PrefixRange("")}, maxBrowsed)
	names := finder.candidates("")
	for i, name := range names {
		if len(fleets) == limit || finder.exhausted() {
			return fleets, len(names) - i
		}
		if facts := finder.find(name); facts != nil {
			fleets = append(fleets, fleethealth.Judge(facts).Counts())
		}
	}
	return fleets, 0
}

// summarize describes a fleet without its workers and partitions.
func (f *fleetFinder) summarize(j *fleethealth.Judgement) *dlmv1.Fleet {
	fleet := j.Counts()
	fleet.CrashLoops = j.CrashLoops(f.past(fleet.Name).members)
	return fleet
}

// eachFleet visits the summaries of the readable fleets after a name, until visit returns false.
func (b *browser) eachFleet(finder *fleetFinder, prefix, after string, visit func(*dlmv1.Fleet) bool) {
	for _, name := range finder.candidates(prefix) {
		if after != "" && name <= after {
			continue
		}
		if finder.exhausted() {
			b.answer.Browse.Partial = true
			return
		}
		if facts := finder.find(name); facts != nil && !visit(finder.summarize(fleethealth.Judge(facts))) {
			return
		}
	}
}

func (b *browser) fleets(op *dlmv1.ListLocks) reject.Rejection {
	n, f := pageLimit(op.GetLimit())
	if f.Reason != dlmv1.Reason_REASON_OK {
		return f
	}
	out, bytes := b.answer.Browse, 0
	b.eachFleet(b.c.newFleetFinder(b.readable, b.budget), op.GetPrefix(), op.GetAfter(), func(fleet *dlmv1.Fleet) bool {
		if len(out.Fleets) == n || bytes > pageBytes {
			b.answer.More = true
			return false
		}
		out.Fleets = append(out.Fleets, fleet)
		bytes += fleet.SizeVT()
		return true
	})
	b.answer.More = b.answer.More || out.Partial && len(out.Fleets) > 0
	return f
}

func (b *browser) fleet(name string) {
	finder := b.c.newFleetFinder(b.readable, b.budget)
	facts := finder.find(name)
	if facts == nil {
		return
	}
	judgement := fleethealth.Judge(facts)
	fleet := finder.summarize(judgement)
	judgement.AddLists(fleet, listedLockBytes)
	b.answer.Browse.Fleets = []*dlmv1.Fleet{fleet}
}

// addFleets counts the fleets, and lists at most n running and n stopped ones. It returns the names of
// the running ones' locks.
func (b *browser) addFleets(prefix string, n int) (locks map[string]bool) {
	out, finder := b.answer.Browse, b.c.newFleetFinder(b.readable, b.budget)
	locks = map[string]bool{}
	var sick, well []*dlmv1.Fleet
	b.eachFleet(finder, prefix, "", func(fleet *dlmv1.Fleet) bool {
		locks[fleet.Name+fleetvalue.MembersSuffix] = true
		locks[fleet.Name+fleetvalue.PartitionsSuffix] = true
		if fleet.Sick {
			sick = append(sick, fleet)
		} else {
			well = append(well, fleet)
		}
		return true
	})
	out.FleetCount, out.SickFleets = uint64(len(sick)+len(well)), uint64(len(sick))
	out.Fleets = cutToPage(slices.Concat(sick, well), n)
	out.StoppedFleets = cutToPage(finder.stopped(prefix), n)
	return locks
}

// cutToPage returns at most n items, and about pageBytes.
func cutToPage[T interface{ SizeVT() int }](items []T, n int) []T {
	bytes := 0
	for i, item := range items {
		if i == n || bytes > pageBytes {
			return items[:i]
		}
		bytes += item.SizeVT()
	}
	return items
}

// fleetHasPrefix reports whether a prefix covers all names in a fleet's folder.
func fleetHasPrefix(fleet, prefix string) bool { return strings.HasPrefix(fleet+"/", prefix) }
