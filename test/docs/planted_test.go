package docs

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"dlm/test/kit/testsize"
)

// blockWith returns the README's block that contains a text.
func blockWith(t *testing.T, language, text string) string {
	t.Helper()
	all := blocks(t, "README.md", language)
	i := slices.IndexFunc(all, func(block string) bool { return strings.Contains(block, text) })
	if i < 0 {
		t.Fatalf("README.md has no block with %q", text)
	}
	return all[i]
}

// The README plants a bug, and quotes what the simulator then prints.
func TestReadmePlantsABug(t *testing.T) {
	testsize.Slow(t)
	t.Parallel()
	dir := checkout(t)
	run := func(command string) (string, error) {
		cmd := exec.Command("bash", "-c", command)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	commands := strings.Split(blockWith(t, "", "go test ./sim"), "\n")
	plant, search := commands[0], commands[1]
	quoted := strings.Split(strings.TrimSpace(blockWith(t, "text", "go test ./sim")), "\n")
	repeat, violation := quoted[0], quoted[1]

	if out, err := run(plant); err != nil {
		t.Fatalf("%s: %v\n%s", plant, err, out)
	}
	const withoutTimeLimit = " -minimise=5000"
	found, _ := run(search + withoutTimeLimit)
	for _, line := range quoted {
		if !strings.Contains(found, " "+line+"\n") {
			t.Errorf("README.md quotes\n%s\nbut the simulator prints\n%s", line, found)
		}
	}
	if again, err := run(repeat + " -minimise=0"); err == nil || !strings.Contains(again, violation) {
		t.Errorf("%s does not repeat the failure: %v\n%s", repeat, err, again)
	}
}
