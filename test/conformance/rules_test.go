package conformance

// This file reads the rules of docs/protocol.md, which is the only list of their scenarios.

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// rule is a numbered section of the page.
type rule struct {
	number, title string
	scenarios     []scenario
}

var (
	checkedBy = regexp.MustCompile(`(?m)^Checked by [^.]*\.`)
	codeSpan  = regexp.MustCompile("`([^`]+)`")
)

func readRules(t *testing.T) (rules []rule) {
	page, err := os.ReadFile(root + "/docs/protocol.md")
	must(t, err)
	for _, section := range strings.Split(string(page), "\n### ")[1:] {
		var r rule
		heading, _, _ := strings.Cut(section, "\n")
		r.number, r.title, _ = strings.Cut(heading, " ")
		for _, cited := range codeSpan.FindAllStringSubmatch(checkedBy.FindString(section), -1) {
			sc, found := findScenario(soloScenarios(), cited[1])
			if !found {
				t.Fatalf("%s cites %s, which is no scenario", r.number, cited[0])
			}
			r.scenarios = append(r.scenarios, sc)
		}
		rules = append(rules, r)
	}
	if len(rules) == 0 {
		t.Fatal("docs/protocol.md has no rules")
	}
	return rules
}

func (r rule) cites(name string) bool {
	_, found := findScenario(r.scenarios, name)
	return found
}

func isCited(rules []rule, name string) bool {
	return slices.ContainsFunc(rules, func(r rule) bool { return r.cites(name) })
}

func TestRulesCiteScenariosForAnyLibrary(t *testing.T) {
	for i, r := range readRules(t) {
		if r.number != fmt.Sprint("R", i+1) || len(r.scenarios) == 0 {
			t.Errorf("%q must have the number R%d, and cite a scenario", r.title, i+1)
		}
		for _, sc := range r.scenarios {
			if sc.only != nil || sc.needs.has(speaksHTTP) {
				t.Errorf("%s cites %s, which no outside client of the stream can play", r.number, sc.name)
			}
		}
	}
}
