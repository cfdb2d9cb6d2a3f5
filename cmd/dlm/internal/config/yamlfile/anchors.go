package yamlfile

import (
	"strings"

	"go.yaml.in/yaml/v3"
)

func resolve(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

// Items returns the elements of a list, or else the node itself, with aliases resolved.
func Items(n *yaml.Node) (all []*yaml.Node) {
	if n.Kind != yaml.SequenceNode {
		return []*yaml.Node{n}
	}
	for _, item := range n.Content {
		all = append(all, resolve(item))
	}
	return all
}

// OnlyDefinesAnchors reports whether an unknown key at the top exists only to define YAML anchors that
// the rest of the file uses. Compose files start such a key with "x-", and CI files with a dot.
func OnlyDefinesAnchors(key, value *yaml.Node) bool {
	anchored := value.Anchor != "" && value.Kind != yaml.ScalarNode
	return anchored || strings.HasPrefix(key.Value, "x-") || strings.HasPrefix(key.Value, ".")
}

// merger lists the entries of a mapping and of those that it merges with <<. The first of each key wins.
type merger struct {
	File
	visit    func(key, value *yaml.Node) error
	keys     map[string]bool
	mappings map[*yaml.Node]bool // each is read once, so a cycle ends
}

func (m merger) walk(n *yaml.Node) error {
	if m.mappings[n] {
		return nil
	}
	m.mappings[n] = true
	var merged []*yaml.Node
	lines := map[string]int{}
	for i := 0; i < len(n.Content); i += 2 {
		key, value := resolve(n.Content[i]), resolve(n.Content[i+1])
		if key.ShortTag() == "!!merge" {
			for _, source := range Items(value) {
				if source.Kind != yaml.MappingNode {
					return m.Errorf(key, `<< takes the alias of "KEY: VALUE" lines, or a list of such aliases`)
				}
				merged = append(merged, source)
			}
			continue
		}
		if first, repeated := lines[key.Value]; repeated {
			return m.Errorf(key, "%q is already on line %d; remove one of them", key.Value, first)
		}
		lines[key.Value] = key.Line
		if m.keys[key.Value] {
			continue
		}
		m.keys[key.Value] = true
		if err := m.visit(key, value); err != nil {
			return err
		}
	}
	for _, source := range merged {
		if err := m.walk(source); err != nil {
			return err
		}
	}
	return nil
}
