package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"
)

// typeCheck prints each mutant that does not apply or has a type error, and reports whether there
// is none. It checks the patched packages without their tests, so it misses a patch that breaks
// only a test or an importer.
func typeCheck(ctx context.Context, out io.Writer, goTool, root string, mutants []mutant) (bool, error) {
	began := time.Now()
	t, err := loadTree(ctx, goTool, root, mutants)
	if err != nil {
		return false, err
	}
	broken := 0
	for i := range mutants {
		if ctx.Err() != nil {
			return false, ctx.Err()
		}
		if err := t.check(&mutants[i]); err != nil {
			fmt.Fprintf(out, "%s: %v\n", mutants[i].name, err)
			broken++
		}
	}
	fmt.Fprintf(out, "%d mutants type-checked, %d broken (%.0f s)\n", len(mutants), broken, time.Since(began).Seconds())
	return broken == 0, nil
}

// listed is a package as `go list` describes it.
type listed struct {
	ImportPath, Dir, Export string
	GoFiles, Deps           []string
}

// tree is the unmutated code. All mutants share its export data and parsed files.
type tree struct {
	root      string
	packages  map[string]listed // by import path
	packageOf map[string]string // import path by file
	compiled  types.Importer
	fset      *token.FileSet
	parsed    map[string]*ast.File
}

// loadTree compiles the packages that the mutants patch, or finds them in the build cache.
func loadTree(ctx context.Context, goTool, root string, mutants []mutant) (*tree, error) {
	var dirs []string
	for _, m := range mutants {
		for _, file := range m.files() {
			// A missing file is reported with its mutant.
			if _, err := os.Stat(filepath.Join(root, file)); err == nil {
				dirs = append(dirs, "./"+filepath.Dir(file))
			}
		}
	}
	slices.Sort(dirs)
	args := []string{"list", "-buildvcs=false", "-deps", "-export", "-json=ImportPath,Dir,Export,GoFiles,Deps"}
	cmd := exec.CommandContext(ctx, goTool, append(args, slices.Compact(dirs)...)...)
	var stderr bytes.Buffer
	cmd.Dir, cmd.Stderr = root, &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list of the unmutated code: %w\n%s", err, &stderr)
	}
	t := &tree{
		root:      root,
		packages:  map[string]listed{},
		packageOf: map[string]string{},
		fset:      token.NewFileSet(),
		parsed:    map[string]*ast.File{},
	}
	for in := json.NewDecoder(bytes.NewReader(out)); in.More(); {
		var p listed
		if err := in.Decode(&p); err != nil {
			return nil, err
		}
		t.packages[p.ImportPath] = p
		for _, name := range p.GoFiles {
			t.packageOf[filepath.Join(p.Dir, name)] = p.ImportPath
		}
	}
	t.compiled = importer.ForCompiler(t.fset, "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(t.packages[path].Export)
	})
	return t, nil
}

// check returns the first error in the packages that m patches.
func (t *tree) check(m *mutant) error {
	p := &patchedTree{tree: t, texts: map[string]string{}, checked: map[string]*types.Package{}}
	for _, file := range m.files() {
		name := filepath.Join(t.root, file)
		if t.packageOf[name] == "" {
			return fmt.Errorf("%s is missing or not part of the build", file)
		}
		original, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		p.texts[name], err = m.apply(file, string(original))
		if err != nil {
			return err
		}
		p.patched = append(p.patched, t.packageOf[name])
	}
	for _, path := range p.patched {
		if _, err := p.Import(path); err != nil {
			return err
		}
	}
	return nil
}

// patchedTree is the code as one mutant changes it.
type patchedTree struct {
	*tree
	texts   map[string]string // of the patched files
	patched []string          // the import paths of their packages
	checked map[string]*types.Package
}

// Import implements types.Importer. It checks a package from source if the package is patched or
// depends on a patched one, because its export data would then refer to the unmutated types.
func (p *patchedTree) Import(path string) (*types.Package, error) {
	if pkg := p.checked[path]; pkg != nil {
		return pkg, nil
	}
	source := p.packages[path]
	isPatched := func(path string) bool { return slices.Contains(p.patched, path) }
	if !isPatched(path) && !slices.ContainsFunc(source.Deps, isPatched) {
		return p.compiled.Import(path)
	}
	if _, inProgress := p.checked[path]; inProgress {
		return nil, fmt.Errorf("import cycle through %s", path)
	}
	p.checked[path] = nil
	var files []*ast.File
	for _, name := range source.GoFiles {
		file, err := p.parse(filepath.Join(source.Dir, name))
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	config := types.Config{Importer: p}
	pkg, err := config.Check(path, p.fset, files, nil)
	if err != nil {
		return nil, err
	}
	p.checked[path] = pkg
	return pkg, nil
}

func (p *patchedTree) parse(name string) (*ast.File, error) {
	if text, ok := p.texts[name]; ok {
		return parser.ParseFile(p.fset, name, text, parser.SkipObjectResolution)
	}
	if p.parsed[name] == nil {
		file, err := parser.ParseFile(p.fset, name, nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		p.parsed[name] = file
	}
	return p.parsed[name], nil
}
