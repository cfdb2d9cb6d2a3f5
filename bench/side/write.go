package side

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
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
	results, parts, err := sections(dir)
	if err != nil {
		return nil, err
	}
	dir = filepath.Clean(dir)
	files := map[string]string{filepath.Join(dir, PlotFile): results.plot()}
	pages := append([]string{dir + ".md"}, morePages...)
	for _, page := range pages {
		old, err := os.ReadFile(page)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		files[page] = string(old)
		for _, m := range beginMark.FindAllStringSubmatch(files[page], -1) {
			if !slices.ContainsFunc(parts, func(s section) bool { return s.name == m[1] }) {
				return nil, fmt.Errorf("%s shows %q, for which %s has no results", page, m[1], dir)
			}
		}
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

// section is generated text, and the name in its marks.
type section struct{ name, text string }

// sections returns the one-server results in dir, and all text that dir's results make. It holds
// either a whole Report, or one comparison and perhaps a profile.
func sections(dir string) (*Results, []section, error) {
	report, err := LoadReport(dir)
	if err != nil {
		return nil, nil, err
	}
	if report != nil {
		general := report.One.usable().subset(General())
		java, err := JavaSection(dir)
		return general, slices.Concat(general.sections(dir), report.sections(), []section{{Java.Name, java}}), err
	}
	var results Results
	if err := Load(filepath.Join(dir, ResultsFile), &results); err != nil {
		return nil, nil, err
	}
	all := append(results.sections(dir), section{"tables", results.tables()}, section{"machine", results.machine()})
	var profile Profile
	switch err := Load(filepath.Join(dir, ProfileFile), &profile); {
	case err == nil:
		all = append(all, section{"profile", profile.tables()})
	case !errors.Is(err, fs.ErrNotExist):
		return nil, nil, err
	}
	return &results, all, nil
}

func (r *Results) sections(dir string) []section {
	return []section{
		{"plot", fmt.Sprintf("![Throughput of all services under each workload](%s/%s)\n", filepath.Base(dir), PlotFile)},
		{"summary", r.oneServer()},
		{"setup", r.setup()},
	}
}

var beginMark = regexp.MustCompile(`<!-- begin (\w+):`)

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
