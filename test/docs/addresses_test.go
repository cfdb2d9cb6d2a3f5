package docs

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
)

// releasedAddresses are named by the messages, units, charts and API comments of releases, which
// stay in use. Never remove one.
const releasedAddresses = `
	docs/benchmarks.md docs/certificates.md docs/guarantees.md docs/kubernetes.md docs/operations.md
	docs/recovery.md docs/security.md docs/upgrading.md docs/workloads.md share/doc/dlm/operations.md
	"Maintenance" in docs/kubernetes.md, "Other languages" in docs/client.md`

// address matches a page, with a heading before it or an anchor after it.
var address = regexp.MustCompile(`(?:"([A-Z][\w ]+)" (?:in|of) )?(?:(docs/[\w-]+\.md)|doc/dlm/([\w-]+\.md))(?:#([\w-]+))?`)

// The installed manual has every page and heading that a release or today's source names.
func TestNamedAddresses(t *testing.T) {
	installed := t.TempDir()
	check(t, exec.Command(filepath.Join(root, "scripts/manual"), installed).Run())
	source := sourceLines(t, `\.md`, ":!*.md", ":!test/docs")
	for _, m := range address.FindAllStringSubmatch(source+releasedAddresses, -1) {
		title, page, anchor := m[1], m[2]+m[3], m[4]
		if title != "" {
			anchor = anchors([]byte("# " + title))[0]
		}
		text, err := os.ReadFile(filepath.Join(installed, page))
		if err != nil {
			t.Errorf("%s: no such page", m[0])
		} else if anchor != "" && !slices.Contains(anchors(text), anchor) {
			t.Errorf("%s: no such heading", m[0])
		}
	}
}
