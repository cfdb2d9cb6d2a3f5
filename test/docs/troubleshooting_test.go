package docs

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

var codeSpan = regexp.MustCompile("`([^`]+)`")

// symptoms returns the code spans in the first column of the tables that have the given title there.
func symptoms(t *testing.T, title string) (all []string) {
	for _, table := range strings.Split(read(t, "docs/troubleshooting.md"), "\n\n") {
		if !strings.HasPrefix(table, "| "+title+" |") {
			continue
		}
		for row := range strings.Lines(table) {
			for _, m := range codeSpan.FindAllStringSubmatch(strings.Split(row, "|")[1], -1) {
				all = append(all, m[1])
			}
		}
	}
	if len(all) == 0 {
		t.Fatalf("no table of %ss", title)
	}
	return all
}

func TestTroubleshootingQuotesRealMessages(t *testing.T) {
	pathspecs := []string{":!*_test.go", ":!*.pb.go"}
	for _, dir := range []string{"cmd/dlm", "cmd/server", "client", "core", "grpcserver", "internal", "replica", "wal"} {
		pathspecs = append(pathspecs, dir+"/*.go")
	}
	literals := sourceLines(t, `^[^/]*"`, pathspecs...)
	for _, message := range symptoms(t, "message") {
		fromGo := strings.HasPrefix(message, "x509: ")
		if !fromGo && !strings.Contains(literals, message) {
			t.Errorf("no program says %q", message)
		}
	}
}

func TestTroubleshootingCoversEveryAlert(t *testing.T) {
	var shipped []string
	for _, m := range regexp.MustCompile(`- alert: (\w+)`).FindAllStringSubmatch(read(t, "deploy/alerts.yml"), -1) {
		shipped = append(shipped, m[1])
	}
	listed := symptoms(t, "alert")
	slices.Sort(shipped)
	slices.Sort(listed)
	if !slices.Equal(listed, shipped) {
		t.Errorf("the page lists %q, and the alerts are %q", listed, shipped)
	}
}
