package install

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

func read(t *testing.T, path ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func version(t *testing.T) string {
	t.Helper()
	return strings.TrimSpace(read(t, "../../cmd/internal/origin/VERSION"))
}

// These files cannot include the version from where it is kept, so they repeat it.
func TestOneVersion(t *testing.T) {
	want := version(t)
	if !regexp.MustCompile(`^\d+\.\d+\.\d+$`).MatchString(want) {
		t.Fatalf("the version is %q, but npm and Helm need three numbers", want)
	}
	for _, c := range []struct{ file, pattern string }{
		{"deploy/Dockerfile", `(?m)^LABEL org.opencontainers.image.version=(.*)$`},
		{"deploy/helm/dlm/Chart.yaml", `(?m)^version: (.*)$`},
		{"deploy/helm/dlm/Chart.yaml", `(?m)^appVersion: "(.*)"$`},
		{"sdk/python/pyproject.toml", `(?m)^version = "(.*)"$`},
		{"sdk/java/README.md", `<artifactId>dlm-client</artifactId>\s+<version>(.*)</version>`},
		{"sdk/java/README.md", `:dlm-client:(.*)"`},
		{"docs/spring.md", `<artifactId>dlm-.*</artifactId>\s+<version>(\d.*)</version>`},
		{"sdk/java/pom.xml", `<artifactId>dlm-parent</artifactId>\s+<version>(.*)</version>`},
		{"sdk/java/dlm-client/pom.xml", `<artifactId>dlm-parent</artifactId>\s+<version>(.*)</version>`},
		{"sdk/java/dlm-testing/pom.xml", `<artifactId>dlm-parent</artifactId>\s+<version>(.*)</version>`},
		{"sdk/java/dlm-messages/pom.xml", `<artifactId>dlm-parent</artifactId>\s+<version>(.*)</version>`},
		{"test/conformance/drivers/java/pom.xml", `<artifactId>dlm-parent</artifactId>\s+<version>(.*)</version>`},
		{"sdk/bench/java/pom.xml", `<artifactId>dlm-parent</artifactId>\s+<version>(.*)</version>`},
		{"sdk/java/dlm-shedlock/pom.xml", `<artifactId>dlm-.*</artifactId>\s+<version>(\d.*)</version>`},
		{"sdk/java/dlm-spring-integration/pom.xml", `<artifactId>dlm-.*</artifactId>\s+<version>(\d.*)</version>`},
		{"sdk/java/dlm-spring-boot-starter/pom.xml", `<artifactId>dlm-.*</artifactId>\s+<version>(\d.*)</version>`},
		{"examples/spring/pom.xml", `<artifactId>dlm-.*</artifactId>\s+<version>(\d.*)</version>`},
		{"sdk/typescript/package.json", `"name": "dlm-client",\s+"version": "(.*)"`},
		{"sdk/typescript/package-lock.json", `"name": "dlm-client",\s+"version": "(.*)"`},
	} {
		matches := regexp.MustCompile(c.pattern).FindAllStringSubmatch(read(t, "../..", c.file), -1)
		if len(matches) == 0 {
			t.Errorf("%s has nothing that matches %s", c.file, c.pattern)
		}
		for _, m := range matches {
			if m[1] != want {
				t.Errorf("%s has version %s, but cmd/internal/origin/VERSION has %s", c.file, m[1], want)
			}
		}
	}
}

// An older Go fetches the toolchain that the module names, and otherwise the first release of the
// series, which has none of its security fixes.
func TestModulesNameOnePatchedToolchain(t *testing.T) {
	line := regexp.MustCompile(`(?m)^toolchain go1\.\d+\.[1-9]\d*$`)
	want := line.FindString(read(t, "../../go.mod"))
	if want == "" {
		t.Fatal("go.mod names no patch release as its toolchain")
	}
	// Go's official image sets GOTOOLCHAIN=local, so it ignores that line.
	base := " golang:" + strings.TrimPrefix(want, "toolchain go") + " "
	if !strings.Contains(read(t, "../../deploy/Dockerfile"), base) {
		t.Errorf("deploy/Dockerfile does not build with%s", base)
	}
	for _, file := range strings.Fields(sh(t, "../..", nil, `scripts/sources . | tr '\0' '\n' | grep '/go.mod$' | grep -v testdata`)) {
		if got := line.FindString(read(t, "../..", file)); got != want {
			t.Errorf("%s has %q, but go.mod has %q", file, got, want)
		}
	}
}
