package seeded

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestEveryPropertyTestIsSeeded looks for packages whose tests use rapid and do not import this one.
func TestEveryPropertyTestIsSeeded(t *testing.T) {
	cmd := exec.Command("go", "list", "-f", `{{.ImportPath}} {{join .TestImports " "}} {{join .XTestImports " "}}`, "./...")
	cmd.Dir = filepath.Join("..", "..", "..")
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	drawing := 0
	for line := range strings.Lines(string(out)) {
		imports := strings.Fields(line)
		if !strings.Contains(line, " pgregory.net/rapid") {
			continue
		}
		drawing++
		if !strings.Contains(line, " dlm/test/kit/seeded") {
			t.Errorf(`the tests of %s use rapid: import _ "dlm/test/kit/seeded" there, or CI fails by chance`, imports[0])
		}
	}
	if drawing < 5 {
		t.Errorf("only %d packages use rapid: this test looks at nothing", drawing)
	}
}
