package yamlfile

import (
	"encoding/json"
	"fmt"
	"strings"
	"unicode/utf8"

	"dlm/internal/lazy"
)

// The parser knows only YAML 1.1. This file translates what other programs export as YAML 1.2 or JSON.

var (
	version12  = lazy.Regexp(`\A((?:[ ]*(?:#.*)?\r?\n)*%YAML[ \t]+)1\.2\b`)
	jsonEscape = lazy.Regexp(`(?i)\\ud[89ab]..\\ud[c-f]..|\\.`)
)

// asYAML11 translates a file for the parser, and keeps its line numbers. The two versions of YAML infer
// types differently, but that does not matter, because all values are read as text.
func asYAML11(text string) string {
	text = strings.TrimPrefix(text, "\ufeff")
	if json.Valid([]byte(text)) { // so every backslash is in a string
		return jsonEscape().ReplaceAllStringFunc(text, yamlEscape)
	}
	return version12().ReplaceAllString(text, "${1}1.1")
}

// yamlEscape translates one escape of JSON, or a surrogate pair of two.
func yamlEscape(escape string) string {
	var decoded string
	if err := json.Unmarshal([]byte(`"`+escape+`"`), &decoded); err != nil {
		return escape // only the start of a \u escape, which YAML shares
	}
	r, _ := utf8.DecodeRuneInString(decoded)
	return fmt.Sprintf(`\U%08X`, r)
}
