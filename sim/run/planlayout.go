package run

import (
	"bytes"
	"encoding/json"
	"regexp"
	"strings"
)

// recordList matches the first line of a list of operations, faults or network hits.
var recordList = regexp.MustCompile(`^ *"(Ops|Faults|Only)": \[$`)

// layOut formats the JSON of a plan file with one operation, fault or network hit per line. Every
// other field has a line of its own.
func layOut(text []byte) ([]byte, error) {
	var indented, out bytes.Buffer
	if err := json.Indent(&indented, bytes.TrimSpace(text), "", " "); err != nil {
		return nil, err
	}
	lines := strings.Split(indented.String(), "\n")
	for len(lines) > 0 {
		line := lines[0]
		lines = lines[1:]
		out.WriteString(line + "\n")
		for recordList.MatchString(line) && indentation(lines[0]) > indentation(line) {
			n := valueLines(lines)
			out.WriteString(joinLines(lines[:n]) + "\n")
			lines = lines[n:]
		}
	}
	return out.Bytes(), nil
}

func indentation(line string) int { return len(line) - len(strings.TrimLeft(line, " ")) }

// valueLines returns the number of lines of the JSON value that begins in the first line.
func valueLines(lines []string) int {
	n := 1
	for indentation(lines[n]) > indentation(lines[0]) {
		n++
	}
	if n > 1 {
		n++ // the closing bracket
	}
	return n
}

// joinLines puts indented JSON on one line, with a space after each comma.
func joinLines(lines []string) string {
	joined := lines[0]
	for _, line := range lines[1:] {
		if strings.HasSuffix(joined, ",") {
			joined += " "
		}
		joined += strings.TrimLeft(line, " ")
	}
	return joined
}
