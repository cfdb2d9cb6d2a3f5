package side

import (
	"maps"
	"strings"
	"testing"
	"time"
)

func TestJavaResultsChangeOnlyTheirSection(t *testing.T) {
	dir := t.TempDir()
	for _, p := range Parts {
		savePart(t, p, dir, Stamp{Commit: "abc"})
	}
	want, err := Make(dir)
	if err != nil {
		t.Fatal(err)
	}

	before := totals{pairs: 100, ownerChanges: 100}
	end := before.at.Add(2 * time.Second)
	results := Results{
		Peers: []About{{Name: "dlm", Title: "dlm"}, {Name: "redisson", Title: "Redisson"}},
		Rows:  []RowAbout{oneLock.RowAbout},
		Cells: []Cell{
			{Workload: oneLock.Name, Peer: "dlm", Run: totals{at: end, pairs: 900, ownerChanges: 900}.since(before)},
			{Workload: oneLock.Name, Peer: "redisson", Run: totals{at: end, pairs: 1700, ownerChanges: 500}.since(before)},
		},
	}
	_, err = Java.Measure(t.TempDir(), dir, Stamp{Commit: "def", Version: "1+def"}, func(file string) error { return Save(file, results) })
	if err != nil {
		t.Fatal(err)
	}
	section, err := JavaSection(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"pairs/s | 400 | **800** | 0.50 x", "changes/s | **400** | 200 | 2.00 x", "dlm 1+def"} {
		if !strings.Contains(section, text) {
			t.Errorf("the section lacks %q:\n%s", text, section)
		}
	}

	page := dir + ".md"
	want[page], err = splice(want[page], Java.Name, section)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := Make(dir); err != nil || !maps.Equal(got, want) {
		t.Errorf("%v: got\n%s\nwant\n%s", err, got[page], want[page])
	}
}
