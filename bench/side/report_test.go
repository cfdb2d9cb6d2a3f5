package side

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"dlm/loadgen"
	"dlm/test/kit/fleet"
	"dlm/test/kit/gap"
)

// sampleReport has results in which dlm loses.
func sampleReport() *Report {
	kill := fleet.Settings{Clients: 3000, Event: "kill"}
	costs := []fleet.Cost{{KiB: 19, Descriptors: 1}, {Leader: true, KiB: 30, Descriptors: 1}, {KiB: 21, Descriptors: 1}}
	return &Report{
		One: *rounds("clients-64", []float64{500}, []float64{1000}),
		Failovers: Failovers{[]gap.Sample{
			{Service: "dlm", Failure: "frozen", RTT: 2 * time.Millisecond, Pause: 2 * time.Second},
			{Service: "etcd", Failure: "frozen", RTT: 2 * time.Millisecond, Pause: time.Second},
		}},
		Overload: Fleets{[]FleetRun{
			{Service: "dlm", Result: fleet.Result{Settings: kill}},
			{Service: "dlm", Result: fleet.Result{Settings: kill, Lost: 56}},
			{Service: "dlm", Result: fleet.Result{Settings: kill}, Failed: "it broke"},
		}},
		Sizing: Fleets{[]FleetRun{{Service: "dlm", Result: fleet.Result{Costs: costs}}}},
	}
}

func savePart(t *testing.T, p Part, dir string, stamp Stamp) {
	t.Helper()
	_, err := p.Measure(t.TempDir(), dir, stamp, func(file string) error { return Save(file, p.results(sampleReport())) })
	if err != nil {
		t.Fatal(err)
	}
}

func TestReportNeedsAllPartsOfOneRun(t *testing.T) {
	dir, run := filepath.Join(t.TempDir(), "run"), Stamp{Commit: "abc"}
	if err := os.Mkdir(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	for i, p := range Parts {
		if p.NeedsRoot() {
			continue
		}
		if err := Write(dir); err == nil || i > 0 && !strings.Contains(err.Error(), p.Name) {
			t.Errorf("without %s: %v", p.Name, err)
		}
		savePart(t, p, dir, run)
	}
	files, err := Make(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"a connection each | 500 | 1,000 | - |", "RTT of 2 ms | 2,000 | 1,000 |", "killed | 0 / 56 / failed | - |",
		"| 30 KiB | 21 KiB | 2.9 GiB |",
	} {
		if !strings.Contains(files[dir+".md"], want) {
			t.Errorf("the page lacks %q:\n%s", want, files[dir+".md"])
		}
	}
	part := Parts[2]
	for _, other := range []Stamp{{Commit: "def"}, {Commit: "abc-dirty"}, {Commit: "abc", Quick: true}, {Commit: "abc", Machine: Machine{Cores: 8}}} {
		savePart(t, part, dir, other)
		if _, err := Make(dir); err == nil {
			t.Errorf("a part of %+v was accepted", other)
		}
		if part.Saved(dir, run) || part.Saved(dir, other) == other.dirty() {
			t.Errorf("a part of %+v is resumed wrongly", other)
		}
	}
}

func TestMarksWithoutResults(t *testing.T) {
	dir := t.TempDir()
	page := filepath.Join(dir, "README.md")
	if err := Save(filepath.Join(dir, ResultsFile), sampleReport().One); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(page, []byte(begin("failover")+"46 ms\n"+end("failover")), 0o644); err != nil {
		t.Fatal(err)
	}
	if _, err := Make(dir, page); err == nil || !strings.Contains(err.Error(), "failover") {
		t.Errorf("a figure without results: %v", err)
	}
}

// A service that completes 4,000 operations a second begins 2,000 in half a second, and its 1,000
// workers need another quarter of a second to finish.
func TestDrainIsNotCounted(t *testing.T) {
	got := withoutDrain(loadgen.Run{Operations: 2000, Seconds: 0.75, Rate: 2000 / 0.75, ServerCPU: 300}, 500*time.Millisecond)
	if whole(got.Rate) != "4,000" || whole(got.ServerCPU) != "200" {
		t.Errorf("%+v", got)
	}
}

func TestFailureRowsNeedAPassedControl(t *testing.T) {
	kill := fleet.Settings{Clients: 3000, Event: "kill"}
	for name, c := range map[string]struct {
		control FleetRun
		want    bool
	}{
		"kept all locks":  {FleetRun{Result: fleet.Result{Settings: Control(kill)}}, true},
		"lost a lock":     {FleetRun{Result: fleet.Result{Settings: Control(kill), Lost: 1}}, false},
		"did not finish":  {FleetRun{Result: fleet.Result{Settings: Control(kill)}, Failed: "timeout"}, false},
		"a smaller fleet": {FleetRun{Result: fleet.Result{Settings: Control(fleet.Settings{Clients: 1000})}}, false},
	} {
		c.control.Service = "etcd"
		if got := (Fleets{[]FleetRun{c.control}}).PassedControl("etcd", kill); got != c.want {
			t.Errorf("%s: got %t, want %t", name, got, c.want)
		}
	}
}

func TestHeadlineIsShortAndComparesUsableClients(t *testing.T) {
	r := sampleReport()
	for name, perSecond := range map[string]float64{"redis": 800, "redis-next": 9000, "redis-memory": 9000} {
		r.One.Peers = append(r.One.Peers, About{Name: name, Title: name})
		r.One.Cells = append(r.One.Cells, Cell{Workload: "clients-64", Peer: name, Run: loadgen.Run{Operations: 1, Rate: perSecond}})
	}
	table := r.headline()
	const headerLines = 2
	if strings.Count(table, "\n") > headerLines+5 || !strings.Contains(table, "| 500 | 1,000 | 800 (redis) |") {
		t.Error(table)
	}
}
