package frameworks

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const springExample = "../../examples/spring"

// The ShedLock job outlasts defaultTTL, so it overlaps unless a lost lock stays taken.
func TestSpring(t *testing.T) {
	skipUnlessEnabled(t)
	maven(t, "../../sdk/java", "-Dmaven.test.skip", "install")
	for _, boot := range []string{"3.5.16", "4.2.0"} { // with Spring Integration 6 and 7
		t.Run(boot, func(t *testing.T) {
			check(t, os.RemoveAll(springExample+"/target"))
			maven(t, springExample, "-Dspring-boot.version="+boot, "package")
			runUnderFaults(t, application{
				jobs: []string{"report", "settle", "dispatch"},
				command: func(int) *exec.Cmd {
					return exec.Command("java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC",
						"-jar", springExample+"/target/example.jar")
				},
			})
		})
	}
}

func maven(t *testing.T, project string, args ...string) {
	cmd := exec.Command("mvn", append([]string{"-B", "-q", "-f", project}, args...)...)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %v\n%s", cmd, err, out)
	}
}

func TestSpringGuideQuotesTheExample(t *testing.T) {
	files, err := filepath.Glob(springExample + "/src/main/java/dlm/example/*.java")
	check(t, err)
	var source []byte
	for _, file := range append(files, springExample+"/pom.xml") {
		text, err := os.ReadFile(file)
		check(t, err)
		source = append(source, text...)
	}
	guide, err := os.ReadFile("../../docs/spring.md")
	check(t, err)
	blocks := regexp.MustCompile("(?ms)^```(?:java|xml)\n(.*?)^```$").FindAllSubmatch(guide, -1)
	if len(blocks) == 0 {
		t.Fatal("the guide has no code")
	}
	words := func(text []byte) string { return strings.Join(strings.Fields(string(text)), " ") }
	for _, block := range blocks {
		if !strings.Contains(words(source), words(block[1])) {
			t.Errorf("the example does not have this code:\n%s", block[1])
		}
	}
}
