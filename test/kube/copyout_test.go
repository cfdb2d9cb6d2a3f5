package kube

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"dlm/test/kit/rig"
)

// copyOutBlocks returns the code blocks of the manual's procedure for copying backups out.
func copyOutBlocks(t *testing.T) (blocks []string) {
	t.Helper()
	page, err := os.ReadFile("../../docs/kubernetes.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "### Copy the backups out\n")
	section, _, _ = strings.Cut(section, "\n#")
	for _, m := range regexp.MustCompile("(?s)```\n(.*?)```").FindAllStringSubmatch(section, -1) {
		blocks = append(blocks, m[1])
	}
	if len(blocks) != 3 {
		t.Fatalf("the procedure has %d blocks, want 3", len(blocks))
	}
	return blocks
}

// Only their owner can read the backups.
func TestReaderPodHasTheBackupsClaimAndUser(t *testing.T) {
	needHelm(t)
	manifest := regexp.MustCompile(`(?s)<<'END'\n(.*)\nEND`).FindStringSubmatch(copyOutBlocks(t)[0])[1]
	var reader yaml.Node
	if err := yaml.Unmarshal([]byte(manifest), &reader); err != nil {
		t.Fatal(err)
	}
	objects := render(t, withBackups)
	claim := decode[object](t, reader).Spec.Volumes[0].Claim["claimName"]
	if _, ok := objects["PersistentVolumeClaim/"+claim]; !ok {
		t.Errorf("the chart has no claim %q", claim)
	}
	user := func(n yaml.Node) any { return decode[pod](t, n).Spec.SecurityContext["runAsUser"] }
	if got, want := user(reader), user(objects[backupJob].Spec.Template); got != want {
		t.Errorf("the reader runs as %v, and the backup as %v", got, want)
	}
}

// localKubectl runs the command of `kubectl exec` on $VOLUME, and passes its output through $LINK.
const localKubectl = `kubectl() {
	while [ "$1" != -- ]; do shift; done
	shift
	"${@//\/backups/$VOLUME}" | eval "$LINK"
}
`

func TestCopyOutFailsUnlessTheCopiesAreWhole(t *testing.T) {
	needHelm(t)
	bin, err := filepath.Abs("../../bin")
	if err != nil {
		t.Fatal(err)
	}
	server, err := rig.StartServer(filepath.Join(bin, "server"), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer server.Kill()
	serving, err := server.Ready(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	const fill = `for _ in 1 2; do dlm backup "$VOLUME" --keep 2; done; mkdir -m 0 "$VOLUME/lost+found"; `
	for name, c := range map[string]struct {
		prepare, link string
		succeeds      bool
	}{
		"two backups":      {fill, "cat", true},
		"no backup":        {"", "cat", false},
		"a cut connection": {fill, "head -c 600", false},
		"a late failure":   {fill, "cat; false", false},
		"a corrupt backup": {fill + `truncate -s -1 "$(dlm backup "$VOLUME" --list | head -n 1)"`, "cat", false},
		"an earlier copy":  {fill + "mkdir backups", "cat", false},
	} {
		dir, volume := t.TempDir(), t.TempDir()
		run := func(script string) ([]byte, error) {
			cmd := exec.Command("bash", "-c", script)
			cmd.Dir = dir
			cmd.Env = []string{"PATH=" + bin + ":" + os.Getenv("PATH"), "DLM_SERVER=" + serving.Address, "VOLUME=" + volume, "LINK=" + c.link}
			return cmd.CombinedOutput()
		}
		if out, err := run("set -e; " + c.prepare); err != nil {
			t.Fatalf("%s: %v\n%s", name, err, out)
		}
		if out, err := run(localKubectl + copyOutBlocks(t)[1]); (err == nil) != c.succeeds {
			t.Errorf("%s: the copy ends with %v\n%s", name, err, out)
		}
		if !c.succeeds {
			continue
		}
		if out, err := run(`diff -r -x lost+found "$VOLUME" backups`); err != nil {
			t.Errorf("%s: the copies differ: %v\n%s", name, err, out)
		}
	}
}
