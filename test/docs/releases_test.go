package docs

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// releasesPages are the only pages that may name releases and commits.
var releasesPages = []string{"CHANGELOG.md", "docs/upgrading.md"}

// exampleCommit is no real commit. It appears in sample output.
const exampleCommit = "1a2b3c4"

var (
	hexWord   = regexp.MustCompile(`\b(?:[0-9a-f]{7,12}|[0-9a-f]{40})\b`)
	release   = regexp.MustCompile(`(?i)\b(?:(?:release|version|dlm)s?\s+v?0\.\d|(?:earlier|older|previous)\s+releases?\b|commit\s+\d{7})`)
	generated = regexp.MustCompile(`(?s)<!-- begin .*?<!-- end `)
)

// releasesIn returns the commit hashes and releases that a text mentions outside generated tables.
func releasesIn(text string) []string {
	text = generated.ReplaceAllString(text, "")
	found := release.FindAllString(text, -1)
	for _, word := range hexWord.FindAllString(text, -1) {
		mixed := strings.ContainsAny(word, "abcdef") && strings.ContainsAny(word, "0123456789")
		if mixed && word != exampleCommit {
			found = append(found, word)
		}
	}
	return found
}

func TestOnlyUpgradingNamesReleases(t *testing.T) {
	for _, page := range sources(t, "*.md") {
		if slices.Contains(releasesPages, page) {
			continue
		}
		if found := releasesIn(readSource(t, page)); len(found) > 0 {
			t.Errorf("%s mentions %q: move that to docs/upgrading.md", page, found)
		}
	}
}

func TestReleasesAreFound(t *testing.T) {
	got := releasesIn("Version 0.3 (38d67e4) and earlier\nreleases defaced 1048576 locks in 0.1 s, on 902a6e70f9134772.")
	if want := []string{"Version 0.3", "earlier\nreleases", "38d67e4"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
