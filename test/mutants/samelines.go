package main

import (
	"cmp"
	"go/scanner"
	"go/token"
	"slices"
	"strings"
)

// applyInPlace is apply, but it keeps the numbers of the file's other lines if it can. They are part
// of a package's export data, whose change would recompile all importers.
func (m *mutant) applyInPlace(file, text string) (string, error) {
	plain, err := m.apply(file, text)
	if err != nil || !strings.HasSuffix(file, ".go") {
		return plain, err
	}
	fitted := mutant{hunks: slices.Clone(m.hunks)}
	for i, h := range fitted.hunks {
		lines := strings.Count(h.old, "\n")
		if strings.Count(h.new, "\n") > lines {
			h.new = strings.Join(tokens(h.new), " ") + "\n"
		}
		fitted.hunks[i].new = h.new + strings.Repeat("\n", max(lines-strings.Count(h.new, "\n"), 0))
	}
	inPlace, err := fitted.apply(file, text)
	if err != nil || !slices.Equal(tokens(inPlace), tokens(plain)) { // as within a raw string
		return plain, nil
	}
	return inPlace, nil
}

// tokens splits Go source, with explicit semicolons and without comments.
func tokens(source string) (all []string) {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(source)), []byte(source), nil, 0)
	for {
		switch _, kind, literal := s.Scan(); kind {
		case token.EOF:
			return all
		case token.SEMICOLON:
			all = append(all, ";")
		default:
			all = append(all, cmp.Or(literal, kind.String()))
		}
	}
}
