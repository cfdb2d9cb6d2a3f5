package main

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"
)

func TestTypeCheck(t *testing.T) {
	root := t.TempDir()
	err := os.CopyFS(root, fstest.MapFS{
		"go.mod":   {Data: []byte("module m\n\ngo 1.27\n")},
		"a/a.go":   {Data: []byte("package a\ntype T struct{}\nfunc one() int {\nn := 1\nreturn n\n}\n")},
		"a/use.go": {Data: []byte("package a\nvar _ = one()\n")},
		"b/b.go":   {Data: []byte("package b\nimport \"m/a\"\nvar V a.T\n")},
		"c/c.go":   {Data: []byte("package c\nimport \"m/b\"\nvar _ = b.V\n")},
	})
	if err != nil {
		t.Fatal(err)
	}
	addField := hunk{"a/a.go", "type T struct{}", "type T struct{ N int }"}
	useField := hunk{"c/c.go", "var _ = b.V", "var _ = b.V.N"}
	// Each case runs after a valid mutant of two packages, whose changes must not carry over.
	valid := mutant{name: "valid", hunks: []hunk{addField, useField}}
	for want, h := range map[string]hunk{
		" 0 broken":             {"a/a.go", "n := 1", "n := 2"},
		"declared and not used": {"a/a.go", "return n", "return 2"},
		"undefined: one":        {"a/a.go", "func one", "func two"},
		"expected operand":      {"a/a.go", "n := 1", "n := )"},
		"import cycle":          {"a/a.go", "package a", `package a; import _ "m/b"`},
		"does not apply":        {"a/a.go", "n := 3", "n := 2"},
		"is missing":            {"gone/a.go", "n := 1", "n := 2"},
		"b.V.N undefined":       useField,
	} {
		var out strings.Builder
		ok, err := typeCheck(t.Context(), &out, "go", root, []mutant{valid, {name: "case", hunks: []hunk{h}}})
		if err != nil {
			t.Fatal(err)
		}
		if ok != (want == " 0 broken") || !strings.Contains(out.String(), want) {
			t.Errorf("want %q, got %v and:\n%s", want, ok, &out)
		}
	}
}
