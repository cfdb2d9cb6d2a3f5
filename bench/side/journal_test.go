package side

import (
	"strings"
	"testing"
)

func TestJournalTableKeepsFileSystemsApart(t *testing.T) {
	report := &Report{Stamps: make([]Stamp, len(Parts))}
	if got := report.journal(); !strings.Contains(got, "Not measured") {
		t.Errorf("without results: %s", got)
	}
	for round := 1; round <= 2; round++ {
		for kind, theirs := range map[string]float64{withJournal: 500, withoutJournal: 2000} {
			one := rounds("pairs-1", []float64{1000}, []float64{theirs})
			one.Machine.FileSystem = "ext4" + kind
			report.Journal.AddFileSystemRound(round, *one)
		}
	}
	table := report.journal()
	for _, want := range []string{
		"ext4 with a journal | pairs/s | **1,000** | 500 | 2.00 x",
		"ext4 without a journal | pairs/s | 1,000 | **2,000** | 0.50 x",
	} {
		if strings.Count(table, want) != 1 {
			t.Errorf("the table lacks %q:\n%s", want, table)
		}
	}
}
