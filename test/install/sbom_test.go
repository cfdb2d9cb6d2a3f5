package install

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"strings"
	"testing"
)

func (a artifacts) sbom(name, platform string) string {
	return name + "-" + a.version + "-" + platform + ".cdx.json"
}

// components returns the versions in an SBOM, by name.
func (a artifacts) components(t *testing.T, file string) map[string]string {
	var sbom struct {
		SerialNumber string
		Components   []struct{ Name, Version string }
	}
	if err := json.Unmarshal([]byte(read(t, a.dir, file)), &sbom); err != nil {
		t.Fatal(file, err)
	}
	if !regexp.MustCompile(`^urn:uuid:[0-9a-f-]{36}$`).MatchString(sbom.SerialNumber) {
		t.Errorf("%s has the serial number %q", file, sbom.SerialNumber)
	}
	versions := map[string]string{}
	for _, c := range sbom.Components {
		versions[c.Name] = c.Version
	}
	return versions
}

func (a artifacts) checkGoSBOM(t *testing.T, file, program string) {
	info := buildInfo(t, program)
	goVersion := strings.TrimPrefix(info.GoVersion, "go")
	want := map[string]string{"stdlib": goVersion}
	for _, module := range info.Deps {
		want[module.Path] = module.Version
	}
	if got := a.components(t, file); !maps.Equal(got, want) {
		t.Errorf("%s lists %v, but the program has %v", file, got, want)
	}
	for what, text := range map[string]string{
		"the program's checksum":             fmt.Sprintf("%x", sha256.Sum256([]byte(read(t, program)))),
		"the program's UUID":                 strings.TrimSpace(sh(t, "../..", nil, `scripts/fileuuid "$0"`, program)),
		"the name of Go's library in OSV":    `"purl": "pkg:golang/stdlib@` + goVersion + "?",
		"the dependency on the same library": `"ref": "pkg:golang/stdlib@` + goVersion + "?",
	} {
		if !strings.Contains(read(t, a.dir, file), text) {
			t.Errorf("%s lacks %s: %s", file, what, text)
		}
	}
}

func TestFileUUID(t *testing.T) {
	const want = "6d14c149-7be1-5e66-854a-f2a0e12f378a" // from Python's uuid.uuid5
	if got := strings.TrimSpace(sh(t, "../..", nil, `scripts/fileuuid <(printf dlm)`)); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func (a artifacts) checkJavaSBOM(t *testing.T) {
	protobuf := regexp.MustCompile(`<protobuf.version>(.*)<`).FindStringSubmatch(read(t, "../../sdk/java/pom.xml"))[1]
	want := map[string]string{"dlm-messages": a.version, "protobuf-java": protobuf}
	if got := a.components(t, a.sbom("dlm-client", "java")); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
