package gobuild

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// project has a program, and a module whose test builds that program without importing it.
var project = map[string]string{
	"go.mod": "module product\ngo 1.27\n",
	"program/main.go": `package main
		import _ "product/library"
		func main() {}`,
	"library/library.go": `package library
		import _ "embed"
		//go:embed assets/text/greeting
		var Greeting string`,
	"library/assets/text/greeting": "hello",
	"unrelated/unrelated.go":       "package unrelated",

	"tests/go.mod": "module tests\ngo 1.27\n",
	"tests/program_test.go": `package gobuild
		import "testing"
		func TestProgram(t *testing.T) { Command{Dir: ".."}.Build(t, t.TempDir(), "./program") }`,
}

func TestCachedResultEndsWithAChangeOfTheProgram(t *testing.T) {
	root := t.TempDir()
	modified := time.Unix(1e9, 0) // the go command caches nothing that depends on a recent file
	write := func(name, text string) {
		path := filepath.Join(root, name)
		check(t, os.MkdirAll(filepath.Dir(path), 0o755))
		check(t, os.WriteFile(path, []byte(text), 0o644))
		modified = modified.Add(time.Minute)
		check(t, os.Chtimes(path, modified, modified))
	}
	for name, text := range project {
		write(name, text)
	}
	for _, name := range []string{"gobuild.go", "track.go"} {
		text, err := os.ReadFile(name)
		check(t, err)
		write("tests/"+name, string(text))
	}
	t.Setenv("GOWORK", "off")
	t.Setenv("GOFLAGS", withoutCount(os.Getenv("GOFLAGS")))
	isCached := func() bool {
		out, err := exec.Command("go", "-C", root+"/tests", "test", "-vet=off", ".").CombinedOutput()
		if err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return strings.Contains(string(out), "(cached)")
	}

	isCached()
	for _, change := range []struct {
		file, appended string
		wantCached     bool
	}{
		{"library/library.go", "\nvar Changed int", false},
		{"library/added.go", "package library", false},
		{"library/assets/text/greeting", " again", false},
		{"go.mod", "godebug panicnil=1\n", false},
		{"unrelated/unrelated.go", "\nvar Changed int", true},
	} {
		if !isCached() {
			t.Fatalf("the result is not cached before the change of %s", change.file)
		}
		write(change.file, project[change.file]+change.appended)
		if got := isCached(); got != change.wantCached {
			t.Errorf("after a change of %s: cached is %t, want %t", change.file, got, change.wantCached)
		}
	}
}

// withoutCount removes the flag that turns the cache off.
func withoutCount(flags string) string {
	kept := []string{"-buildvcs=false"} // an empty value would select that of `go env -w`
	for flag := range strings.FieldsSeq(flags) {
		if !strings.HasPrefix(flag, "-count=") {
			kept = append(kept, flag)
		}
	}
	return strings.Join(kept, " ")
}
