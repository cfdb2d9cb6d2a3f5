package poolfile

import (
	"bytes"
	"fmt"
	"strings"

	"go.yaml.in/yaml/v3"

	"dlm/cmd/dlm/internal/yamlfile"
	"dlm/internal/lazy"
)

// This file recognizes files of the wrong shape, for which an error about one line would mislead.

var (
	inventoryKey = lazy.Regexp(`\b(pool|slots)["']?\s*[:=]`)
	tableRow     = lazy.Regexp(`(?m)^[^#:{\[\n]*[^#:{\[\s][,;\t]`)
)

const zipMagic = "PK\x03\x04" // workbooks are ZIP files

// refuseTable returns an error for a spreadsheet, or for its export.
func refuseTable(path string, data []byte) error {
	const format = `%s looks like %s, but an inventory is YAML or JSON: ` +
		`"pool: NAME", "slots:", and a line like %q for each row`
	if bytes.HasPrefix(data, []byte(zipMagic)) {
		return fmt.Errorf(format, path, "a spreadsheet or an archive", exampleSlot)
	}
	text := yamlfile.Text(data)
	if !inventoryKey().MatchString(text) && tableRow().MatchString(strings.TrimSpace(text)) {
		return fmt.Errorf(format, path, "a CSV table", exampleSlot)
	}
	return nil
}

const onePoolPerFile = "a file describes one pool, so give each pool its own file"

// refuseSeveralPools returns an error for a second pool: in another document, in a list, or appended.
func (p parser) refuseSeveralPools(documents []*yaml.Node) error {
	found := false
	for i, document := range documents {
		for _, key := range poolKeys(document) {
			switch {
			case found && i > 0:
				return p.Errorf(document, "a second YAML document starts here, with another pool; "+onePoolPerFile)
			case found:
				return p.Errorf(key, "a second pool starts here; "+onePoolPerFile)
			}
			found = true
		}
	}
	return nil
}

// poolKeys returns each key "pool" of a mapping, or of a list of mappings.
func poolKeys(document *yaml.Node) (keys []*yaml.Node) {
	for _, item := range yamlfile.Items(document) {
		if item.Kind != yaml.MappingNode {
			continue
		}
		for i := 0; i < len(item.Content); i += 2 {
			if key := item.Content[i]; key.Value == "pool" {
				keys = append(keys, key)
			}
		}
	}
	return keys
}
