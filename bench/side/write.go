package side

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// What lies in the directory of results.
const (
	ResultsFile = "results.json"
	ProfileFile = "profile.json"
	PlotFile    = "peers.svg"
)

// Write regenerates the plot and the generated parts of the pages from the results in dir.
func Write(dir string, morePages ...string) error {
	files, err := Make(dir, morePages...)
	if err != nil {
		return err
	}
	for _, path := range sortedKeys(files) {
		if err := os.WriteFile(path, []byte(files[path]), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// Make returns what Write writes, by path. The pages are dir + ".md" and morePages. Each part goes
// to the page that has its markers, or else to the end of the last page. Missing pages start empty.
func Make(dir string, morePages ...string) (map[string]string, error) {
	var results Results
	if err := Load(filepath.Join(dir, ResultsFile), &results); err != nil {
		return nil, err
	}
	type part struct{ name, text string }
	parts := []part{
		{"plot", fmt.Sprintf("![Throughput of all services under each workload](%s/%s)\n", filepath.Base(dir), PlotFile)},
		{"summary", results.Summary()},
		{"machine", results.machine()},
		{"setup", results.setup()},
		{"tables", results.tables()},
	}
	var profile Profile
	switch err := Load(filepath.Join(dir, ProfileFile), &profile); {
	case err == nil:
		parts = append(parts, part{"profile", profile.tables()})
	case !errors.Is(err, fs.ErrNotExist):
		return nil, err
	}

	files := map[string]string{filepath.Join(dir, PlotFile): results.plot()}
	pages := append([]string{dir + ".md"}, morePages...)
	for _, page := range pages {
		old, err := os.ReadFile(page)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		files[page] = string(old)
	}
	for _, p := range parts {
		i := slices.IndexFunc(pages, func(page string) bool { return strings.Contains(files[page], begin(p.name)) })
		if i < 0 {
			i = len(pages) - 1
			files[pages[i]] += begin(p.name) + end(p.name) + "\n"
		}
		text, err := splice(files[pages[i]], p.name, p.text)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", pages[i], err)
		}
		files[pages[i]] = text
	}
	return files, nil
}

func begin(name string) string {
	return "<!-- begin " + name + ": made from the results, edits are lost -->\n"
}
func end(name string) string { return "<!-- end " + name + " -->\n" }

// splice replaces what is between the marks of a part.
func splice(doc, name, part string) (string, error) {
	before, rest, ok := strings.Cut(doc, begin(name))
	_, after, ok2 := strings.Cut(rest, end(name))
	if !ok || !ok2 {
		return "", fmt.Errorf("the marks of the part %q are missing:\n%s%s", name, begin(name), end(name))
	}
	return before + begin(name) + "\n" + part + "\n" + end(name) + after, nil
}
