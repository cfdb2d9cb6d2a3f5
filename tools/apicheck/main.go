// Apicheck prints the incompatible changes between two versions of a module's packages, and exits
// with 1 if there are any:
//
//	apicheck OLD_DIR NEW_DIR IMPORT_PATH...
//
// Package apidiff decides what is compatible. Its own command is not enough, because it compares
// a type of another package by name only: it rejects a type that moved and left an alias, and it
// misses changes behind an alias.
package main

import (
	"bytes"
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
)

func main() {
	if len(os.Args) < 4 {
		fmt.Fprintln(os.Stderr, "usage: apicheck OLD_DIR NEW_DIR IMPORT_PATH...")
		os.Exit(2)
	}
	changes, err := incompatible(os.Args[1], os.Args[2], os.Args[3:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "apicheck:", err)
		os.Exit(2)
	}
	if len(changes) > 0 {
		fmt.Println(strings.Join(changes, "\n"))
		os.Exit(1)
	}
}

// incompatible returns a line for each incompatible change in the stable packages.
func incompatible(oldDir, newDir string, stable []string) ([]string, error) {
	before, err := load(oldDir, stable)
	if err != nil {
		return nil, err
	}
	all := slices.Sorted(maps.Keys(before.packages))
	after, err := load(newDir, all)
	if err != nil {
		return nil, err
	}
	// The stable packages adopt first, so that apidiff compares all their types in full.
	for _, path := range slices.Concat(stable, all) {
		adoptTypes(before, after, path)
	}
	var changes []string
	for _, path := range stable {
		if before.packages[path] == nil {
			return nil, fmt.Errorf("%s is missing or does not compile in %s", path, oldDir)
		}
		if after.packages[path] == nil {
			changes = append(changes, path+": removed, or does not compile")
			continue
		}
		for _, change := range apidiff.Changes(before.packages[path], after.packages[path]).Changes {
			if !change.Compatible {
				changes = append(changes, path+": "+change.Message)
			}
		}
	}
	return changes, nil
}

// version is one version of the module.
type version struct {
	packages map[string]*types.Package // by import path; only the module's own
	adopted  map[*types.TypeName]bool
}

// adoptTypes makes a package, in both versions, the owner of each type that it used to export.
func adoptTypes(before, after *version, path string) {
	was, is := before.packages[path], after.packages[path]
	if was == nil || is == nil {
		return
	}
	for _, name := range was.Scope().Names() {
		if token.IsExported(name) {
			before.adopt(was, name)
			after.adopt(is, name)
		}
	}
}

// adopt relabels the type that pkg calls name as if pkg declared it, even if name is an alias. A
// type with several names keeps the first label. Types of other modules keep their own.
func (v *version) adopt(pkg *types.Package, name string) {
	exported, ok := pkg.Scope().Lookup(name).(*types.TypeName)
	if !ok {
		return
	}
	named, ok := types.Unalias(exported.Type()).(*types.Named)
	if !ok {
		return
	}
	declared := named.Obj()
	inModule := declared.Pkg() != nil && v.packages[declared.Pkg().Path()] != nil
	if !inModule || v.adopted[declared] {
		return
	}
	v.adopted[declared] = true
	// Every use of the type points to this object, so overwriting it relabels them all.
	*declared = *types.NewTypeName(declared.Pos(), pkg, name, declared.Type())
}

// load reads the packages and their dependencies, except those that are missing or do not compile.
func load(dir string, paths []string) (*version, error) {
	const format = `{{if and .Export .Module .Module.Main}}{{.ImportPath}} {{.Export}}{{end}}`
	// With -trimpath, the build cache serves the same sources in any directory.
	args := []string{"list", "-e", "-trimpath", "-buildvcs=false", "-deps", "-export", "-f", format}
	cmd := exec.Command("go", append(args, paths...)...)
	var stderr bytes.Buffer
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list in %s: %w\n%s", dir, err, &stderr)
	}
	exports := map[string]string{}
	for line := range strings.Lines(string(out)) {
		path, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		exports[path] = file
	}
	compiled := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(exports[path])
	})
	v := &version{packages: map[string]*types.Package{}, adopted: map[*types.TypeName]bool{}}
	for path := range exports {
		v.packages[path], err = compiled.Import(path)
		if err != nil {
			return nil, err
		}
	}
	return v, nil
}
