package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// failure is one call with which a harness reports that the run has failed.
type failure struct {
	place   string
	format  string
	words   []string       // the format without its verbs
	pattern *regexp.Regexp // of the texts that it can produce
}

var formatVerb = regexp.MustCompile(`%[-+#.\d]*[a-zA-Z%]`)

func newFailure(place, format string) *failure {
	f := &failure{place: place, format: format, words: formatVerb.Split(format, -1)}
	var quoted []string
	for _, word := range f.words {
		quoted = append(quoted, regexp.QuoteMeta(word))
	}
	f.pattern = regexp.MustCompile("^" + strings.Join(quoted, ".*") + "$")
	return f
}

func (f *failure) String() string { return f.place }

// fixedBytes is how much of the failure's text is always the same.
func (f *failure) fixedBytes() int { return len(strings.Join(f.words, "")) }

type failures []*failure

// origin returns the failure that explains most of a text, or nil.
func (all failures) origin(text string) (best *failure) {
	for _, f := range all {
		if f.pattern.MatchString(text) && (best == nil || f.fixedBytes() > best.fixedBytes()) {
			best = f
		}
	}
	return best
}

// namedBy returns the failures whose formats have the parts of a quote. A part that no format has
// quotes an argument.
func (all failures) namedBy(q quote) failures {
	named, isQuoted := slices.Clone(all), false
	for _, part := range q.parts() {
		has := func(f *failure) bool { return strings.Contains(f.format, part) }
		if part != "" && slices.ContainsFunc(all, has) {
			named = slices.DeleteFunc(named, func(f *failure) bool { return !has(f) })
			isQuoted = true
		}
	}
	if !isQuoted {
		return nil
	}
	return named
}

// reporting describes the calls with which a harness reports failures.
type reporting struct {
	methods   []string
	formatArg int
	// receiver is set if other types have such methods too. A call that has no literal format is then
	// an error only if the name of its receiver ends like this.
	receiver string
}

// source is what the Go files of a harness contain.
type source struct {
	failures        failures
	triggerPackages []string // those with a test that triggerTests selects
}

var triggerTest = regexp.MustCompile(`(?m)^func Test\w*` + triggerTests)

// readSource reads the Go files in and below a directory of the module, whatever their build tags.
func readSource(root, dir string, r reporting) (s source, err error) {
	tree := os.DirFS(root)
	err = fs.WalkDir(tree, dir, func(name string, _ fs.DirEntry, err error) error {
		if err != nil || path.Ext(name) != ".go" {
			return err
		}
		text, err := fs.ReadFile(tree, name)
		if err != nil {
			return err
		}
		if strings.HasSuffix(name, "_test.go") {
			if pkg := "./" + path.Dir(name); triggerTest.Match(text) && !slices.Contains(s.triggerPackages, pkg) {
				s.triggerPackages = append(s.triggerPackages, pkg)
			}
			return nil
		}
		found, err := r.find(name, text)
		s.failures = append(s.failures, found...)
		return err
	})
	if err == nil && len(s.failures) == 0 {
		err = fmt.Errorf("%s has no call of %v", dir, r.methods)
	}
	return s, err
}

// find returns the failures of one file.
func (r reporting) find(name string, text []byte) (found failures, err error) {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, name, text, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	for node := range ast.Preorder(file) {
		call, isCall := node.(*ast.CallExpr)
		if !isCall || len(call.Args) <= r.formatArg {
			continue
		}
		method, isMethod := call.Fun.(*ast.SelectorExpr)
		if !isMethod || !slices.Contains(r.methods, method.Sel.Name) {
			continue
		}
		place := fmt.Sprintf("%s:%d", name, positions.Position(call.Pos()).Line)
		format, isLiteral := literal(call.Args[r.formatArg])
		switch {
		case isLiteral:
			found = append(found, newFailure(place, format))
		case strings.HasSuffix(types.ExprString(method.X), r.receiver):
			return nil, fmt.Errorf("%s: the format of a failure must be a literal", place)
		}
	}
	return found, nil
}

// literal returns the value of a string literal, or of a sum of them.
func literal(e ast.Expr) (value string, ok bool) {
	switch e := e.(type) {
	case *ast.BasicLit:
		value, err := strconv.Unquote(e.Value)
		return value, err == nil
	case *ast.BinaryExpr:
		left, leftOK := literal(e.X)
		right, rightOK := literal(e.Y)
		return left + right, leftOK && rightOK
	}
	return "", false
}

func TestReadSource(t *testing.T) {
	root, r := t.TempDir(), reporting{methods: []string{"fail"}, receiver: "ledger"}
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(root, name), []byte("package p\n"+text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	write("a.go", `func f() { w.ledger.fail("two " + "holders: %v", g); conn.fail(err) }`)
	write("a_test.go", `func TestRejectsAll() { w.ledger.fail("in a test") }`)
	s, err := readSource(root, ".", r)
	if err != nil || len(s.failures) != 1 || len(s.triggerPackages) != 1 {
		t.Fatalf("%+v, %v", s, err)
	}
	if f := s.failures[0]; f.place != "a.go:2" || f.format != "two holders: %v" {
		t.Errorf("found %q at %v", f.format, f)
	}
	write("b.go", `func g() { w.ledger.fail(text) }`)
	if _, err := readSource(root, ".", r); err == nil {
		t.Error("a failure without a literal format is overlooked")
	}
}
