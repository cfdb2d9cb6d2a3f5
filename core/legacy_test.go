package core

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// A branch on a bare version does not tell its reader which rule it keeps.
func TestRulesOfVersionsHaveNames(t *testing.T) {
	files, err := filepath.Glob("*.go")
	if err != nil || len(files) == 0 {
		t.Fatal("no sources", err)
	}
	numbered := regexp.MustCompile(`^Version([2-9]|\d\d+)$`)
	positions := token.NewFileSet()
	for _, name := range files {
		if strings.HasSuffix(name, "_test.go") || name == "version.go" || name == "legacy.go" || name == "snapshot.go" {
			continue
		}
		file, err := parser.ParseFile(positions, name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			if id, ok := node.(*ast.Ident); ok && numbered.MatchString(id.Name) {
				t.Errorf("%v: name the rule of %s in legacy.go", positions.Position(id.Pos()), id.Name)
			}
		}
	}
}
