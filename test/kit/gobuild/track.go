package gobuild

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// Track makes the test's cached result depend on the sources of the packages and of all that they
// import. It is for a test that has another command build them, such as make.
func (c Command) Track(t testing.TB, packages ...string) {
	t.Helper()
	out := c.run(t, []string{"list", "-deps", "-json=Dir,Module,EmbedFiles"}, packages)
	var paths []string
	for list := json.NewDecoder(bytes.NewReader(out)); list.More(); {
		var p listedPackage
		check(t, list.Decode(&p))
		paths = append(paths, p.inputs()...)
	}
	slices.Sort(paths)
	for _, path := range slices.Compact(paths) {
		f, err := os.Open(fromTestDir(t, path))
		check(t, err)
		check(t, f.Close())
	}
}

type listedPackage struct {
	Dir        string
	Module     *listedModule // nil in the standard library
	EmbedFiles []string
}

type listedModule struct {
	Main    bool
	Replace *listedModule
	GoMod   string
}

// inputs returns what to open. A directory stands for the name, size and time of each entry, so it
// also covers files that are added later.
func (p listedPackage) inputs() []string {
	if p.Module == nil {
		return nil // another Go changes the test's binary too
	}
	if !p.Module.Main && p.Module.Replace == nil {
		return nil // the main module's go.mod pins it
	}
	paths := []string{p.Module.GoMod, p.Dir}
	for _, file := range p.EmbedFiles {
		for dir := filepath.Dir(file); dir != "."; dir = filepath.Dir(dir) {
			paths = append(paths, filepath.Join(p.Dir, dir))
		}
	}
	return paths
}

// fromTestDir spells a path as TESTDIR/../../PATH. The go command ignores a path that does not begin
// with the test's module, which would hide the server from the tests of the other modules.
func fromTestDir(t testing.TB, path string) string {
	t.Helper()
	dir, err := os.Getwd()
	check(t, err)
	physical, err := filepath.EvalSymlinks(dir)
	check(t, err)
	relative, err := filepath.Rel(physical, path)
	check(t, err)
	return dir + string(filepath.Separator) + relative // filepath.Join would resolve the dots
}
