package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Each planted error fails the check on the platform where it does not compile, and only there.
func TestPlantedErrors(t *testing.T) {
	for _, c := range []struct{ name, file, code, platform, want string }{
		{"a missing system call", "a.go", `import "syscall"; func F() { _ = syscall.Kill(0, 0) }`, "windows/amd64", "undefined: syscall.Kill"},
		{"a constant beyond 32 bits", "a.go", `func F(n int) bool { return n > 1<<40 }`, "linux/arm", "overflows"},
		{"an error in a platform's file", "a_darwin.go", `func F() int { return "" }`, "darwin/arm64", "cannot use"},
		{"a missing package", "a_windows.go", `import _ "planted/absent"`, "windows/amd64", "planted/absent"},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			for name, text := range map[string]string{"go.mod": "module planted\ngo 1.27\n", "doc.go": "package p", c.file: "package p; " + c.code} {
				if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
					t.Fatal(err)
				}
			}
			checker := newChecker(dir)
			if err := checker.check("linux/amd64", []string{"."}); err != nil {
				t.Errorf("linux/amd64: %v", err)
			}
			if err := checker.check(c.platform, []string{"."}); err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s: got %v, want %q", c.platform, err, c.want)
			}
		})
	}
}
