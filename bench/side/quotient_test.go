package side

import (
	"math"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"dlm/loadgen"
	"dlm/test/kit/fleet"
	"dlm/test/kit/gap"
)

// drawResults has three peers, which may be close or far apart, steady or noisy, and may lack a round.
func drawResults(random *rand.Rand) *Results {
	r := &Results{Rows: []RowAbout{{"pairs-64", "What"}}}
	size := math.Pow(10, 5*random.Float64())
	distance := math.Pow(10, 4*random.Float64()-2)
	jitter := math.Pow(10, -3*random.Float64())
	count := 1 + random.IntN(6)
	for _, name := range []string{"dlm", "etcd", "redis"} {
		r.Peers = append(r.Peers, About{Name: name, Title: name})
		typical := size * (1 + distance*random.Float64())
		for round := range count {
			if round > 0 && random.IntN(10) == 0 {
				continue
			}
			run := loadgen.Run{Operations: 1, Rate: typical * (1 + jitter*random.Float64())}
			r.Cells = append(r.Cells, Cell{Round: round, Workload: "pairs-64", Peer: name, Run: run})
		}
	}
	return r
}

var figurePattern = regexp.MustCompile(`\d[\d,.]*`)

func figuresIn(text string) (all []float64) {
	for _, figure := range figurePattern.FindAllString(text, -1) {
		all = append(all, parseFigure(figure))
	}
	return all
}

// contradiction checks a row of three medians and a ratio from its text alone, as a reader would.
func contradiction(line string, lowerIsBetter bool) string {
	figures := figuresIn(line)
	medians, ratios := figures[:3], figures[3:]
	best, want := slices.Max(medians), medians[0]/slices.Max(medians[1:])
	if lowerIsBetter {
		best, want = slices.Min(medians), slices.Min(medians[1:])/medians[0]
	}
	_, fromBold, bold := strings.Cut(line, "**")
	noisy := strings.Contains(line, "no clear winner")
	switch {
	case !strings.Contains(line, "| "+ratio(want)):
		return "the ratio is not that of the figures"
	case len(ratios) == 3 && (ratios[0] < ratios[1] || ratios[0] > ratios[2]):
		return "the ratio is outside its range"
	case noisy != (slices.Min(ratios) <= 1 && slices.Max(ratios) >= 1):
		return "the range and the remark on noise disagree"
	case bold && figuresIn(fromBold)[0] != best:
		return "the bold figure is not the best"
	case bold && noisy:
		return "noise is shown as a win"
	}
	return ""
}

func TestNoRowContradictsItself(t *testing.T) {
	for seed := range uint64(3000) {
		r := drawResults(rand.New(rand.NewPCG(seed, 0)))
		for _, lowerIsBetter := range []bool{false, true} {
			line := r.summaryRow(r.Rows[0], r.Peers, "", rate, lowerIsBetter)
			if why := contradiction(line, lowerIsBetter); why != "" {
				t.Fatalf("seed %d: %s: %s", seed, why, line)
			}
		}
		headline := r.headlineRow("", "pairs-64")
		medians := figuresIn(headline)
		if want := ratio(medians[0] / max(medians[1], medians[2])); !strings.Contains(headline, "| "+want) {
			t.Fatalf("seed %d: want %s: %s", seed, want, headline)
		}
	}
}

func TestNoiseIsNoWinInAnyView(t *testing.T) {
	// The median of the rounds' ratios is 0.95, although dlm has the higher median.
	r := rounds("pairs-64", []float64{950, 1552, 1900}, []float64{1000, 1406, 2000})
	for _, view := range []string{r.Summary(), r.headlineRow("", "pairs-64"), r.tables(), r.plot()} {
		bold := regexp.MustCompile(`(\*\*|bold[^>]*>)1,552`).MatchString(view)
		if bold || !strings.Contains(view, "1.10 x, no clear winner") {
			t.Error(view)
		}
	}
}

func TestDerivedFiguresFollowFromPrintedOnes(t *testing.T) {
	const ms = time.Millisecond
	latencies := Latencies{Clients: []PairTimes{{Times: []time.Duration{100 * ms, 100 * ms, 400 * ms}}}}
	sizing := Fleets{[]FleetRun{{Result: fleet.Result{Costs: []fleet.Cost{{Leader: true, KiB: 46.6, Descriptors: 1}}}}}}
	overlapping := sampleReport()
	slow := gap.Sample{Service: "etcd", Failure: "frozen", RTT: 2 * ms, Pause: 5000 * ms}
	overlapping.Failovers.Samples = append(overlapping.Failovers.Samples, slow)
	for want, table := range map[string]string{
		"| 200 (100 to 400) | 5.0 |":                      latencies.Table(),
		"| 47 KiB | 0 KiB | 4.5 GiB |":                    sizing.sizing(),
		"| 2,000 | 1,000 | - | 0.50 x |":                  sampleReport().headline(),
		"| 2,000 | 3,000 | - | 1.50 x, no clear winner |": overlapping.headline(),
	} {
		if !strings.Contains(table, want) {
			t.Errorf("want %q in\n%s", want, table)
		}
	}
}

func TestManualOmitsTheUnusableClient(t *testing.T) {
	results := rounds(Background()[0], []float64{500}, []float64{1000})
	pages := func() []section {
		report := Report{Stamps: make([]Stamp, len(Parts)), One: *results, Libraries: *results}
		return report.sections()
	}
	want := pages()
	run := loadgen.Run{Operations: 1, Rate: 9000}
	results.Peers = append(results.Peers, About{Name: "redis-next"})
	results.Cells = append(results.Cells, Cell{Round: 1, Workload: Background()[0], Peer: "redis-next", Run: run})
	if got := pages(); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
