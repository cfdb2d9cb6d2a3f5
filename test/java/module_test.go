package java

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

const quickStart = "-XX:TieredStopAtLevel=1"

func usesFake(code string) bool { return strings.Contains(code, "FakeCluster") }

func builtJar(t *testing.T, artifact string) string {
	version := regexp.MustCompile(`<version>(.*)</version>`).FindStringSubmatch(read(t, "../../sdk/java/pom.xml"))[1]
	return filepath.Join("../../sdk/java", artifact, "target", artifact+"-"+version+".jar")
}

// buildShop returns the module path of an application that uses a server, and then runs the README's
// example of the fake.
func buildShop(t *testing.T) string {
	sources, classes, code := t.TempDir(), t.TempDir(), blocks(t, "java")
	jars := builtJar(t, "dlm-client") + ":" + builtJar(t, "dlm-testing")
	args := []string{"-J" + quickStart, "-encoding", "UTF-8", "-p", jars, "-d", classes}
	for name, content := range map[string]string{
		"module-info.java": "module shop { requires dlm.client; requires dlm.testing; }",
		"Shop.java":        fmt.Sprintf(read(t, "testdata/Shop.java.template"), code[slices.IndexFunc(code, usesFake)]),
	} {
		path := filepath.Join(sources, name)
		check(t, os.WriteFile(path, []byte(content), 0o644))
		args = append(args, path)
	}
	run(t, exec.Command("javac", args...))
	return jars + ":" + classes
}

func TestModules(t *testing.T) {
	if !*enabled {
		t.Skip("run make test SUITE=java")
	}
	s, modulePath := startSite(t), buildShop(t)
	runShop := func(t *testing.T, java string, flags ...string) {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
		defer cancel()
		cmd := exec.CommandContext(ctx, java, append(flags, quickStart, "-m", "shop/shop.Shop")...)
		cmd.Env = s.env
		if printed := run(t, cmd); strings.Contains(printed, "Unsafe") {
			t.Errorf("the program warns:\n%s", printed)
		}
	}
	t.Run("jlink", func(t *testing.T) {
		image := filepath.Join(t.TempDir(), "image")
		run(t, exec.Command("jlink", "-J"+quickStart, "-p", modulePath, "--add-modules", "shop", "--output", image))
		runShop(t, filepath.Join(image, "bin/java"))
	})
	// The JVM warns of a use of Unsafe even if the caller could do without it.
	t.Run("no Unsafe", func(t *testing.T) {
		// Makes Unsafe visible to the client, as it is on the class path.
		runShop(t, "java", "--sun-misc-unsafe-memory-access=warn", "-p", modulePath,
			"--add-modules=jdk.unsupported", "--add-reads=dlm.client=jdk.unsupported")
	})
}
