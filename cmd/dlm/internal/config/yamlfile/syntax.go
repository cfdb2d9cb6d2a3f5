package yamlfile

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"dlm/internal/lazy"
)

// Form describes a valid file. It ends each error that a wrong format, encoding or indentation can cause.
const Form = "The file must be YAML or JSON, not CSV or a spreadsheet, and in UTF-8, or in UTF-16 with a\n" +
	"byte order mark. Indent and separate with plain spaces, not with tabs or no-break spaces."

const quoteAdvice = `A value with : ? * & @ or a bracket may need single quotes, as in '[::1]:50051'.`

// anchorName matches the only part of a file that the parser's errors quote. Documents removes it,
// because a secret that starts with * parses as the name of an anchor.
var anchorName = lazy.Regexp(`anchor '.*'`)

// Documents returns the top node of each document that is not empty. The YAML parser detects the
// encoding, UTF-8 or UTF-16.
func (f File) Documents(data []byte) (all []*yaml.Node, err error) {
	decoder := yaml.NewDecoder(strings.NewReader(asYAML11(string(data))))
	for {
		var document yaml.Node
		err := decoder.Decode(&document)
		switch {
		case errors.Is(err, io.EOF):
			return all, nil
		case err != nil:
			problem := anchorName().ReplaceAllString(err.Error(), "anchor")
			return nil, fmt.Errorf("%s: %s\n%s\n%s", f, problem, Form, quoteAdvice)
		}
		all = append(all, slices.DeleteFunc(document.Content, IsNull)...)
	}
}

// IsNull reports whether a node is empty, "null" or "~".
func IsNull(n *yaml.Node) bool { return n.ShortTag() == "!!null" }
