package conformance

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// quickJVM makes a JVM cheap to start, and its number of threads independent of the machine. With fewer
// processors, CompletableFuture would not use the common pool.
var quickJVM = []string{"-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xshare:auto", "-XX:-UsePerfData", "-XX:ActiveProcessorCount=3"}

// addJava builds one jar with the driver and the library. Maven works in the checkout, so that it
// compiles the generated messages only once, and installs nothing.
func (s *suite) addJava(t *testing.T) {
	module := filepath.Join(s.sdk, "../test/conformance/drivers/java")
	if *released != "" { // today's driver, as for the other languages
		must(t, os.RemoveAll(module+"/src"))
		must(t, os.CopyFS(module+"/src", os.DirFS("drivers/java/src")))
	}
	command(t, s.sdk+"/java", "env", "MAVEN_OPTS="+strings.Join(quickJVM, " ")+" "+os.Getenv("MAVEN_OPTS"),
		"mvn", "--batch-mode", "--quiet", "-Pconformance", "--projects", ":dlm-conformance", "--also-make", "-Dmaven.test.skip",
		"-Dmaven.compiler.release=25", // the driver needs it, also where a release's POM names an older Java
		"package")
	s.javaClassPath = filepath.Join(s.dir, "driver.jar")
	command(t, ".", "cp", module+"/target/driver.jar", s.javaClassPath)
	s.libraries = append(s.libraries, javaLibrary(t, s.javaClassPath))
}

func javaLibrary(t *testing.T, classPath string) *library {
	return (&library{name: "java", command: javaCommand(classPath, "Driver")}).finish(t)
}

func javaCommand(classPath, driver string) []string {
	flags := []string{
		"-Dsun.net.inetaddr.ttl=0", // the JVM's cache would hide a DNS outage
		"-cp", classPath, "dlm.conformance." + driver,
	}
	return slices.Concat([]string{"java"}, quickJVM, flags)
}

// relocate does to a source file what the library's build does to its classes.
var relocate = strings.NewReplacer("com.google.protobuf.", "dlm.client.internal.protobuf.", "dlm.v1.", "dlm.client.internal.v1.")

// patchedJava compiles changed copies of source files, and puts their classes ahead of the library's.
func (s *suite) patchedJava(t *testing.T, files []string) *library {
	for _, file := range files {
		text, err := os.ReadFile(file)
		must(t, err)
		must(t, os.WriteFile(file, []byte(relocate.Replace(string(text))), 0o600))
	}
	classes := t.TempDir()
	args := []string{"-proc:none", "-encoding", "UTF-8", "-cp", s.javaClassPath, "-d", classes}
	for _, flag := range quickJVM {
		args = append(args, "-J"+flag)
	}
	command(t, ".", "javac", append(args, files...)...)
	return javaLibrary(t, classes+":"+s.javaClassPath)
}
