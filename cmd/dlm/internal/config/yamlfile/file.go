// Package yamlfile reads YAML and JSON. It returns nodes, which keep a value's text and its line.
// No error quotes a value.
package yamlfile

import (
	"fmt"

	"go.yaml.in/yaml/v3"
)

// File is the name by which errors refer to a file.
type File string

// Errorf returns an error that starts with the file and the line of a node.
func (f File) Errorf(n *yaml.Node, format string, args ...any) error {
	return fmt.Errorf("%s:%d: %s", f, n.Line, fmt.Sprintf(format, args...))
}

// ShapeErrorf is Errorf for a node of the wrong kind or in the wrong place. It appends Form, the
// description of a valid file, because a wrong format causes such errors: CSV parses as a single text,
// and a line that is indented with no-break spaces parses as a key.
func (f File) ShapeErrorf(n *yaml.Node, format string, args ...any) error {
	return fmt.Errorf("%w\n%s", f.Errorf(n, format, args...), Form)
}

// Parse returns the top node of the file's only document, or nil if it is empty.
func (f File) Parse(data []byte) (*yaml.Node, error) {
	all, err := f.Documents(data)
	if err != nil {
		return nil, err
	}
	return f.Only(all)
}

// Only returns the only document, or nil if there is none.
func (f File) Only(all []*yaml.Node) (*yaml.Node, error) {
	switch {
	case len(all) == 0:
		return nil, nil
	case len(all) > 1:
		return nil, f.Errorf(all[1], "a second YAML document starts here; remove the --- before it")
	}
	return all[0], nil
}

// EachEntry calls visit for each entry of a mapping, and refuses a repeated key. That error quotes the
// key, so visit must refuse any key that could be a secret.
func (f File) EachEntry(n *yaml.Node, visit func(key, value *yaml.Node) error) error {
	if IsNull(n) {
		return nil
	}
	if n.Kind == yaml.SequenceNode {
		return f.Errorf(n, `expected "KEY: VALUE", not a list`)
	}
	if n.Kind != yaml.MappingNode {
		return f.ShapeErrorf(n, `expected "KEY: VALUE", with a space after the colon`)
	}
	return merger{f, visit, map[string]bool{}, map[*yaml.Node]bool{}}.walk(n)
}
