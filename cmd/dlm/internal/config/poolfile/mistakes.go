package poolfile

import (
	"go.yaml.in/yaml/v3"

	"dlm/cmd/dlm/internal/config/yamlfile"
)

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
