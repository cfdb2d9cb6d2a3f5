package frameworks

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const (
	springExample = "../../examples/spring"
	starterTests  = "../../sdk/java/dlm-spring-boot-starter/src/test/java/dlm/boot"
)

// The ShedLock job "report" outlasts defaultTTL, so it overlaps unless a lost lock stays taken.
var springJobs = []string{"report", "settle", "dispatch"}

var bootVersions = []string{"3.5.16", "4.2.1"} // with Spring Integration 6 and 7

func TestSpring(t *testing.T) {
	skipUnlessEnabled(t)
	t.Parallel()
	installJars(t)
	// Each subtest builds before it turns parallel, because the builds share Maven's repository.
	for _, boot := range bootVersions {
		t.Run(boot, func(t *testing.T) {
			example := buildSpring(t, todaysExample(t), "-Dspring-boot.version="+boot)
			t.Parallel()
			d := deploy(t, application{jobs: springJobs, command: example})
			// This job ends only if it can extend its lock. A lost lock would block it beyond
			// waitLimit, so it is checked before any copy is killed.
			d.outlastOutage("archive")
			d.rollOut("archive", example)
			d.runUnderFaults()
		})
	}
	t.Run("released", func(t *testing.T) {
		released := buildSpring(t, releasedExample(t))
		withStarter := buildSpring(t, todaysExample(t))
		t.Parallel()
		d := deploy(t, application{jobs: springJobs, command: released})
		d.runUnderFaults()
		d.rollOut("report", withStarter) // runs overlap unless both name the same locks
	})
}

// todaysExample returns a copy of the example, without the results of earlier builds.
func todaysExample(t *testing.T) string {
	project := t.TempDir()
	check(t, os.CopyFS(project, os.DirFS(springExample)))
	check(t, os.RemoveAll(filepath.Join(project, "target")))
	return project
}

// releasedExample returns the last release's example, in which only the version of dlm's jars is today's.
func releasedExample(t *testing.T) string {
	last, err := exec.Command("../../scripts/lastrelease").Output()
	check(t, err)
	release, commit, _ := strings.Cut(strings.TrimSpace(string(last)), " ")
	archive, err := exec.Command("git", "-C", "../..", "archive", commit+":examples/spring").Output()
	if err != nil {
		t.Fatalf("cannot read release %s (a shallow clone needs git fetch --unshallow): %v", release, err)
	}
	project := t.TempDir()
	extract := exec.Command("tar", "-x", "-C", project)
	extract.Stdin = bytes.NewReader(archive)
	check(t, extract.Run())

	pom := filepath.Join(project, "pom.xml")
	versions := regexp.MustCompile(`(<artifactId>dlm-.*</artifactId>\s+<version>)[^<]+`)
	updated := versions.ReplaceAllString(readTrimmed(t, pom), "${1}"+todaysVersion(t))
	check(t, os.WriteFile(pom, []byte(updated), 0o644))
	return project
}

func todaysVersion(t *testing.T) string { return readTrimmed(t, "../../cmd/internal/origin/VERSION") }

func installJars(t *testing.T) { maven(t, "../../sdk/java", "-Dmaven.test.skip", "install") }

func readTrimmed(t *testing.T, file string) string {
	text, err := os.ReadFile(file)
	check(t, err)
	return strings.TrimSpace(string(text))
}

// buildSpring packages an application with the installed jars, and returns a copy's command.
func buildSpring(t *testing.T, project string, options ...string) func(int) *exec.Cmd {
	maven(t, project, append(options, "package")...)
	return func(int) *exec.Cmd {
		return exec.Command("java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC",
			"-jar", filepath.Join(project, "target/example.jar"))
	}
}

func maven(t *testing.T, project string, args ...string) {
	cmd := exec.Command("mvn", append([]string{"-B", "-q", "-f", project}, args...)...)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %v\n%s", cmd, err, out)
	}
}

func TestSpringGuideQuotesTheExample(t *testing.T) {
	files, err := filepath.Glob(springExample + "/src/*/java/dlm/example/*.java")
	check(t, err)
	recipes, err := filepath.Glob(starterTests + "/*.java")
	check(t, err)
	files = append(files, recipes...)
	files = append(files, springExample+"/src/main/resources/application.properties")
	var source []byte
	for _, file := range append(files, springExample+"/pom.xml") {
		text, err := os.ReadFile(file)
		check(t, err)
		source = append(source, text...)
	}
	guide, err := os.ReadFile("../../docs/spring.md")
	check(t, err)
	blocks := regexp.MustCompile("(?ms)^```(?:java|xml|properties)\n(.*?)^```$").FindAllSubmatch(guide, -1)
	if len(blocks) == 0 {
		t.Fatal("the guide has no code")
	}
	words := func(text []byte) string { return strings.Join(strings.Fields(string(text)), " ") }
	for _, block := range blocks {
		if !strings.Contains(words(source), words(block[1])) {
			t.Errorf("neither the example nor the starter's tests have this code:\n%s", block[1])
		}
	}
}
