package architecture

import (
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// listed is what we need of `go list -json`.
type listed struct {
	ImportPath     string
	Dir            string
	Export         string
	GoFiles        []string
	CgoFiles       []string
	IgnoredGoFiles []string
	DepOnly        bool
	Error          *struct{ Err string }
	DepsErrors     []*struct{ Err string }
}

// module is every package of this module, and the export data of all that they import.
type module struct {
	root     string
	packages []listed
	fset     *token.FileSet
	imports  types.Importer
}

// load asks the go command about the module and about the standard packages in extra. It needs no network: what it asks
// for is in the build's cache or is built from what is on the disk.
func load(t *testing.T, extra ...string) *module {
	t.Helper()
	root, err := filepath.Abs(filepath.Join("..", ".."))
	if err != nil {
		t.Fatal(err)
	}
	touch(t, root)

	args := []string{
		"list", "-e", "-deps", "-export",
		"-json=ImportPath,Dir,Export,GoFiles,CgoFiles,IgnoredGoFiles,DepOnly,Error,DepsErrors", "./...",
	}
	cmd := exec.Command("go", append(args, extra...)...)
	cmd.Dir = root
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v\n%s", err, stderr.String())
	}
	m := &module{root: root, fset: token.NewFileSet()}
	exports := map[string]string{}
	for dec := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p listed
		if err := dec.Decode(&p); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatalf("go list: %v", err)
		}
		exports[p.ImportPath] = p.Export
		if isOurs(p.ImportPath) {
			m.packages = append(m.packages, p)
		}
	}
	m.imports = importer.ForCompiler(m.fset, "gc", func(path string) (io.ReadCloser, error) {
		if exports[path] == "" {
			return nil, fmt.Errorf("%s does not compile", path)
		}
		return os.Open(exports[path])
	})
	return m
}

// touch opens every directory of the module, so that the go command, which caches test results by the files that the test
// process opened, runs this test again when a file was added. (What `go list` opens it does not see.)
func touch(t *testing.T, root string) {
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) { // another language's build has just removed it
			return nil
		}
		if err != nil || !d.IsDir() {
			return err
		}
		switch d.Name() {
		case "bin", "data", ".git", "node_modules", "target":
			return filepath.SkipDir
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// files parses the named files of a package; positions are relative to the module.
func (m *module) files(dir string, names []string) ([]*ast.File, error) {
	var files []*ast.File
	for _, name := range names {
		path := filepath.Join(dir, name)
		src, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		if rel, err := filepath.Rel(m.root, path); err == nil {
			path = rel
		}
		file, err := parser.ParseFile(m.fset, path, src, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	return files, nil
}

func (m *module) check(pkg string, files []*ast.File) (*types.Info, error) {
	info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Uses: map[*ast.Ident]types.Object{}, Defs: map[*ast.Ident]types.Object{}}
	conf := types.Config{Importer: m.imports}
	_, err := conf.Check(pkg, m.fset, files, info)
	return info, err
}
