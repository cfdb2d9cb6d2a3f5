// Package java uses the installed Java client as a new user does: from a Maven project outside the
// checkout, which consists of the code in the client's README. Run it with `make test SUITE=java`.
package java

import (
	"archive/zip"
	"bufio"
	"context"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"dlm/client"
	"dlm/test/kit/rig"
)

var (
	enabled = flag.Bool("java", false, "run the test, which needs make build and mvn install")
	readme  = flag.String("readme", "../../sdk/java/README.md", "the page whose code is run, such as that of a release")
)

const ttl = 15 * time.Second

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, path string) string {
	text, err := os.ReadFile(path)
	check(t, err)
	return string(text)
}

func run(t *testing.T, cmd *exec.Cmd) string {
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %v\n%s", cmd, err, out)
	}
	return string(out)
}

func blocks(t *testing.T, language string) (all []string) {
	block := regexp.MustCompile("(?ms)^```" + language + "\n(.*?)^```$")
	for _, m := range block.FindAllStringSubmatch(read(t, *readme), -1) {
		all = append(all, m[1])
	}
	return all
}

// buildProject returns the class path of the programs Reports and Snippets.
func buildProject(t *testing.T) string {
	dir, code := t.TempDir(), slices.DeleteFunc(blocks(t, "java"), func(block string) bool { return usesFake(block) || divides(block) })
	check(t, os.MkdirAll(filepath.Join(dir, "src/main/java"), 0o755))
	for name, content := range map[string]string{
		"pom.xml":                     fmt.Sprintf(read(t, "testdata/pom.xml.template"), blocks(t, "xml")[0]),
		"src/main/java/Reports.java":  code[0],
		"src/main/java/Snippets.java": fmt.Sprintf(read(t, "testdata/Snippets.java.template"), strings.Join(code[1:], "\n")),
	} {
		check(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644))
	}
	listing := filepath.Join(dir, "classpath")
	run(t, exec.Command("mvn", "-B", "-q", "-f", dir, "compile", "dependency:build-classpath", "-Dmdep.outputFile="+listing))
	jars := filepath.SplitList(read(t, listing))
	if len(jars) != 1 {
		t.Fatalf("the client brings dependencies: %q", jars)
	}
	requireCopied(t, jars[0])
	requireRelocated(t, jars[0])
	requireProtobufLicense(t, jars[0])
	return filepath.Join(dir, "target/classes") + string(filepath.ListSeparator) + jars[0]
}

func requireCopied(t *testing.T, path string) {
	installed, err := os.Stat(path)
	check(t, err)
	built, err := os.Stat(builtJar(t, "dlm-client"))
	check(t, err)
	if os.SameFile(installed, built) {
		t.Errorf("%s is a hard link, so the next build would overwrite it", path)
	}
}

func requireRelocated(t *testing.T, path string) {
	jar, err := zip.OpenReader(path)
	check(t, err)
	defer jar.Close()
	own := regexp.MustCompile(`^(dlm/$|dlm/client/|META-INF/)`)
	for _, file := range jar.File {
		if !own.MatchString(file.Name) {
			t.Errorf("%s could conflict with another jar", file.Name)
		}
	}
}

// Protobuf's license requires its text in each binary that contains the library.
func requireProtobufLicense(t *testing.T, path string) {
	jar, err := zip.OpenReader(path)
	check(t, err)
	defer jar.Close()
	text, err := fs.ReadFile(jar, "META-INF/LICENSE-protobuf.txt")
	check(t, err)
	for _, part := range []string{"Copyright 2008 Google Inc.", "Redistributions in binary form", `"AS IS"`} {
		if !strings.Contains(string(text), part) {
			t.Errorf("protobuf's license in the jar lacks %q", part)
		}
	}
}

// site is three servers with mutual TLS.
type site struct {
	*rig.Cluster
	admin *client.Client
	env   []string
}

func startSite(t *testing.T) *site {
	dir, tls := t.TempDir(), rig.MutualTLSIn(t.TempDir())
	check(t, tls.Issue())
	addresses, err := rig.FreeAddresses(3)
	check(t, err)
	cluster := &rig.Cluster{Addresses: addresses, Command: func(member int) *exec.Cmd {
		args := append(rig.MemberArgs(rig.MemberDir(dir, member), addresses, member), tls.ServerArgs()...)
		return exec.Command("../../bin/server", append(args, "--lock-timeout", ttl.String())...)
	}}
	t.Cleanup(cluster.Close)
	check(t, cluster.StartAll())
	check(t, cluster.Bootstrap(t.Context(), tls.ClientOptions()...))
	servers := strings.Join(addresses, ",")
	admin, err := client.Dial(servers, tls.ClientOptions()...)
	check(t, err)
	t.Cleanup(func() { admin.Leave() })
	return &site{cluster, admin, []string{
		"DLM_SERVER=" + servers, "DLM_CA=" + tls.Client.CA, "DLM_CERT=" + tls.Client.Cert, "DLM_KEY=" + tls.Client.Key,
	}}
}

func (s *site) leader(ctx context.Context, t *testing.T) int {
	leader, err := rig.WaitHealthy(ctx, s.admin, s.Addresses)
	check(t, err)
	return leader
}

func (s *site) java(ctx context.Context, classPath, program string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "java", "-cp", classPath, program)
	cmd.Env = s.env
	return cmd
}

func TestGradleNamesTheSameArtifactAsMaven(t *testing.T) {
	var parts []string
	for _, element := range regexp.MustCompile(`>(.+)</`).FindAllStringSubmatch(blocks(t, "xml")[0], -1) {
		parts = append(parts, element[1])
	}
	want := fmt.Sprintf("implementation(%q)", strings.Join(parts, ":"))
	if got := blocks(t, "gradle")[0]; !strings.Contains(got, want) {
		t.Errorf("the lines for Gradle lack %s:\n%s", want, got)
	}
}

func TestReadme(t *testing.T) {
	if !*enabled {
		t.Skip("run make test SUITE=java")
	}
	s, classPath := startSite(t), buildProject(t)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	phone := client.SlotSpec{Name: "moto-a", Attributes: map[string]string{"os": "android", "serial": "B7"}}
	_, err := s.admin.ApplyInventory(ctx, "phones", []client.SlotSpec{phone})
	check(t, err)
	reports := s.java(ctx, classPath, "Reports")
	reports.Stderr = os.Stderr
	input, err := reports.StdinPipe()
	check(t, err)
	output, err := reports.StdoutPipe()
	check(t, err)
	check(t, reports.Start())
	replies, stored := bufio.NewScanner(output), ""
	store := func(line string) {
		stored += line + "\n"
		_, err := fmt.Fprintln(input, line)
		check(t, err)
		if !replies.Scan() {
			t.Fatalf("the example has ended %s: %v", line, reports.Wait())
		}
	}
	store("at the start")

	killed := s.leader(ctx, t)
	check(t, s.Kill(killed))
	store("after the kill")
	check(t, s.Start(killed))

	check(t, s.Signal(s.leader(ctx, t), syscall.SIGSTOP))
	time.Sleep(ttl) // the renewals alone must find the new leader
	store("after the freeze")
	check(t, input.Close())
	check(t, reports.Wait())

	printed := run(t, s.java(ctx, classPath, "Snippets"))
	for _, want := range []string{
		"slots [0, 1]", "invoicing", "runs the job", "resetting moto-a\ntesting on B7", "exporting", "billing", "host-a:8080", stored,
	} {
		if !strings.Contains(printed, want) {
			t.Errorf("the other examples have not printed %q:\n%s", want, printed)
		}
	}
}
