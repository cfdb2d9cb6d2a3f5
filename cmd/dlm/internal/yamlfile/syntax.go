package yamlfile

import (
	"encoding/json"
	"errors"
	"io"
	"regexp"
	"slices"
	"sort"
	"strings"

	"go.yaml.in/yaml/v3"
)

// documents returns the top node of each YAML document that is not empty.
func documents(text string) (all []*yaml.Node, err error) {
	decoder := yaml.NewDecoder(strings.NewReader(text))
	for {
		var document yaml.Node
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			return all, nil
		}
		if err != nil {
			return nil, err
		}
		all = append(all, slices.DeleteFunc(document.Content, IsNull)...)
	}
}

// IsNull reports whether a node is empty, "null" or "~".
func IsNull(n *yaml.Node) bool { return n.ShortTag() == "!!null" }

var (
	parserPrefix  = regexp.MustCompile(`^yaml: (line \d+: )?`)
	keyAndValue   = regexp.MustCompile(`^\s*(#|$|-|[^\s:]+\s*:(\s|$))`)
	endOfList     = regexp.MustCompile(`[\]}]\s*(#.*)?\s*$`)
	anchorOrAlias = regexp.MustCompile(`^([^#]*[\s\[{,:])?[*&]`)
)

// syntaxError locates and words the parser's error. The parser's own line is often that of the
// enclosing block, or missing. The line after the longest beginning that parses is more exact.
func syntaxError(text string, err error) (line int, problem string) {
	lines := slices.Collect(strings.Lines(text))
	if strings.TrimSpace(lines[0]) == "{" { // JSON, of which no beginning parses
		if bad, ok := errors.AsType[*json.SyntaxError](json.Unmarshal([]byte(text), new(any))); ok {
			return 1 + strings.Count(text[:bad.Offset-1], "\n"), "invalid JSON; check the commas, quotes and brackets"
		}
	}
	line = firstBadLine(lines, err)
	// A line without its colon parses as a text, and only the next line fails.
	if line > 1 && !keyAndValue.MatchString(lines[line-2]) && !endOfList.MatchString(lines[line-2]) {
		line--
	}
	switch {
	case anchorOrAlias.MatchString(lines[line-1]): // the parser's message would quote the file
		return line, "a value that starts with * or & needs quotes, and an alias needs an anchor on an earlier line"
	case strings.Contains(lines[line-1], "]:"):
		return line, `an IPv6 address needs quotes, as in "[::1]:50051"`
	case !keyAndValue.MatchString(lines[line-1]):
		return line, expectedEntry
	}
	problem = parserPrefix.ReplaceAllString(err.Error(), "")
	return line, "invalid YAML (" + problem + "); check the indentation and the quotes"
}

// maxBacktrackedLines bounds the search for the start of a broken value, since each step parses the file.
const maxBacktrackedLines = 50

// firstBadLine finds the shortest beginning that has the error, and goes back to one that parses.
func firstBadLine(lines []string, whole error) int {
	parse := func(count int) error {
		_, err := documents(strings.Join(lines[:count], ""))
		return err
	}
	noticed := sort.Search(len(lines), func(count int) bool {
		err := parse(count)
		return err != nil && err.Error() == whole.Error()
	})
	for line := noticed; line > noticed-maxBacktrackedLines; line-- {
		if parse(line-1) == nil {
			return line
		}
	}
	return noticed
}

const expectedEntry = `expected "KEY: VALUE", with a space after the colon`
