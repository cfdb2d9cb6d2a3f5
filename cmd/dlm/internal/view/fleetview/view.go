package fleetview

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/cmd/dlm/internal/view/output"
	"dlm/cmd/internal/human"
	"dlm/cmd/internal/wrap"
	"dlm/internal/fleetvalue"
	"dlm/internal/shell"
)

// These limits keep a large fleet readable, but omit no worker or partition of a fleet with 64.
const (
	mostWorkers = 64
	mostSlots   = 64 // for each worker
	// mostProblems is how many unhealthy partitions get a line each.
	mostProblems = 3
)

// screenLines is the number of lines after which the head has scrolled away, and is repeated.
const screenLines = 40

// WriteList writes a line for each fleet.
func WriteList(w io.Writer, fleets []Fleet) {
	output.Line(w, "FLEET", "PARTITIONS", "UNHEALTHY", "WORKERS")
	for _, f := range fleets {
		workers := strings.Join(f.workerCounts(), ", ")
		output.Line(w, human.Printable(f.GetName()), f.GetPartitions(), f.GetUnhealthy(), workers)
	}
	fmt.Fprintln(w, "'dlm locks FLEET/' shows a fleet's workers and partitions.")
}

// Text describes a fleet in lines of the given width, unless a label is too long for that.
func (f Fleet) Text(width int) string {
	var text strings.Builder
	f.writeHead(&text, width)
	f.writeWorkers(&text, width)
	f.writeProblems(&text, width)
	if strings.Count(text.String(), "\n") > screenLines {
		text.WriteByte('\n')
		f.writeHead(&text, width)
	}
	if slices.ContainsFunc(f.GetWorkers(), func(w *dlmv1.Fleet_Worker) bool { return len(w.GetPartitions()) > 0 }) {
		fmt.Fprintf(&text, "To revoke a partition, get its command with: dlm locks %s --partition P\n", f.quoted("/"))
	}
	return text.String()
}

func (f Fleet) quoted(suffix string) string {
	return human.Printable(shell.Quote(f.GetName() + suffix))
}

func (f Fleet) writeHead(w io.Writer, width int) {
	fmt.Fprintln(w, wrap.List("Fleet "+human.Printable(f.GetName())+": ", 2, width, f.health()))
	fmt.Fprintln(w, wrap.List("Workers: ", 2, width, f.workerCounts()))
	for _, loop := range f.GetCrashLoops() {
		fmt.Fprintf(w, "Crash loop: %s has died %d times, most recently %s ago\n",
			human.Printable(loop.GetLabel()), loop.GetDeaths(), f.since(loop.GetLastDied()))
	}
}

// row is a line of the workers' table. Its slots continue on further lines.
type row struct {
	worker, state string
	slots         []string
}

func (f Fleet) rows() (rows []row) {
	for _, w := range f.GetWorkers()[:min(len(f.GetWorkers()), mostWorkers)] {
		rows = append(rows, row{workerName(w), workerState(w.GetState()), slotTexts(slotsOf(w))})
	}
	if slots := f.GetUnownedSlots(); len(slots) > 0 {
		rows = append(rows, row{"(nobody)", "unowned", slotTexts(slots)})
	}
	if slots := f.GetPausedSlots(); len(slots) > 0 {
		rows = append(rows, row{"(nobody)", "paused", slotTexts(slots)})
	}
	return rows
}

func (f Fleet) writeWorkers(w io.Writer, width int) {
	rows := append([]row{{"WORKER", "STATE", []string{"PARTITIONS"}}}, f.rows()...)
	workerWidth, stateWidth := 0, 0
	for _, r := range rows {
		workerWidth = max(workerWidth, utf8.RuneCountInString(r.worker))
		stateWidth = max(stateWidth, len(r.state))
	}
	workerWidth = min(workerWidth, width/2) // one long label must not push all partitions aside
	for _, r := range rows {
		// The space that precedes the first slot completes the gap, unless that slot begins a new line.
		columns := fmt.Sprintf("%-*s  %-*s ", workerWidth, r.worker, stateWidth, r.state)
		for line := range strings.Lines(wrap.Fill("", 4, width, append([]string{columns}, shortened(r.slots)...))) {
			fmt.Fprintln(w, strings.TrimRight(line, " \n"))
		}
	}
	if len(f.GetWorkers()) > mostWorkers || f.GetTruncated() {
		fmt.Fprintf(w, "More workers are not shown. For all holds: dlm locks %s\n", f.quoted(fleetvalue.PartitionsSuffix))
	}
}

// held is a partition with its worker.
type held struct {
	*dlmv1.Fleet_Partition
	worker *dlmv1.Fleet_Worker
}

func (f Fleet) holds(wanted func(*dlmv1.Fleet_Partition) bool) (holds []held) {
	for _, w := range f.GetWorkers() {
		for _, p := range w.GetPartitions() {
			if wanted(p) {
				holds = append(holds, held{p, w})
			}
		}
	}
	return holds
}

// hasOwnProblem is false if the state of the partition's worker says it all.
func hasOwnProblem(p *dlmv1.Fleet_Partition) bool {
	switch p.GetState() {
	case dlmv1.Fleet_PARTITION_STATE_REVOKED, dlmv1.Fleet_PARTITION_STATE_HUNG, dlmv1.Fleet_PARTITION_STATE_FAILING:
		return true
	}
	return false
}

// writeProblems lists a few partitions with their tokens, or more without them.
func (f Fleet) writeProblems(w io.Writer, width int) {
	problems := f.holds(hasOwnProblem)
	slices.SortFunc(problems, func(a, b held) int {
		return cmp.Or(cmp.Compare(a.GetState(), b.GetState()), cmp.Compare(a.GetNumber(), b.GetNumber()))
	})
	if len(problems) > 0 && len(problems) <= mostProblems {
		f.writeHolds(w, problems)
		return
	}
	for len(problems) > 0 {
		state, alike := problems[0].GetState(), &dlmv1.Fleet_Worker{}
		for ; len(problems) > 0 && problems[0].GetState() == state; problems = problems[1:] {
			alike.Partitions = append(alike.Partitions, problems[0].Fleet_Partition)
		}
		title := fmt.Sprintf("%d %s: ", len(alike.Partitions), partitionState(state))
		fmt.Fprintln(w, wrap.Fill(title, 4, width, shortened(slotTexts(slotsOf(alike)))))
	}
}

func shortened(slots []string) []string {
	if len(slots) > mostSlots {
		return append(slots[:mostSlots], "...")
	}
	return slots
}

func (f Fleet) writeHolds(w io.Writer, holds []held) {
	_ = output.WriteTable(w, func(w io.Writer) {
		output.Line(w, "PARTITION", "STATE", "TOKEN", "HELD", "WORKER")
		for _, h := range holds {
			state := partitionState(h.GetState())
			if h.GetDraining() {
				state += ", draining"
			}
			output.Line(w, partitionName(h.Fleet_Partition), state, h.GetToken(), f.since(h.GetGranted()), workerName(h.worker))
		}
	})
}

// PartitionText describes the partition with a name, or else with that number, and how to revoke it.
// It returns "" if nobody holds such a partition.
func (f Fleet) PartitionText(name string) string {
	holds := f.holds(func(p *dlmv1.Fleet_Partition) bool { return p.GetName() == name })
	if len(holds) == 0 {
		holds = f.holds(func(p *dlmv1.Fleet_Partition) bool { return strconv.FormatUint(p.GetNumber(), 10) == name })
	}
	if len(holds) == 0 {
		return ""
	}
	var text strings.Builder
	f.writeHolds(&text, holds)
	command := fmt.Sprintf("dlm revoke %s --token %d", f.quoted(fleetvalue.PartitionsSuffix), holds[0].GetToken())
	fmt.Fprintf(&text, "To revoke it: %s\n", command)
	fmt.Fprintln(&text, "Add --now only if its worker is dead, or its writes are fenced.")
	return text.String()
}

// WhyNotHeld explains why PartitionText has found nothing.
func (f Fleet) WhyNotHeld(name string) string {
	fleet, partition := human.Printable(f.GetName()), human.Printable(name)
	number, notNumber := strconv.ParseUint(name, 10, 64)
	has := func(r *dlmv1.SlotRange) bool {
		if r.GetNamed() != nil && r.GetNamed().GetName() == name {
			return true
		}
		return notNumber == nil && r.GetFirst() <= number && number < r.GetFirst()+r.GetCount()
	}
	switch {
	case slices.ContainsFunc(f.GetPausedSlots(), has):
		return fmt.Sprintf("partition %s of %s is paused, so no worker holds it", partition, fleet)
	case slices.ContainsFunc(f.GetUnownedSlots(), has):
		return fmt.Sprintf("partition %s of %s is unowned: it waits for a worker", partition, fleet)
	case f.GetTruncated():
		return fmt.Sprintf("%s is too large to find %s; for all holds: dlm locks %s",
			fleet, partition, f.quoted(fleetvalue.PartitionsSuffix))
	}
	return fmt.Sprintf("%s has no partition %s", fleet, partition)
}
