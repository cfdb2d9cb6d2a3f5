package architecture

import (
	"fmt"
	"go/ast"
	"go/token"
	"slices"
	"strconv"
	"strings"
)

// finding is one broken rule.
type finding struct {
	pos  token.Position
	what string
	why  string
}

func (f finding) String() string {
	return fmt.Sprintf("%s:%d: %s: %s", f.pos.Filename, f.pos.Line, f.what, f.why)
}

// checkImports looks at the import declarations of one file of the package that r is the rule of.
func checkImports(fset *token.FileSet, file *ast.File, r rule) []finding {
	var found []finding
	for _, spec := range file.Imports {
		path, err := strconv.Unquote(spec.Path.Value)
		if err != nil {
			continue // the parser has refused it
		}
		if what, why := importAllowed(r, path); what != "" {
			found = append(found, finding{fset.Position(spec.Pos()), what, why})
		}
	}
	return found
}

// importAllowed says what is wrong with an import, and why; two empty strings if nothing is.
func importAllowed(r rule, path string) (what, why string) {
	if path == lazy {
		path = "regexp" // it only postpones the compilation
	}
	name := strings.TrimPrefix(r.pkg, "dlm/")
	first, _, _ := strings.Cut(path, "/")
	isStandard := !isOurs(path) && !strings.Contains(first, ".")
	forbidden := fmt.Sprintf("%s must not import %s", name, path)
	impure := fmt.Sprintf("%s runs in the simulator and must not import %s", name, path)
	switch {
	case !isStandard && !r.packages.cover(path) && !r.imports.cover(path):
		return forbidden, r.why
	case path == supervisor && !jobRunners.cover(r.pkg):
		return forbidden, "only what runs a job needs its supervisor"
	case !r.pure || r.except[path] != "" || slices.Contains(pureStd, path):
		return "", ""
	case impureReasons[path] != "":
		return impure, impureReasons[path]
	case !deterministic.cover(path) && !pureLibraries.cover(path):
		return impure, "it is not known to behave as a function of its arguments; if it does, add it to purity_rules_test.go"
	}
	return "", ""
}

func isOurs(path string) bool { return path == "dlm" || strings.HasPrefix(path, "dlm/") }
