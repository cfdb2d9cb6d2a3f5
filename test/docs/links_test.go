package docs

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"dlm/test/kit/testsize"
)

var (
	link        = regexp.MustCompile(`\]\(([^)#\s]*)(?:#([^)\s]*))?\)`)
	heading     = regexp.MustCompile(`(?m)^#+ (.*)$`)
	punctuation = regexp.MustCompile(`[^\pL\pN _-]`)
)

// anchors returns the fragment of each heading, as GitHub derives it.
func anchors(page []byte) (all []string) {
	seen := map[string]int{}
	for _, m := range heading.FindAllSubmatch(block.ReplaceAll(page, nil), -1) {
		name := strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(string(m[1])), ""), " ", "-")
		if seen[name]++; seen[name] > 1 {
			name = fmt.Sprintf("%s-%d", name, seen[name]-1)
		}
		all = append(all, name)
	}
	return all
}

// brokenLinks follows all relative links from README.md, from page to page, and returns those
// whose file or heading is missing, and the pages that it reached.
func brokenLinks(tree fs.FS) (broken, pages []string) {
	pages = []string{"README.md"}
	for i := 0; i < len(pages); i++ {
		page := pages[i]
		text, err := fs.ReadFile(tree, page)
		if err != nil {
			return append(broken, err.Error()), pages
		}
		for _, m := range link.FindAllStringSubmatch(block.ReplaceAllString(string(text), ""), -1) {
			file, anchor := m[1], m[2]
			if strings.Contains(file, "://") {
				continue
			}
			target := page
			if file != "" {
				target = filepath.Join(filepath.Dir(page), file)
			}
			if _, err := fs.Stat(tree, target); err != nil {
				broken = append(broken, page+": no file "+target)
				continue
			}
			if strings.HasSuffix(target, ".md") && !slices.Contains(pages, target) {
				pages = append(pages, target)
			}
			if anchor == "" {
				continue
			}
			if content, _ := fs.ReadFile(tree, target); !slices.Contains(anchors(content), anchor) {
				broken = append(broken, page+": no heading "+target+"#"+anchor)
			}
		}
	}
	return broken, pages
}

// Every link resolves, and every page of docs/ can be reached from the README, both in the
// checkout and in the copy that is installed.
func TestLinks(t *testing.T) {
	installed := t.TempDir()
	if out, err := exec.Command(filepath.Join(root, "scripts/manual"), installed).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	manual, err := fs.Glob(os.DirFS(root), "docs/*.md")
	if err != nil || len(manual) == 0 {
		t.Fatalf("no pages: %v", err)
	}
	for name, dir := range map[string]string{"checkout": root, "installed": installed} {
		t.Run(name, func(t *testing.T) {
			if dir == installed {
				testsize.Slow(t)
			}
			broken, reached := brokenLinks(os.DirFS(dir))
			for _, b := range broken {
				t.Error(b)
			}
			for _, page := range manual {
				if !slices.Contains(reached, page) {
					t.Errorf("no link leads to %s", page)
				}
			}
		})
	}
}

func TestContentsListEveryPage(t *testing.T) {
	listed := []string{"README.md"}
	for _, m := range link.FindAllStringSubmatch(read(t, "docs/README.md"), -1) {
		listed = append(listed, m[1])
	}
	pages, err := fs.Glob(os.DirFS(filepath.Join(root, "docs")), "*.md")
	check(t, err)
	for _, page := range pages {
		if !slices.Contains(listed, page) {
			t.Errorf("docs/README.md does not list %s", page)
		}
	}
}

func TestBrokenLinksAreFound(t *testing.T) {
	broken, _ := brokenLinks(fstest.MapFS{
		"README.md": {Data: []byte("[a](docs/a.md#1-use-dlm-lock) [b](docs/a.md#comment) [c](https://example.com/#x)")},
		"docs/a.md": {Data: []byte("## 1. Use `dlm lock`\n```sh\n# comment\n```\n[up](../README.md) [gone](b.md) [here](#nowhere)")},
	})
	want := []string{"README.md: no heading docs/a.md#comment", "docs/a.md: no file docs/b.md", "docs/a.md: no heading docs/a.md#nowhere"}
	if !slices.Equal(broken, want) {
		t.Errorf("got %q, want %q", broken, want)
	}
}
