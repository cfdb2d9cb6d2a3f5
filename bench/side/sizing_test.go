package side

import (
	"strings"
	"testing"
	"time"

	"dlm/test/kit/fleet"
)

func TestSizingOfAnotherCommitSaysSo(t *testing.T) {
	dir := t.TempDir()
	for _, p := range Parts {
		stamp := Stamp{Commit: "abc", Version: "old", Began: time.Unix(1, 0)}
		if p.Name == "sizing" {
			stamp = Stamp{Commit: "def", Version: "new", Began: time.Unix(2, 0)}
		}
		if err := Save(dir+"/"+p.File, map[string]Stamp{"stamp": stamp}); err != nil {
			t.Fatal(err)
		}
	}
	r, err := LoadReport(dir)
	if err != nil {
		t.Fatal(err)
	}
	text := map[string]string{}
	for _, s := range r.sections() {
		text[s.name] = s.text
	}
	if !strings.Contains(text["sizing"], "with dlm new") {
		t.Error(text["sizing"])
	}
	if method := text["machine"]; !strings.Contains(method, "with dlm old") || strings.Contains(method, "sizing") {
		t.Error(method)
	}
}

func TestSizingShowsFleetsThatFail(t *testing.T) {
	run := func(service string, clients, acquired int, kib float64, phases ...fleet.Phase) FleetRun {
		return FleetRun{Service: service, Result: fleet.Result{
			Settings: fleet.Settings{Clients: clients, Event: fleet.FreezeAndKill},
			Start:    fleet.Start{Acquired: acquired, Took: 20 * time.Second},
			Costs:    []fleet.Cost{{Leader: true, KiB: kib, Descriptors: 1}},
			Phases:   phases,
		}}
	}
	lost := func(name string, n int64) fleet.Phase { return fleet.Phase{Name: name, Lost: n, Stall: time.Second} }
	collapsed := run("etcd", 18000, 9000, 77, lost(fleet.Starting, 2000))
	collapsed.Failed = "start: too slow: details\nand a log"
	tables := Fleets{[]FleetRun{
		run("dlm", 18000, 18000, 20, lost(fleet.Steady, 1), lost(fleet.Freeze, 2), lost(fleet.Resume, 3), lost(fleet.Kill, 4)),
		collapsed,
		run("etcd", 3000, 3000, 90),
	}}.SizingTables()
	for _, want := range []string{
		"| dlm, 18,000 clients | 20 s | 1 | 5 of 17,999 | 4 of 17,994 | 1.0 s |",
		"| etcd, 18,000 clients | only 9,000 in 20 s | 2,000 | - | - |",
		"| etcd: resident memory (one of 3,000) | 90 KiB |",
		"ended early (start: too slow).",
	} {
		if !strings.Contains(tables, want) {
			t.Errorf("want %q in\n%s", want, tables)
		}
	}
	if strings.Contains(tables, "77 KiB") {
		t.Errorf("the costs of a fleet that lost its locks are shown:\n%s", tables)
	}
}

func TestBriefNamesTheLimitOnOpenFiles(t *testing.T) {
	failure := "resume: open /proc/7/stat: no such file\nmember 1 exited by itself:\n   | open snap: too many open files"
	if got := brief(failure); got != "resume: a server reached the machine's limit on open files" {
		t.Error(got)
	}
}
