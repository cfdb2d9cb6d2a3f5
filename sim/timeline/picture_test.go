package timeline_test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"dlm/sim/run"
	"dlm/test/kit/browser"
	"dlm/test/kit/gobuild"
)

// The plans behind the manual's timelines keep running, and violate nothing without a planted bug.
func TestPlansOfTheManual(t *testing.T) {
	for _, name := range []string{"failover", "revoke"} {
		f, err := run.LoadPlan("sim/timeline/testdata/" + name + ".json")
		if err != nil {
			t.Fatal(err)
		}
		if r := run.Run(f.Plan, nil); r.Failure != nil {
			t.Errorf("%s: %s is broken: %s", name, r.Failure.Number, r.Failure.Text)
		}
	}
}

// TestPictures draws the manual's timelines for `make pictures`.
func TestPictures(t *testing.T) {
	if os.Getenv("SCREENSHOTS") == "" {
		t.Skip("run by make pictures")
	}
	b := browser.Start(t)

	b.Open(draw(t, "failover") + "#t=1.885,2.165&fold=no&-kinds=keepalives,disk,log&-locks=lock-0,lock-1")
	wantTrue(t, b, "the next leader grants the lock, in view", `timeline.model.holds[1].e.l !==
		timeline.model.holds[0].e.l && timeline.model.holds[1].t0 < timeline.view.t1`)
	crop(b, "header", 1000, 490)
	b.Screenshot("timeline-failover")

	overlay := plant(t, "locks/core-revoke-grants-at-once", "core/revoke.go")
	b.Open(draw(t, "revoke", "-overlay", overlay))
	wantTrue(t, b, "the bug is caught", `timeline.model.data.number === "G1"`)
	crop(b, "#facts", 1000, 450)
	b.Screenshot("timeline-revoke-grants-at-once")

	if len(b.Complaints) > 0 {
		t.Errorf("the browser complains: %s", b.Complaints)
	}
}

// draw builds the simulator with the given flags, runs a plan, and returns the URL of its page.
func draw(t *testing.T, plan string, buildFlags ...string) string {
	page := filepath.Join(t.TempDir(), plan+".html")
	program := filepath.Join(t.TempDir(), "sim")
	gobuild.Command{Dir: "../..", Flags: buildFlags}.Build(t, program, "./sim/cmd")
	inRoot(t, program, "draw", "-plan=sim/timeline/testdata/"+plan+".json", "-html="+page)
	return "file://" + page
}

// plant applies a mutant to a copy of a file, and returns an overlay for `go build`.
func plant(t *testing.T, mutant, file string) string {
	dir := t.TempDir()
	patched, overlay := filepath.Join(dir, "patched.go"), filepath.Join(dir, "overlay.json")
	inRoot(t, "patch", "-o", patched, file, "test/mutants/patches/"+mutant+".patch")
	text, err := json.Marshal(map[string]any{"Replace": map[string]string{file: patched}})
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(overlay, text, 0o644); err != nil {
		t.Fatal(err)
	}
	return overlay
}

func inRoot(t *testing.T, program string, args ...string) {
	t.Helper()
	cmd := exec.Command(program, args...)
	cmd.Dir = "../.."
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
}

// crop hides the controls and the elements that also selects, and resizes the window.
func crop(b *browser.Browser, also string, width, height int) {
	b.Eval(`for (const e of document.querySelectorAll("nav, #overview, #panel, footer, `+also+`"))
		e.hidden = true`, nil)
	b.Window(width, height, "light")
}
