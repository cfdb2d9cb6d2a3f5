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
		Components []struct{ Name, Version string }
	}
	if err := json.Unmarshal([]byte(read(t, a.dir, file)), &sbom); err != nil {
		t.Fatal(file, err)
	}
	versions := map[string]string{}
	for _, c := range sbom.Components {
		versions[c.Name] = c.Version
	}
	return versions
}

func (a artifacts) checkGoSBOM(t *testing.T, file, program string) {
	info := buildInfo(t, program)
	want := map[string]string{"std": info.GoVersion}
	for _, module := range info.Deps {
		want[module.Path] = module.Version
	}
	if got := a.components(t, file); !maps.Equal(got, want) {
		t.Errorf("%s lists %v, but the program has %v", file, got, want)
	}
	if sum := sha256.Sum256([]byte(read(t, program))); !strings.Contains(read(t, a.dir, file), fmt.Sprintf("%x", sum)) {
		t.Errorf("%s lacks the checksum of %s", file, program)
	}
}

func (a artifacts) checkJavaSBOM(t *testing.T) {
	protobuf := regexp.MustCompile(`<protobuf.version>(.*)<`).FindStringSubmatch(read(t, "../../sdk/java/pom.xml"))[1]
	want := map[string]string{"dlm-messages": a.version, "protobuf-java": protobuf}
	if got := a.components(t, a.sbom("dlm-client", "java")); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
