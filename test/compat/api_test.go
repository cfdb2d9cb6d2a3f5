package compat

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var recordAPI = flag.String("api", "", "write what programs can use of the Go packages to this file")

// Programs written against the Go packages of a release still compile.
func TestGoAPI(t *testing.T) {
	now, err := listAPI("../..", exported...)
	if err != nil {
		t.Fatal(err)
	}
	if *recordAPI != "" {
		if err := os.WriteFile(*recordAPI, []byte(strings.Join(now, "\n")+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	resolve, present := resolver(now), map[string]bool{}
	for _, line := range now {
		present[resolve(line)] = true
	}
	for _, release := range releases(t) {
		text, err := os.ReadFile(filepath.Join(release, "api.txt"))
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			if line = strings.TrimSuffix(line, "\n"); !present[resolve(line)] {
				t.Errorf("programs written against %s may use this, and it is gone or different:\n%s", filepath.Base(release), line)
			}
		}
	}
}

// exported are the packages that other programs are written against.
var exported = []string{
	"dlm/api/dlm/v1", "dlm/api/dlm/v1/dlmv1grpc", "dlm/client", "dlm/dlmtest", "dlm/grpcserver",
	"dlm/replica", "dlm/sim", "dlm/wire",
}

var qualifiedName = regexp.MustCompile(`dlm/[\w/]+\.\w+`)

// resolver returns a function that replaces each alias of api in a line by the type that it names.
// A type that moved and left an alias is the same type to a program.
func resolver(api []string) func(line string) string {
	targets := map[string]string{}
	for _, line := range api {
		if rest, ok := strings.CutPrefix(line, "type "); ok {
			if alias, target, ok := strings.Cut(rest, " = "); ok {
				targets[alias] = target
			}
		}
	}
	return func(line string) string {
		return qualifiedName.ReplaceAllStringFunc(line, func(name string) string { return cmp.Or(targets[name], name) })
	}
}

// listAPI has a line for each thing that programs can use of the packages of the module in dir. What was written against one list compiles
// against every list that has all of its lines. It needs no network.
func listAPI(dir string, packages ...string) ([]string, error) {
	cmd := exec.Command("go", append([]string{"list", "-deps", "-export", "-json=ImportPath,Export"}, packages...)...)
	cmd.Dir = dir
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w\n%s", err, stderr.String())
	}
	exports := map[string]string{}
	for dec := json.NewDecoder(bytes.NewReader(out)); ; {
		var p struct{ ImportPath, Export string }
		if err := dec.Decode(&p); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, err
		}
		exports[p.ImportPath] = p.Export
	}
	imports := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(exports[path])
	})
	var l lister
	for _, path := range packages {
		p, err := imports.Import(path)
		if err != nil {
			return nil, err
		}
		for _, name := range p.Scope().Names() {
			if o := p.Scope().Lookup(name); o.Exported() {
				l.object(path, o)
			}
		}
	}
	slices.Sort(l.lines)
	return slices.Compact(l.lines), nil
}

type lister struct{ lines []string }

func (l *lister) line(format string, args ...any) {
	l.lines = append(l.lines, fmt.Sprintf(format, args...))
}

func (l *lister) object(pkg string, o types.Object) {
	name := pkg + "." + o.Name()
	switch o := o.(type) {
	case *types.Const:
		l.line("const %s %s = %s", name, text(o.Type()), o.Val().ExactString())
	case *types.Var:
		l.line("var %s %s", name, text(o.Type()))
	case *types.Func:
		l.line("func %s%s", name, signature(o.Signature()))
	case *types.TypeName:
		l.typ(name, o.Type())
	}
}

// typ lists a type's own properties. Through an alias a program uses what lies in a package that is not listed.
func (l *lister) typ(name string, t types.Type) {
	if a, ok := t.(*types.Alias); ok {
		l.line("type %s = %s", name, text(types.Unalias(a)))
	}
	under := t.Underlying()
	if types.Comparable(t) {
		l.line("type %s comparable", name)
	}
	switch under := under.(type) {
	case *types.Struct:
		l.line("type %s struct", name)
		for f := range under.Fields() {
			if f.Exported() {
				l.line("field %s.%s %s", name, f.Name(), text(f.Type()))
			}
		}
	case *types.Interface:
		// In one line: with one method more, what implemented it does no longer.
		l.line("type %s %s", name, text(under))
	default:
		l.line("type %s %s", name, text(under))
	}
	if types.IsInterface(t) {
		return
	}
	for m := range types.NewMethodSet(types.NewPointer(t)).Methods() {
		if f, ok := m.Obj().(*types.Func); ok && f.Exported() {
			receiver := "*"
			if types.NewMethodSet(t).Lookup(f.Pkg(), f.Name()) != nil {
				receiver = ""
			}
			l.line("method (%s%s) %s%s", receiver, name, f.Name(), signature(f.Signature()))
		}
	}
}

// text is a type with the full paths of packages, and without the names of parameters, which bind nobody.
func text(t types.Type) string {
	switch t := t.(type) {
	case *types.Signature:
		return "func" + signature(t)
	case *types.Interface:
		var methods []string
		for m := range t.Methods() {
			methods = append(methods, m.Name()+signature(m.Signature()))
		}
		if len(methods) > 0 {
			return "interface{ " + strings.Join(methods, "; ") + " }"
		}
	}
	return types.TypeString(t, nil)
}

func signature(s *types.Signature) string {
	list := func(of *types.Tuple) string {
		var out []string
		for v := range of.Variables() {
			out = append(out, text(v.Type()))
		}
		if s.Variadic() && of == s.Params() {
			last := s.Params().At(s.Params().Len() - 1).Type()
			if slice, ok := last.(*types.Slice); ok {
				out[len(out)-1] = "..." + text(slice.Elem())
			}
		}
		return "(" + strings.Join(out, ", ") + ")"
	}
	switch s.Results().Len() {
	case 0:
		return list(s.Params())
	case 1:
		return list(s.Params()) + " " + text(s.Results().At(0).Type())
	}
	return list(s.Params()) + " " + list(s.Results())
}
