package conformance

// This file lists the scenarios. Each is described by the comment of the function that plays it.

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	scenarioRow       = regexp.MustCompile(`\{name: "([^"]+)", play: (?:alone\()?(\w+)`)
	commentedFunction = regexp.MustCompile(`(?m)((?:^// .*\n)+)func (\w+)\(`)
)

// readDescriptions returns indented lines for the name of each scenario.
func readDescriptions(t *testing.T) map[string]string {
	paths, err := filepath.Glob("*_test.go")
	must(t, err)
	comments := map[string]string{}
	for _, path := range paths {
		source, err := os.ReadFile(path)
		must(t, err)
		for _, m := range commentedFunction.FindAllStringSubmatch(string(source), -1) {
			comment, function := m[1], m[2]
			comments[function] = strings.NewReplacer("// "+function+" ", "    It ", "// ", "    ").Replace(comment)
		}
	}
	table, err := os.ReadFile("scenarios_test.go")
	must(t, err)
	descriptions := map[string]string{"drawn-SEED": comments["drawn"]}
	for _, m := range scenarioRow.FindAllStringSubmatch(string(table), -1) {
		descriptions[m[1]] = comments[m[2]]
	}
	return descriptions
}

func listScenarios(t *testing.T, w io.Writer) {
	descriptions, rules := readDescriptions(t), readRules(t)
	all := slices.Concat(soloScenarios(), measurements, []scenario{{name: "drawn-SEED", needs: drawnNeeds}})
	slices.SortFunc(all, func(a, b scenario) int { return strings.Compare(a.name, b.name) })
	for _, sc := range all {
		if descriptions[sc.name] == "" {
			t.Errorf("the function that plays %s needs a comment", sc.name)
		}
		fmt.Fprintf(w, "%s\n%s", sc.heading(rules), descriptions[sc.name])
	}
}

// heading names a scenario, the rules that cite it, and who can play it.
func (sc scenario) heading(rules []rule) string {
	parts := []string{sc.name}
	for _, r := range rules {
		if r.cites(sc.name) {
			parts = append(parts, r.number)
		}
	}
	if sc.needs != 0 {
		parts = append(parts, "(needs "+sc.needs.names()+")")
	}
	if sc.only != nil {
		parts = append(parts, "(only "+strings.Join(sc.only, ", ")+")")
	}
	return strings.Join(parts, " ")
}

func TestEachScenarioIsDescribed(t *testing.T) {
	var list strings.Builder
	listScenarios(t, &list)
	if want := "\nlate-limit R6 (needs hold-limit)\n    It delays "; !strings.Contains(list.String(), want) {
		t.Errorf("the list lacks %q:\n%s", want, &list)
	}
}
