package main

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"dlm/test/kit/testsize"
)

func TestMain(m *testing.M) {
	runAsToolexec()
	os.Exit(m.Run())
}

func TestApplyInPlace(t *testing.T) {
	const text = "package m\n\nfunc f() {\n\ta()\n\tb()\n}\n\nvar s = `\nraw\n`\n"
	for _, c := range []struct{ old, new, want string }{
		{"\ta()\n", "\tif x { // why\n\t\ta()\n\t}\n", "{\nif x { a ( ) ; } ;\n\tb()"},
		{"\ta()\n\tb()\n", "\tb()\n", "{\n\tb()\n\n}"},
		{"raw\n", "raw\nmore\n", "`\nraw\nmore\n`"},
	} {
		m := mutant{hunks: []hunk{{file: "m.go", old: c.old, new: c.new}}}
		if got, err := m.applyInPlace("m.go", text); err != nil || !strings.Contains(got, c.want) {
			t.Errorf("got %q, %v; want %q in it", got, err, c.want)
		}
	}
}

// An importer is reused exactly when it has no copy of the mutated code.
func TestImportersAreReusedUnlessTheyInlineTheMutant(t *testing.T) {
	testsize.Slow(t)
	w := &workshop{goTool: "go", root: t.TempDir(), dir: t.TempDir()}
	for name, text := range map[string]string{
		"go.mod": "module m\n\ngo 1.27\n",
		// The go command's own cache must not know these packages.
		"m/m.go": "package m\n\n// " + w.root + "\n\n//go:noinline\nfunc Called() int {\n\treturn 1\n}\n\n" +
			"func Inlined() int {\n\treturn 10\n}\n",
		"sim/cmd/main.go": "package main\n\n// " + w.root + "\n\nimport \"m/m\"\n\n" +
			"func main() { print(m.Called() + m.Inlined()) }\n",
	} {
		path := filepath.Join(w.root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	before := 0
	for i, c := range []struct {
		old, new, prints string
		compiled         int
	}{
		{"\treturn 1\n", "\treturn 2\n", "12", 0}, // it may also compile the standard library
		{"\treturn 1\n", "\tn := 3\n\treturn n\n", "13", 1},
		{"\treturn 10\n", "\treturn 20\n", "21", 2},
	} {
		binary, err := w.build(context.Background(), &mutant{hunks: []hunk{{file: "m/m.go", old: c.old, new: c.new}}}, simulator)
		if err != nil {
			t.Fatal(err)
		}
		if out, err := exec.Command(binary).CombinedOutput(); err != nil || string(out) != c.prints {
			t.Errorf("%q prints %q, %v; want %s", c.new, out, err, c.prints)
		}
		archives, _ := filepath.Glob(filepath.Join(w.dir, strings.Repeat("?", 64)))
		if compiled := len(archives) - before; i > 0 && compiled != c.compiled {
			t.Errorf("%q compiles %d packages, want %d", c.new, compiled, c.compiled)
		}
		before = len(archives)
	}
}
