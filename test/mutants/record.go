package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
)

// record is a file with the names of killed mutants, one on each line. It lets an interrupted run
// resume. The empty path records nothing.
type record string

// recordLine includes a checksum, so that a rewritten patch has to be killed again.
func (m *mutant) recordLine() string { return fmt.Sprintf("%s:%08x", m.name, m.sum) }

// pending returns the mutants that the record does not name.
func (r record) pending(mutants []mutant) ([]mutant, error) {
	if r == "" {
		return mutants, nil
	}
	text, err := os.ReadFile(string(r))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	killed := strings.Fields(string(text))
	return slices.DeleteFunc(mutants, func(m mutant) bool { return slices.Contains(killed, m.recordLine()) }), nil
}

// add records a result if the mutant was killed as its header says.
func (r record) add(result *result) error {
	if r == "" || result.wrong != "" {
		return nil
	}
	f, err := os.OpenFile(string(r), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(f, result.recordLine())
	return errors.Join(err, f.Close())
}
