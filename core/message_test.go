package core

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
)

// Release 0.3 recorded the file. While a cluster writes version 3, its members must agree with
// that release on every text, and so on the hash.
func TestVersion3Rejections(t *testing.T) {
	recorded, err := os.ReadFile("testdata/rejections3.txt")
	if err != nil {
		t.Fatal(err)
	}
	want := strings.Split(strings.TrimSuffix(string(recorded), "\n"), "\n")
	got, hashes := rejectionsOf(t, Version3)
	got = append(got, fmt.Sprintf("hashes: %x", hashes))
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			t.Errorf("line %d (see message_v3.go):\n got %s\nwant %s", i+1, got[i], want[i])
		}
	}
	if len(got) != len(want) {
		t.Errorf("got %d lines, want %d", len(got), len(want))
	}
}

// Each pair must be in use: its old wording under version 3, and its current one under version 4.
func TestRewordedRejections(t *testing.T) {
	old, _ := rejectionsOf(t, Version3)
	current, _ := rejectionsOf(t, Version4)
	verb := regexp.MustCompile(`%[a-zA-Z]`)
	occurs := func(format string, lines []string) bool {
		pattern := regexp.MustCompile(verb.ReplaceAllString(regexp.QuoteMeta(format), ".+"))
		return slices.ContainsFunc(lines, pattern.MatchString)
	}
	for _, r := range reworded {
		if !occurs(r.version3, old) || !occurs(r.current, current) {
			t.Errorf("no request provokes %q", r)
		}
	}
	if len(old) != len(current) {
		t.Fatalf("%d rejections under version 3, and %d under version 4", len(old), len(current))
	}
	// Released dlm commands choose their hints by these.
	matched := regexp.MustCompile(`^REASON_INVALID: line |^REASON_LOCK_REVOKED: the lock was revoked: |` +
		`^REASON_INVALID: .*(allowed|at most|shortest)`)
	for i, line := range current {
		if strings.Contains(line, "%!") || matched.MatchString(old[i]) != matched.MatchString(line) {
			t.Errorf("%q has become %q", old[i], line)
		}
	}
}

// Members that word a rejection differently must agree from version 4 on, but on nothing less.
func TestHashIgnoresWording(t *testing.T) {
	for version, ignored := range map[uint64]bool{Version3: false, Version4: true} {
		c, err := New(Config{})
		if err != nil {
			t.Fatal(err)
		}
		x := &transcript{c: c, version: version, seq: map[uint64]uint64{}}
		s := x.open(&dlmv1.Open{})
		request := x.request(s, &dlmv1.Release{Lock: "l", Token: 1})
		recorded := x.apply(1, request)
		x.do(s, &dlmv1.Release{Lock: "m", Token: 1})

		before := c.Hash()
		recorded.Detail = "another release's wording"
		if same := c.Hash() == before; same != ignored {
			t.Errorf("version %d: the hash ignores the wording: %v", version, same)
		}
		restored, err := Restore(c.Snapshot())
		if err != nil {
			t.Fatal(err)
		}
		if a, _ := restored.Lookup(request); a.GetDetail() != recorded.Detail || restored.Hash() != c.Hash() {
			t.Errorf("version %d: the restored table answers %v, or has another hash", version, a)
		}
		for name, field := range map[string]*uint64{"before": &recorded.Stamp, "after": &recorded.Token} {
			before = c.Hash()
			*field++
			if c.Hash() == before {
				t.Errorf("version %d: the hash ignores a field %s the text", version, name)
			}
		}
	}
}
