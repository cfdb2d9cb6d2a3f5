// Package fleetview puts the server's judgement of a fleet into words, for `dlm locks`.
package fleetview

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/cmd/dlm/internal/view/output"
	"dlm/cmd/internal/human"
)

// Fleet is a fleet with the cluster time at which it was read.
type Fleet struct {
	*dlmv1.Fleet
	Stamp uint64
}

func (f Fleet) since(stamp uint64) string { return human.Span(output.Between(stamp, f.Stamp)) }

func workerState(s dlmv1.Fleet_WorkerState) string {
	if why, unwell := strings.CutPrefix(s.Word(), "unwell_"); unwell {
		return "unwell (" + why + ")"
	}
	return strings.ReplaceAll(s.Word(), "_", " ")
}

func partitionState(s dlmv1.Fleet_PartitionState) string {
	return strings.ReplaceAll(s.Word(), "_", " ")
}

// health names all that makes the fleet sick, in phrases that commas will separate.
func (f Fleet) health() []string {
	var faults []string
	for _, count := range f.GetWorkerCounts() {
		if count.GetState().Sick() && count.GetWorkers() > 0 {
			faults = append(faults, output.Count(int(count.GetWorkers()), workerState(count.GetState())+" worker"))
		}
	}
	if f.GetHungDraining() > 0 {
		faults = append(faults, output.Count(int(f.GetHungDraining()), "hung draining slot"))
	}
	switch {
	case len(faults) == 0:
	case f.GetUnhealthy() > 0:
		faults[0] = "and " + faults[0]
	default:
		faults[0] = "but " + faults[0]
	}
	return append([]string{f.partitionHealth()}, faults...)
}

// partitionHealth returns a text such as "6 of 64 partitions without a healthy owner".
func (f Fleet) partitionHealth() string {
	all := output.Count(int(f.GetPartitions()), "partition")
	var text string
	switch {
	case f.GetPartitions() == 0:
		text = "no partition in service"
	case f.GetUnhealthy() == 0:
		text = all + ", all with a healthy owner"
	default:
		text = fmt.Sprintf("%d of %s without a healthy owner", f.GetUnhealthy(), all)
	}
	if f.GetPaused() > 0 {
		text += fmt.Sprintf(", %d paused", f.GetPaused())
	}
	return text
}

// workerCounts returns texts such as "3 working".
func (f Fleet) workerCounts() (texts []string) {
	for _, count := range f.GetWorkerCounts() {
		if count.GetWorkers() > 0 {
			texts = append(texts, fmt.Sprint(count.GetWorkers(), " ", workerState(count.GetState())))
		}
	}
	if texts == nil {
		return []string{"none"}
	}
	return texts
}

func workerName(w *dlmv1.Fleet_Worker) string {
	name := human.Printable(cmp.Or(w.GetLabel(), fmt.Sprint("session ", w.GetSession())))
	if w.GetWho() != "" {
		name = human.Printable(w.GetWho()) + ": " + name
	}
	if w.GetCopies() > 0 {
		name += fmt.Sprintf(" (%d copies)", w.GetCopies())
	}
	return name
}

func partitionName(p *dlmv1.Fleet_Partition) string {
	return human.Printable(cmp.Or(p.GetName(), strconv.FormatUint(p.GetNumber(), 10)))
}

// slotTexts returns names, or else numbers such as "7" and "9-12".
func slotTexts(ranges []*dlmv1.SlotRange) (texts []string) {
	for _, r := range ranges {
		switch {
		case r.GetNamed() != nil:
			texts = append(texts, human.Printable(r.GetNamed().GetName()))
		case r.GetCount() == 1:
			texts = append(texts, fmt.Sprint(r.GetFirst()))
		default:
			texts = append(texts, fmt.Sprint(r.GetFirst(), "-", r.GetFirst()+r.GetCount()-1))
		}
	}
	return texts
}

// slotsOf joins consecutive numbers.
func slotsOf(w *dlmv1.Fleet_Worker) (ranges []*dlmv1.SlotRange) {
	var last *dlmv1.SlotRange
	for _, p := range w.GetPartitions() {
		if p.GetName() == "" && last != nil && last.First+last.Count == p.GetNumber() {
			last.Count++
			continue
		}
		last = &dlmv1.SlotRange{First: p.GetNumber(), Count: 1}
		if p.GetName() != "" {
			last.Named = &dlmv1.NamedSlot{Name: p.GetName()}
		}
		ranges = append(ranges, last)
	}
	return ranges
}
