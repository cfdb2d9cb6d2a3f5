package conformance

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"testing"
)

// verdict is the outcome of a scenario. A rule has the highest of its scenarios.
type verdict int

const (
	notChecked verdict = iota
	checkPassed
	checkFailed
)

func (v verdict) String() string { return [...]string{"not checked", "passed", "failed"}[v] }

// report tells the author of an outside driver how each rule has fared.
type report struct {
	declared capability

	mu       sync.Mutex
	outcomes map[string]error // of the last attempt at each scenario
}

func (p *report) record(scenario string, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.outcomes[scenario] = err
}

func (p *report) judgeScenario(sc scenario) (_ verdict, why string) {
	err, played := p.outcomes[sc.name]
	switch {
	case !p.declared.has(sc.needs):
		return notChecked, "needs " + (sc.needs &^ p.declared).names()
	case !played:
		return notChecked, "not selected by RUN"
	case err == nil:
		return checkPassed, ""
	case checkOf(err) == harness:
		return notChecked, "the suite failed: " + failureText(err)
	}
	return checkFailed, fmt.Sprintf("against %q: %s", checkOf(err), failureText(err))
}

// failureText leaves out the name of the check, which alone would read like good news.
func failureText(err error) string { return strings.TrimPrefix(err.Error(), string(checkOf(err))+": ") }

// judgeRule also reports whether every scenario of the rule has had its say.
func (p *report) judgeRule(r rule) (overall verdict, complete bool, details []string) {
	var passed []string
	complete = true
	for _, sc := range r.scenarios {
		v, why := p.judgeScenario(sc)
		overall, complete = max(overall, v), complete && v != notChecked
		if v == checkPassed {
			passed = append(passed, sc.name)
		} else {
			details = append(details, fmt.Sprintf("%v: %s (%.300s)", v, sc.name, strings.Join(strings.Fields(why), " ")))
		}
	}
	if len(passed) > 0 {
		details = slices.Insert(details, 0, "passed: "+strings.Join(passed, ", "))
	}
	return overall, complete, details
}

// write must follow the end of all scenarios.
func (p *report) write(w io.Writer, rules []rule) {
	count, partial := map[verdict]int{}, 0
	for _, r := range rules {
		v, complete, details := p.judgeRule(r)
		count[v]++
		label := v.String()
		if v == checkPassed && !complete {
			label += " in part"
			partial++
		}
		fmt.Fprintf(w, "%-4s%-16s%s\n", r.number, label, r.title)
		for _, line := range details {
			fmt.Fprintf(w, "      %s\n", line)
		}
	}
	fmt.Fprintf(w, "%d rules: %d passed (%d in part), %d failed, %d not checked\n",
		len(rules), count[checkPassed], partial, count[checkFailed], count[notChecked])
}

func TestReport(t *testing.T) {
	good, secure := scenario{name: "good"}, scenario{name: "secure", needs: hasTLS | hasTokens}
	p := &report{declared: hasTokens, outcomes: map[string]error{
		"good": nil, "bad": failed(safeLeases, "an\noverlap"), "unlucky": failed(harness, "no port"),
	}}
	var got strings.Builder
	p.write(&got, []rule{
		{"R1", "One", []scenario{good}},
		{"R2", "Two", []scenario{secure, good}},
		{"R3", "Three", []scenario{{name: "bad"}, good}},
		{"R4", "Four", []scenario{{name: "other"}, {name: "unlucky"}}},
	})
	const want = `R1  passed          One
      passed: good
R2  passed in part  Two
      passed: good
      not checked: secure (needs tls)
R3  failed          Three
      passed: good
      failed: bad (against "G2 safe leases": an overlap)
R4  not checked     Four
      not checked: other (not selected by RUN)
      not checked: unlucky (the suite failed: no port)
4 rules: 2 passed (1 in part), 1 failed, 1 not checked
`
	if got.String() != want {
		t.Errorf("got\n%swant\n%s", &got, want)
	}
}
