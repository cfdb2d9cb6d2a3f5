package install

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// `go get dlm/client` raises every module in the root go.mod to the version named there, even if
// only a test imports it. Such a test needs a module of its own, like test/openapi.
func TestRootModuleHasNoTestDependencies(t *testing.T) {
	const list = `go list -tags man -buildvcs=false -deps -f '{{with .Module}}{{.Path}}{{end}}' ./cmd/dlm ./cmd/server`
	allowed := append(strings.Fields(sh(t, "../..", nil, list)),
		"github.com/inconshreveable/mousetrap", // cobra imports it on Windows
		"github.com/anishathalye/porcupine",    // `go test ./sim` needs these two
		"pgregory.net/rapid",
	)
	text, err := os.ReadFile("../../go.mod")
	if err != nil {
		t.Fatal(err)
	}
	required := regexp.MustCompile(`(\S+) v\d+\.`).FindAllStringSubmatch(string(text), -1)
	if len(required) == 0 {
		t.Fatal("found no requirement in go.mod")
	}
	for _, match := range required {
		if !slices.Contains(allowed, match[1]) {
			t.Errorf("go.mod requires %s, which no program needs: move its tests to another module", match[1])
		}
	}
}
