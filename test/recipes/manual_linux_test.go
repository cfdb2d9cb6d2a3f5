package recipes

import (
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

var manual = flag.String("manual", "../..", "the checkout whose manual and examples are tested")

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(*manual, name))
	check(t, err)
	return string(text)
}

// A section is the text from one second-level heading to the next, or a page's text before the first.
type section struct {
	t    *testing.T
	text string
}

func readSection(t *testing.T, page, heading string) section {
	t.Helper()
	text, found := readFile(t, page), true
	if heading != "" {
		_, text, found = strings.Cut(text, "\n## "+heading+"\n")
	}
	if !found {
		t.Fatalf("%s has no section %q", page, heading)
	}
	text, _, _ = strings.Cut(text, "\n## ")
	return section{t, text}
}

// says ignores line breaks.
func (s section) says(sentence string) bool {
	return strings.Contains(strings.Join(strings.Fields(s.text), " "), sentence)
}

var codeBlock = regexp.MustCompile("(?ms)^```[a-z]*\n(.*?)^```$")

// block returns the first code block that contains a text.
func (s section) block(containing string) string {
	s.t.Helper()
	for _, m := range codeBlock.FindAllStringSubmatch(s.text, -1) {
		if strings.Contains(m[1], containing) {
			return m[1]
		}
	}
	s.t.Fatalf("no code block contains %q:\n%s", containing, s.text)
	return ""
}

// In a transcript, parentheses stand for a shell of its own.
var transcriptLine = regexp.MustCompile(`^\$ (?:\((.*)\)\s*(?:#.*)?|(.*))$`)

// command returns the first line of a code block that contains a text, without a prompt.
func (s section) command(containing string) string {
	s.t.Helper()
	for line := range strings.Lines(s.block(containing)) {
		if strings.Contains(line, containing) {
			return transcriptLine.ReplaceAllString(strings.TrimSpace(line), "$1$2")
		}
	}
	return ""
}

// yaml decodes the block that contains a text.
func (s section) yaml(containing string, into any) {
	s.t.Helper()
	check(s.t, yaml.Unmarshal([]byte(s.block(containing)), into))
}

// withWork puts the test's program in the place of a recipe's stand-in for work. A recipe without the
// stand-in gets the work after its line that contains the text in after.
func withWork(script, standIn, after string) string {
	if strings.Contains(script, standIn) {
		return strings.Replace(script, standIn, "./work", 1)
	}
	line := regexp.MustCompile(`(?m)^.*` + regexp.QuoteMeta(after) + `.*$`)
	return line.ReplaceAllString(script, "$0\n./work")
}

var ttlSetting = regexp.MustCompile(`(--ttl |"ttl": "|\bttl=)\d+[smh]?`)

func withLongTTL(script string) string {
	return ttlSetting.ReplaceAllStringFunc(script, func(setting string) string {
		if strings.HasPrefix(setting, "ttl=") {
			return "ttl=3600"
		}
		return ttlSetting.ReplaceAllString(setting, "${1}1h")
	})
}
