// Package selectorcases reads sdk/testdata/selectors.json, on which every implementation of selectors
// must agree.
package selectorcases

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
)

// Table is the content of the file.
type Table struct {
	Slots   []Slot
	Valid   []Case
	Invalid []string
}

// Slot is an entry of the inventory that all cases share.
type Slot struct {
	Name       string
	Attributes map[string]string
}

// Case is a valid selector.
type Case struct {
	Selector string
	Compares bool     // it has the operator ">=" or "<"
	Matches  []string // the names, in the order of Table.Slots
}

// Load reads the table. root is the path of the repository from the test's package.
func Load(t testing.TB, root string) (table Table) {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(root, "sdk/testdata/selectors.json"))
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(data, &table); err != nil {
		t.Fatal(err)
	}
	if len(table.Slots) == 0 || len(table.Valid) == 0 || len(table.Invalid) == 0 {
		t.Fatal("the table of selectors lacks a section")
	}
	return table
}
