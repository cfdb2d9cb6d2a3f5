package frameworks

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"dlm/test/kit/rig"
)

func TestKotlin(t *testing.T) {
	skipUnlessEnabled(t)
	dir := t.TempDir()
	classPath := kotlinClassPath(t, dir)
	recipe := filepath.Join(dir, "Recipe.kt")
	check(t, os.WriteFile(recipe, fromJavaReadme(t, "(?ms)^```kotlin\n(.*?)^```$"), 0o644))
	runJava(t, classPath, "org.jetbrains.kotlin.cli.jvm.K2JVMCompiler", "-Werror", "-no-stdlib",
		"-jvm-target", "25", "-cp", classPath, "-d", dir, recipe, "testdata/kotlin/Cancellation.kt")

	server, err := rig.StartServer("../../bin/server", t.TempDir())
	check(t, err)
	defer server.Kill()
	serving, err := server.Ready(t.Context())
	check(t, err)
	t.Setenv("DLM_SERVER", serving.Address)
	runJava(t, classPath, "CancellationKt")
}

// kotlinClassPath lists dir, the client's jar, and Kotlin's compiler and libraries.
func kotlinClassPath(t *testing.T, dir string) string {
	maven(t, "../../sdk/java", "-Dmaven.test.skip", "-pl", "dlm-client", "-am", "package")
	version := string(fromJavaReadme(t, "<version>(.*)</version>"))
	jar := "../../sdk/java/dlm-client/target/dlm-client-" + version + ".jar"

	listing := filepath.Join(dir, "classpath")
	maven(t, "testdata/kotlin", "-Dmdep.outputFile="+listing,
		"org.apache.maven.plugins:maven-dependency-plugin:3.11.0:build-classpath")
	kotlin, err := os.ReadFile(listing)
	check(t, err)
	return strings.Join([]string{dir, jar, string(kotlin)}, string(filepath.ListSeparator))
}

// fromJavaReadme returns the group of a pattern's first match.
func fromJavaReadme(t *testing.T, pattern string) []byte {
	readme, err := os.ReadFile("../../sdk/java/README.md")
	check(t, err)
	match := regexp.MustCompile(pattern).FindSubmatch(readme)
	if match == nil {
		t.Fatalf("the Java README has no match for %q", pattern)
	}
	return match[1]
}

func runJava(t *testing.T, classPath, mainClass string, args ...string) {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute) // only ends a test that hangs
	defer cancel()
	jvm := []string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", classPath, mainClass}
	if out, err := exec.CommandContext(ctx, "java", append(jvm, args...)...).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", mainClass, err, out)
	}
}
