package side

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"dlm/loadgen"
	"dlm/test/kit/gobuild"
)

var programs = gobuild.Shared{Command: gobuild.Command{Dir: "../.."}, Packages: []string{"./cmd/server"}}

func TestMain(m *testing.M) {
	defer programs.Remove()
	m.Run()
}

// Our two adapters under every workload, against the real server.
func TestOurs(t *testing.T) {
	ours := DLM(programs.Dir(t))
	if v, err := ours.Version(); err != nil || !strings.HasPrefix(v, "server ") {
		t.Errorf("version %q, %v", v, err)
	}
	server, err := ours.Run(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := server.Stop(); err != nil {
			t.Error(err)
		}
	}()
	for _, peer := range []Peer{Library(ours), Unary(ours)} {
		for _, w := range Workloads(300) {
			if !peer.runs(w) {
				continue
			}
			t.Run(peer.Name+" "+w.Name, func(t *testing.T) {
				w.Use.Workers = min(w.Use.Workers, 64)
				run, err := shortRun(t, server, peer, w)
				if err != nil || len(run.Errors) > 0 || run.Operations == 0 {
					t.Errorf("%+v, %v", run, err)
				}
				if (w.Count > 0) && run.Operations != 300 {
					t.Errorf("%d locks acquired", run.Operations)
				}
				if w.Use.Apart != (run.OwnerChanges > 0) {
					t.Errorf("%v owner changes", run.OwnerChanges)
				}
			})
		}
	}
}

// shortRun runs a workload briefly. The duration doubles if it ends before there is anything to measure.
func shortRun(t *testing.T, server *Running, peer Peer, w Workload) (loadgen.Run, error) {
	for d := 200 * time.Millisecond; ; d *= 2 {
		run, err := Once(t.Context(), server, peer, w, loadgen.Job{Duration: d}, w.Name)
		failed := err != nil || len(run.Errors) > 0
		starved := run.Operations == 0 || w.Use.Apart && run.OwnerChanges == 0
		if failed || !starved || d > 10*time.Second {
			return run, err
		}
	}
}

// A halted server answers nobody; one that goes on does. Its CPU time is read either way.
func TestHalt(t *testing.T) {
	ours := DLM(programs.Dir(t))
	server, err := ours.Run(t.Context(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	server.Halt()
	awaitStopped(t, server.PID)
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	if _, err := dialLibrary(ctx, server.Addr, Use{Workers: 1}); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a halted server answered: %v", err)
	}
	if _, err := server.CPU(); err != nil {
		t.Error(err)
	}
	server.GoOn()
	c, err := dialLibrary(t.Context(), server.Addr, Use{Workers: 1})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(c.Close(), server.Stop()); err != nil {
		t.Error(err)
	}
	if _, err := server.CPU(); err == nil {
		t.Error("CPU time of a server that is gone")
	}
}

// A service that is not installed is left out and named; one that does not start ends the run and says why.
func TestNotInstalled(t *testing.T) {
	missing := errors.New("no such program here")
	var said []string
	p := Plan{
		Peers: []Peer{{Name: "pear", Title: "Pear", Service: &Service{Find: func() error { return missing }}}},
		Dir:   t.TempDir(), Log: func(format string, _ ...any) { said = append(said, format) },
	}
	var r Results
	peers, err := p.start(t.Context(), map[*Service]*Running{}, &r)
	if err != nil || len(peers) != 0 || len(r.Skipped) != 1 || r.Skipped[0].Why != missing.Error() || len(said) != 1 {
		t.Errorf("%v, %v, %+v, said %q", peers, err, r, said)
	}
	if !strings.Contains(r.setup(), "Not measured: pear") {
		t.Error("the document does not say so")
	}
	s := &Service{Name: "false", Ports: 1, Start: func(string, []int) Command {
		return Command{Path: "/bin/sh", Args: []string{"-c", "echo it will not; exit 1"}}
	}}
	if _, err := s.Run(t.Context(), t.TempDir()); err == nil || !strings.Contains(err.Error(), "it will not") {
		t.Errorf("got %v", err)
	}
}

// rounds are results of two peers with the given rates.
func rounds(workload string, ours, theirs []float64) *Results {
	r := &Results{Peers: []About{{Name: "dlm", Title: "dlm"}, {Name: "etcd", Title: "etcd"}}, Rows: []RowAbout{{workload, "What"}}}
	add := func(peer string, rates []float64) {
		for i, x := range rates {
			r.Cells = append(r.Cells, Cell{Round: i + 1, Workload: workload, Peer: peer, Run: loadgen.Run{
				Rate: x, Operations: 1, ServerCPU: 1e6 / x, Latency: loadgen.Latency{P50: 10, P99: 40},
			}})
		}
	}
	add("dlm", ours)
	add("etcd", theirs)
	return r
}

func TestRatiosAreTakenWithinARound(t *testing.T) {
	// The machine slowed down by half in each round: every ratio is 8, though the medians' is not the same as any.
	r := rounds("pairs-64", []float64{8000, 4000, 2000}, []float64{1000, 500, 250})
	if got, ok := r.Ratio("pairs-64", "dlm", "etcd", rate); !ok || got != (Spread{8, 8, 8}) {
		t.Errorf("%+v", got)
	}
	if got, ok := r.Of("pairs-64", "dlm", rate); !ok || got != (Spread{4000, 2000, 8000}) {
		t.Errorf("%+v", got)
	}
	// A round that failed on one side is no ratio.
	r.Cells[0].Failed = "it broke"
	if got, _ := r.Ratio("pairs-64", "dlm", "etcd", rate); got != (Spread{8, 8, 8}) {
		t.Errorf("%+v", got)
	}
	if n, why := r.failures("pairs-64", "dlm"); n != 1 || why != "it broke" {
		t.Errorf("%d failures, %q", n, why)
	}
	if line := r.line("pairs-64", r.Peers[0], rate); !strings.Contains(line, "1: it broke") {
		t.Errorf("the table hides the failure: %s", line)
	}
}

func TestSummaryShowsLosses(t *testing.T) {
	for _, c := range []struct {
		ours, theirs  float64
		lowerIsBetter bool
		want          string
	}{
		{8000, 1000, false, "| **8,000** | 1,000 | 8.00 x |"},
		{500, 1000, false, "| 500 | **1,000** | 0.50 x |"},
		{8000, 2000, true, "| 8,000 | **2,000** | 0.25 x |"},
	} {
		r := rounds("pairs-64", []float64{c.ours}, []float64{c.theirs})
		if got := r.summaryRow(RowAbout{Name: "pairs-64"}, r.Peers, "", rate, c.lowerIsBetter); !strings.Contains(got, c.want) {
			t.Errorf("%+v: %s", c, got)
		}
	}
	r := rounds("pairs-64", []float64{8000}, []float64{1000})
	r.Cells[0].Failed = "it broke"
	if got := r.summaryRow(RowAbout{Name: "pairs-64"}, r.Peers, "", rate, false); !strings.Contains(got, "| - (1 failed) | **1,000** | - |") {
		t.Errorf("the summary hides the failure: %s", got)
	}
}

// A run with an output directory of its own gets one page with all parts.
func TestNewPage(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "run")
	err := errors.Join(os.Mkdir(dir, 0o755), Save(filepath.Join(dir, ProfileFile), Profile{}),
		Save(filepath.Join(dir, ResultsFile), rounds("pairs-64", []float64{8000}, []float64{1000})))
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := Write(dir); err != nil {
			t.Fatal(err)
		}
	}
	page, err := os.ReadFile(dir + ".md")
	if err != nil {
		t.Fatal(err)
	}
	for _, part := range []string{"plot", "summary", "machine", "setup", "tables", "profile"} {
		if n := strings.Count(string(page), begin(part)); n != 1 {
			t.Errorf("the page has the part %q %d times", part, n)
		}
	}
}

func TestNumbers(t *testing.T) {
	for got, want := range map[string]string{
		number(1234567): "1,234,567", number(999.6): "1,000", number(99.96): "100", number(3.14): "3.1", number(12345): "12,345",
		ratio(23.4): "23 x", ratio(2.345): "2.35 x", whole(0): "0", whole(45.6): "46", whole(1272.4): "1,272",
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// The committed pages and plot are those of the committed results.
func TestDocument(t *testing.T) {
	const dir = "../../docs/benchmarks"
	files, err := Make(dir, "../../README.md", "../README.md")
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range files {
		got, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if string(got) != want {
			t.Errorf("%s is not what its results make: see bench/README.md to regenerate it", path)
		}
	}
	if report, _ := LoadReport(dir); report != nil {
		if err := report.Stamps[0].Publishable(); err != nil {
			t.Error(err)
		}
	}
	if _, err := splice(files[dir+".md"], "pears", "x"); err == nil || !strings.Contains(err.Error(), "pears") {
		t.Errorf("a part without marks: %v", err)
	}
}

// stuck is a client whose Lock ignores its context, and returns only when the client is closed.
type stuck struct {
	waiting func()
	closed  chan struct{}
}

func (s stuck) Lock(context.Context, int, string) (Held, error) {
	s.waiting()
	<-s.closed
	return nil, errors.New("closed")
}

func (s stuck) Close() error {
	close(s.closed)
	return nil
}

func TestStuckClientEndsWithItsContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	peer := Peer{Dial: func(context.Context, string, Use) (Client, error) { return stuck{cancel, make(chan struct{})}, nil }}
	job := loadgen.Job{Warmup: time.Second, Duration: time.Second}
	if _, err := Once(ctx, &Running{}, peer, Workload{Use: Use{Workers: 2}}, job, "stuck"); err == nil {
		t.Error("a run without a grant has succeeded")
	}
}

// awaitStopped waits for SIGSTOP to take effect. The threads run on until one has received it.
func awaitStopped(t *testing.T, pid int) {
	t.Helper()
	for range 6000 {
		if stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid)); strings.Contains(string(stat), ") T ") {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Fatalf("process %d does not stop", pid)
}
