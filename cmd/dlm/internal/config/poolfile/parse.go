// Package poolfile reads and writes the inventory files of `dlm pools apply`.
package poolfile

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"dlm/client"
	"dlm/cmd/dlm/internal/config/yamlfile"
	"dlm/internal/inventory"
)

// Inventory is the content of a file.
type Inventory struct {
	Pool  string
	Slots []client.SlotSpec
}

type parser struct {
	yamlfile.File
	hasEscapes bool // the file has \u escapes, so a program wrote it: keep double-quoted values exact
}

// Parse reads a file, and applies all rules that do not depend on the cluster. Errors start with path.
func Parse(path string, data []byte) (v Inventory, err error) {
	p := parser{yamlfile.File(path), bytes.Contains(data, []byte(`\u`))}
	top, err := p.document(data)
	if err != nil {
		return v, err
	}
	if top == nil {
		return v, fmt.Errorf(`%s is empty; it needs the keys "pool" and "slots"`, path)
	}
	err = p.EachEntry(top, func(key, value *yaml.Node) (err error) {
		switch {
		case key.Value == "pool":
			v.Pool, err = p.text(key, value)
		case key.Value == "slots":
			v.Slots, err = p.slots(value)
		case yamlfile.OnlyDefinesAnchors(key, value):
		case key.Value == "pools":
			err = p.Errorf(key, `unknown key "pools"; %s, with the keys "pool" and "slots"`, onePoolPerFile)
		default:
			err = p.ShapeErrorf(key, `unknown key %.64q; the keys at the top are "pool" and "slots"`, key.Value)
		}
		return err
	})
	switch {
	case err != nil:
		return v, err
	case v.Pool == "":
		return v, p.Errorf(top, `the file names no pool; add "pool: NAME"`)
	case v.Slots == nil:
		return v, p.Errorf(top, `the file has no "slots"`)
	}
	return v, nil
}

// document returns the file's top node, or nil if it is empty.
func (p parser) document(data []byte) (*yaml.Node, error) {
	documents, err := p.Documents(data)
	if err != nil {
		return nil, err
	}
	if err := p.refuseSeveralPools(documents); err != nil {
		return nil, err
	}
	return p.Only(documents)
}

const exampleSlot = "- {name: pixel-a, os: android}"

func (p parser) slots(list *yaml.Node) (specs []client.SlotSpec, err error) {
	if list.Kind != yaml.SequenceNode {
		return nil, p.ShapeErrorf(list, `"slots" must be a list, with lines like %q`, exampleSlot)
	}
	if len(list.Content) > inventory.MaxSlots {
		return nil, p.Errorf(list.Content[inventory.MaxSlots], "a pool has at most %d slots", inventory.MaxSlots)
	}
	var slots []inventory.Slot
	for _, item := range yamlfile.Items(list) {
		slot, err := p.slot(item)
		if err != nil {
			return nil, err
		}
		slots = append(slots, slot)
		specs = append(specs, specOf(slot))
	}
	err = inventory.Check(slots)
	if bad, ok := errors.AsType[*inventory.SlotError](err); ok {
		return nil, p.Errorf(list.Content[bad.Index], "%v", bad.Err)
	}
	if err != nil {
		return nil, p.Errorf(list, "%v", err)
	}
	return specs, nil
}

func (p parser) slot(item *yaml.Node) (inventory.Slot, error) {
	slot := inventory.Slot{Number: inventory.AnyNumber}
	if item.Kind != yaml.MappingNode {
		return slot, p.ShapeErrorf(item, "expected a slot like %q", exampleSlot)
	}
	err := p.EachEntry(item, func(key, value *yaml.Node) error {
		text, err := p.text(key, value)
		if err != nil {
			return err
		}
		if err := setField(&slot, key.Value, text); err != nil {
			return p.Errorf(key, "%v", err)
		}
		return nil
	})
	return slot, err
}

func setField(slot *inventory.Slot, key, text string) (err error) {
	switch key {
	case "name":
		slot.Name = text
		return inventory.CheckName(text)
	case "number":
		number, err := strconv.ParseUint(text, 10, 64)
		if err != nil || number >= inventory.MaxSlots {
			return fmt.Errorf(`"number" is the slot's number in the pool, and must be from 0 to %d`, inventory.MaxSlots-1)
		}
		slot.Number = int(number)
		return nil
	}
	slot.Attributes, err = slot.Attributes.With(key, text)
	if len(slot.Attributes) > inventory.MaxSlotBytes {
		return fmt.Errorf("a slot's name and attributes have at most %d bytes", inventory.MaxSlotBytes)
	}
	return err
}

// pasted removes the no-break and zero-width spaces of a value that was copied from a web page.
var pasted = strings.NewReplacer("\u00a0", " ", "\u200b", "")

// text returns a value as typed. It refuses the forms in which YAML would silently drop a part of it.
func (p parser) text(key, value *yaml.Node) (string, error) {
	var problem string
	switch {
	case value.Kind != yaml.ScalarNode:
		problem = "takes one value, not a list or further keys"
	case value.Style&yaml.TaggedStyle != 0 && value.Tag != "!!str":
		problem = "has a value that starts with !, which needs quotes"
	case value.Value == "" && value.Style == 0 && strings.ContainsAny(key.Value, ":="):
		problem = `must have the form "KEY: VALUE", with a space after the colon`
	case value.Value == "" && value.Style == 0: // as in "{sims: a,b}" and "color: #fff"
		problem = `has no value; a value has no commas, and needs quotes if it is empty or starts with # or &`
	case yamlfile.IsNull(value): // the text "null" would match a selector such as "sim!="
		problem = `is null; leave the key out, or put the value in quotes if it is a text`
	case value.Style&yaml.DoubleQuotedStyle != 0 && p.hasEscapes:
		return value.Value, nil
	case value.Style != 0:
		return pasted.Replace(value.Value), nil
	case strings.Contains(" "+pasted.Replace(value.Value), " #"):
		problem = "has a no-break space before a #; use a plain space for a comment, or quotes for a text"
	default:
		return strings.Trim(pasted.Replace(value.Value), " "), nil
	}
	return "", p.Errorf(key, "%.64q %s", key.Value, problem)
}

func specOf(slot inventory.Slot) client.SlotSpec {
	spec := client.SlotSpec{Name: slot.Name, Attributes: maps.Collect(slot.Attributes.All())}
	if slot.Number != inventory.AnyNumber {
		spec.Number = new(uint64(slot.Number))
	}
	return spec
}
