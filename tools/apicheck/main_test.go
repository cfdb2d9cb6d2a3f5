package main

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

// Only package api is stable. In moved, its type and the type that it uses have left aliases.
var (
	original = map[string]string{
		"api": `import "m/plan"; func Run(plan.Plan) *Event { return nil }
			type Event struct{ Text string }; func (*Event) Print() {}`,
		"plan": `type Plan struct{}`,
	}
	moved = map[string]string{
		"api":   `import "m/inner"; func Run(inner.Plan) *Event { return nil }; type Event = inner.Record`,
		"plan":  `import "m/inner"; type Plan = inner.Plan`,
		"inner": `type Plan struct{}; type Record struct{ Text string }; func (*Record) Print() {}`,
	}
)

// module writes the packages to a new directory, with from replaced by to.
func module(t *testing.T, packages map[string]string, from, to string) string {
	t.Helper()
	files := fstest.MapFS{"go.mod": {Data: []byte("module m\n\ngo 1.27\n")}}
	for name, text := range packages {
		text = "package " + name + "\n" + strings.ReplaceAll(text, from, to)
		files[name+"/a.go"] = &fstest.MapFile{Data: []byte(text)}
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, files); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestChanges(t *testing.T) {
	for _, c := range []struct {
		name           string
		old            map[string]string
		from, to, want string
	}{
		{"move", original, "", "", ""},
		{"move and new field", original, "Text string", "Text, More string", ""},
		{"move and removed field", original, "Text string", "", "Event.Text: removed"},
		{"move and removed method", original, "Print", "print", "(*Event).Print: removed"},
		{"move without an alias", original, "Plan = ", "Plan ", "Run: changed"},
		{"rename behind an alias", moved, "Record", "Entry", ""},
		{"changed field behind an alias", moved, "Text string", "Text int", "Event.Text: changed"},
		{"removed method behind an alias", moved, "Print", "print", "Event).Print: removed"},
		{"removed function", moved, "Run", "Start", "Run: removed"},
		{"broken package", moved, "nil", "undefined", "does not compile"},
	} {
		t.Run(c.name, func(t *testing.T) {
			changes, err := incompatible(module(t, c.old, "", ""), module(t, moved, c.from, c.to), []string{"m/api"})
			if err != nil {
				t.Fatal(err)
			}
			got := strings.Join(changes, "\n")
			if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestUnknownPackageIsAnError(t *testing.T) {
	dir := module(t, original, "", "")
	if _, err := incompatible(dir, dir, []string{"m/api", "m/typo"}); err == nil {
		t.Error("no error")
	}
}
