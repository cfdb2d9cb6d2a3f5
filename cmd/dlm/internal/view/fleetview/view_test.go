package fleetview

import (
	"fmt"
	"strings"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
)

// dealt gives the partitions to the workers in turn, so that no numbers are consecutive.
func dealt(workers, partitions int, named bool) Fleet {
	f := Fleet{Fleet: &dlmv1.Fleet{Name: "orders", Partitions: uint64(partitions)}}
	for i := range workers {
		label := fmt.Sprintf("outbox outbox-7d9f8b6c5d-x2x%dk pid 1", i)
		f.Workers = append(f.Workers, &dlmv1.Fleet_Worker{Label: label, State: dlmv1.Fleet_WORKER_STATE_WORKING})
	}
	for i := range partitions {
		p := &dlmv1.Fleet_Partition{Number: uint64(i), Token: 3683613551669249, State: dlmv1.Fleet_PARTITION_STATE_HEALTHY}
		if named {
			p.Name = fmt.Sprint("tenant-", i)
		}
		w := f.Workers[i%workers]
		w.Partitions = append(w.Partitions, p)
	}
	return f
}

func TestSickFleetOf64FitsOnAScreen(t *testing.T) {
	for _, named := range []bool{false, true} {
		for _, hung := range []int{2, 3, 8} {
			f := dealt(8, 64, named)
			f.Workers[1].State = dlmv1.Fleet_WORKER_STATE_UNWELL_FAILING
			for _, p := range f.Workers[0].Partitions[:hung] {
				p.State = dlmv1.Fleet_PARTITION_STATE_HUNG
			}
			text := f.Text(80)
			lines := strings.Split(strings.TrimSpace(text), "\n")
			for _, line := range lines {
				if len(line) > 80 || len(lines) > 24 {
					t.Fatalf("%d lines, one with %d columns:\n%s", len(lines), len(line), text)
				}
			}
			for _, h := range f.holds(func(*dlmv1.Fleet_Partition) bool { return true }) {
				if !strings.Contains(strings.ReplaceAll(text, "\n", " "), " "+partitionName(h.Fleet_Partition)+" ") {
					t.Errorf("partition %d is missing:\n%s", h.Number, text)
				}
			}
		}
	}
}

func TestLargeFleetStaysShort(t *testing.T) {
	for _, workers := range []int{1, 8, 1000} {
		f := dealt(workers, 10_000, false)
		if text := f.Text(100); strings.Count(text, "\n") > 150 {
			t.Errorf("%d workers:\n%s", workers, text)
		}
		if text := f.PartitionText("9999"); !strings.Contains(text, "dlm revoke orders/partitions --token 3683613551669249") {
			t.Errorf("%d workers: %s", workers, text)
		}
	}
}

func TestHeadlineSaysWhyAFleetIsSick(t *testing.T) {
	f := dealt(2, 7, false)
	f.HungDraining = 1
	f.WorkerCounts = []*dlmv1.Fleet_Count{
		{State: dlmv1.Fleet_WORKER_STATE_WORKING, Workers: 2},
		{State: dlmv1.Fleet_WORKER_STATE_UNWELL_HUNG, Workers: 1},
		{State: dlmv1.Fleet_WORKER_STATE_SILENT},
	}
	const want = "Fleet orders: 7 partitions, all with a healthy owner, but 1 unwell (hung) worker, 1 hung draining slot\n"
	if text := f.Text(120); !strings.HasPrefix(text, want) {
		t.Error(text)
	}
}

func TestFleetWithoutWorkers(t *testing.T) {
	f := Fleet{Fleet: &dlmv1.Fleet{
		Name:         "outbox",
		UnownedSlots: []*dlmv1.SlotRange{{First: 0, Count: 2}},
		PausedSlots:  []*dlmv1.SlotRange{{First: 2, Count: 1, Named: &dlmv1.NamedSlot{Name: "bolt"}}},
	}}
	if text := f.Text(80); strings.Contains(text, "To revoke") {
		t.Errorf("there is nothing to revoke:\n%s", text)
	}
	for name, want := range map[string]string{
		"bolt": "is paused", "2": "is paused", "1": "is unowned", "3": "has no partition", "nope": "has no partition",
	} {
		if got := f.WhyNotHeld(name); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
}
