package yamlfile

import (
	"encoding/json"
	"errors"
	"io"
	"slices"
	"sort"
	"strings"

	"go.yaml.in/yaml/v3"

	"dlm/internal/lazy"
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
	parserPrefix  = lazy.Regexp(`^yaml: (line \d+: )?`)
	keyAndValue   = lazy.Regexp(`^\s*(#|$|-|[^\s:]+\s*:(\s|$))`)
	endOfList     = lazy.Regexp(`[\]}]\s*(#.*)?\s*$`)
	foreignLine   = lazy.Regexp("^\\s*(//|```)")
	anchorOrAlias = lazy.Regexp(`^([^#]*[\s\[{,:])?[*&]`)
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
	if problem := knownProblem(err); problem != "" {
		return noticedLine(lines, err), problem
	}
	if at := lineOfQuestionMark(lines, err); at > 0 {
		return at, "a value with ? needs quotes within { } or [ ]"
	}
	line = firstBadLine(lines, err)
	if at := slices.IndexFunc(lines[:line], foreignLine().MatchString); at >= 0 {
		return at + 1, "a // comment or a ``` fence is not YAML; remove it, or start the line with #"
	}
	// A line without its colon parses as a text, and only the next line fails.
	if line > 1 && !keyAndValue().MatchString(lines[line-2]) && !endOfList().MatchString(lines[line-2]) {
		line--
	}
	switch {
	case anchorOrAlias().MatchString(lines[line-1]): // the parser's message would quote the file
		return line, "a value that starts with * or & needs quotes, and an alias needs an anchor on an earlier line"
	case strings.Contains(lines[line-1], "]:"):
		return line, `an IPv6 address needs quotes, as in "[::1]:50051"`
	case !keyAndValue().MatchString(lines[line-1]):
		return line, expectedEntry
	}
	problem = parserPrefix().ReplaceAllString(err.Error(), "")
	return line, "invalid YAML (" + problem + "); check the indentation and the quotes"
}

// knownProblem words the parser's errors that have only one cause, and returns "" for the others.
func knownProblem(err error) string {
	switch parserPrefix().ReplaceAllString(err.Error(), "") {
	case "found incompatible YAML document":
		return "only YAML 1.1 and 1.2 are supported; remove the %YAML line"
	case "found unknown escape character", "did not find expected hexdecimal number":
		return `a backslash in double quotes starts an escape; write / without one, and a backslash as \\`
	case "found invalid Unicode character escape code":
		return `a \u escape is only half of a character; write the character itself, or \U and its 8 digits`
	}
	return ""
}

// lineOfQuestionMark returns the line whose ? has caused the error, or 0. Within brackets, the parser
// takes any unquoted ? for the start of a key.
func lineOfQuestionMark(lines []string, whole error) int {
	persists := func(count int) bool { // if the first lines have no ?
		repaired := strings.ReplaceAll(strings.Join(lines[:count], ""), "?", "x")
		return failsWith(repaired+strings.Join(lines[count:], ""), whole)
	}
	if persists(len(lines)) {
		return 0
	}
	return sort.Search(len(lines), func(count int) bool { return !persists(count) })
}

// maxBacktrackedLines bounds the search for the start of a broken value, since each step parses the file.
const maxBacktrackedLines = 50

// noticedLine returns the end of the shortest beginning that has the error.
func noticedLine(lines []string, whole error) int {
	return sort.Search(len(lines), func(count int) bool { return failsWith(strings.Join(lines[:count], ""), whole) })
}

func failsWith(text string, want error) bool {
	_, err := documents(text)
	return err != nil && err.Error() == want.Error()
}

// firstBadLine goes back from the line where the parser has noticed the error to a beginning that parses.
func firstBadLine(lines []string, whole error) int {
	noticed := noticedLine(lines, whole)
	for line := noticed; line > noticed-maxBacktrackedLines; line-- {
		if _, err := documents(strings.Join(lines[:line-1], "")); err == nil {
			return line
		}
	}
	return noticed
}

const expectedEntry = `expected "KEY: VALUE", with a space after the colon`
