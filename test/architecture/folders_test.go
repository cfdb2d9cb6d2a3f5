package architecture

import (
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// folderGraph maps each top-level folder to the other folders that it imports, and those to one
// import that shows it.
type folderGraph map[string]map[string]string

// add records that the package pkg imports path.
func (g folderGraph) add(pkg, path string) {
	from, to := topFolder(pkg), topFolder(path)
	if !isOurs(path) || from == to {
		return
	}
	if g[from] == nil {
		g[from] = map[string]string{}
	}
	g[from][to] = pkg + " imports " + path
}

func topFolder(pkg string) string {
	folder, _, _ := strings.Cut(strings.TrimPrefix(pkg, "dlm/"), "/")
	return folder
}

// cycle returns imports that lead from a folder back to itself, or nil if there are none.
func (g folderGraph) cycle() []string {
	for _, folder := range slices.Sorted(maps.Keys(g)) {
		imports := g.path(folder, folder, map[string]bool{})
		if imports != nil {
			return imports
		}
	}
	return nil
}

// path returns imports that lead from one folder to another through unvisited folders, or nil.
func (g folderGraph) path(from, to string, visited map[string]bool) []string {
	for _, next := range slices.Sorted(maps.Keys(g[from])) {
		if next == to {
			return []string{g[from][next]}
		}
		if visited[next] {
			continue
		}
		visited[next] = true
		rest := g.path(next, to, visited)
		if rest != nil {
			return append([]string{g[from][next]}, rest...)
		}
	}
	return nil
}

// TestFoldersPointOneWay finds cycles that the compiler accepts, because they pass through
// different packages of one folder.
func TestFoldersPointOneWay(t *testing.T) {
	m := load(t)
	g := folderGraph{}
	for _, p := range m.packages {
		files, err := m.files(p.Dir, slices.Concat(p.GoFiles, p.CgoFiles, nonTests(p.IgnoredGoFiles)))
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			for _, spec := range file.Imports {
				path, err := strconv.Unquote(spec.Path.Value)
				if err != nil {
					t.Fatal(err)
				}
				g.add(p.ImportPath, path)
			}
		}
	}
	if g["client"]["internal"] == "" {
		t.Fatal("client seems not to import internal: the check looks at nothing")
	}
	if imports := g.cycle(); imports != nil {
		t.Errorf("top-level folders depend on each other:\n%s", strings.Join(imports, "\n"))
	}
	for _, folder := range slices.Sorted(maps.Keys(g["internal"])) {
		t.Errorf("%s: internal holds only what the other folders build on", g["internal"][folder])
	}
}

func TestFolderCycleIsFound(t *testing.T) {
	g := folderGraph{}
	g.add("dlm/a", "dlm/a/below")
	g.add("dlm/a", "dlm/b/low")
	g.add("dlm/b/high", "dlm/c")
	g.add("dlm/c", "dlm/d")
	if got := g.cycle(); got != nil {
		t.Fatalf("found a cycle where there is none: %q", got)
	}
	g.add("dlm/d", "dlm/b/low")
	want := []string{"dlm/b/high imports dlm/c", "dlm/c imports dlm/d", "dlm/d imports dlm/b/low"}
	if got := g.cycle(); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestInternalNamesAreUnique keeps a name such as probe from meaning several things.
func TestInternalNamesAreUnique(t *testing.T) {
	byName := map[string]string{}
	for _, p := range load(t).packages {
		if !strings.Contains(p.ImportPath, "/internal/") {
			continue
		}
		name := filepath.Base(p.ImportPath)
		if other, isTaken := byName[name]; isTaken {
			t.Errorf("%s has the same name as %s", p.ImportPath, other)
		}
		byName[name] = p.ImportPath
	}
}
