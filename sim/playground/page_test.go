package playground

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"dlm/test/kit/browser"
	"dlm/test/kit/gobuild"
)

// build makes the playground, as `make playground` does.
func build(t *testing.T) (file string) {
	t.Helper()
	dir := t.TempDir()
	program := filepath.Join(dir, "playground.wasm")
	forBrowser := gobuild.Command{Env: []string{"GOOS=js", "GOARCH=wasm"}, Flags: []string{"-trimpath", "-ldflags=-s -w"}}
	forBrowser.Build(t, program, "./wasm")
	wasm, err := os.ReadFile(program)
	if err != nil {
		t.Fatal(err)
	}
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		t.Fatal(err)
	}
	glue, err := os.ReadFile(filepath.Join(strings.TrimSpace(string(root)), "lib", "wasm", "wasm_exec.js"))
	if err != nil {
		t.Fatal(err)
	}
	page, err := Page(wasm, glue)
	if err != nil {
		t.Fatal(err)
	}
	file = filepath.Join(dir, "playground.html")
	if err := os.WriteFile(file, page, 0o644); err != nil {
		t.Fatal(err)
	}
	return file
}

// TestPage uses the playground as a visitor does: from a file, without a server.
func TestPage(t *testing.T) {
	if testing.Short() {
		t.Skip("-short: everything has to be compiled once more, for the browser")
	}
	b := browser.Start(t)
	b.Open("file://" + build(t))
	b.Until(`document.querySelector("#run").textContent === "Run"`)
	b.Screenshot("playground")
	drag(b, "#add-crash", ".client .track", 0.5)
	want(t, b, "a crash of client 0 at six seconds", `faults.some(f => f.Kind === "crash" && f.Client && f.Machine === 0 && Math.abs(f.At - 6) < 0.3)`)
	drag(b, "#add-power", ".client .track", 0.5)
	want(t, b, "no power cut of a client", `!faults.some(f => f.Kind === "power")`)
	b.Eval(`document.querySelector("#add-disk").focus()`, nil)
	b.Key("Enter")
	b.Key("ArrowDown")
	b.Key("ArrowRight")
	want(t, b, "a slow disk of the second server, moved by the keyboard", `faults.some(f => f.Kind === "disk" && f.Machine === 1 && f.At === 3.25) && document.activeElement.textContent === "Slow disk"`)
	b.ClickOn("#run")
	b.Until(`document.querySelector("#verdict").className !== ""`)
	want(t, b, "the promises kept", `document.querySelector("#verdict").textContent.startsWith("All guarantees held")`)
	b.Until(timelineHas("make playground"))
	b.Eval(`scrollTo(0, 1e9)`, nil)
	b.Screenshot("playground-run")

	for i, x := range bugs() {
		b.Eval(`scrollTo(0, 0); document.querySelector("#bug").selectedIndex = `+string(rune('1'+i))+`; document.querySelector("#bug").onchange()`, nil)
		b.Until(timelineHas(" is broken: "))
		b.Screenshot("playground-" + x.Name)
	}
	b.Window(390, 800, "dark")
	want(t, b, "nothing wider than a phone", `document.documentElement.scrollWidth <= 390`)
	b.Screenshot("playground-phone")
	if len(b.Complaints) > 0 {
		t.Errorf("the browser complains:\n%.3000s", strings.Join(b.Complaints, "\n"))
	}
}

func timelineHas(text string) string {
	return `document.querySelector("#timeline").contentDocument?.body?.innerText.includes("` + text + `") && document.querySelector("#timeline").contentWindow.timeline`
}

// drag drops an element on the first matching target, at the given fraction of the target's width.
func drag(b *browser.Browser, from, to string, part float64) {
	b.T.Helper()
	var a, z struct{ X, Y, W, H float64 }
	at := func(selector string) string {
		return `(() => { const r = document.querySelector("` + selector + `").getBoundingClientRect(); return { X: r.x, Y: r.y, W: r.width, H: r.height }; })()`
	}
	b.Eval(at(from), &a)
	b.Eval(at(to), &z)
	left := map[string]any{"button": "left", "buttons": 1, "clickCount": 1}
	b.Mouse("mousePressed", a.X+a.W/2, a.Y+a.H/2, left)
	b.Mouse("mouseMoved", a.X+a.W/2+20, a.Y+a.H/2+20, left)
	b.Mouse("mouseMoved", z.X+z.W*part, z.Y+z.H/2, left)
	b.Mouse("mouseReleased", z.X+z.W*part, z.Y+z.H/2, left)
	b.Settle()
}

func want(t *testing.T, b *browser.Browser, what, code string) {
	t.Helper()
	if !b.Truth(code) {
		var state string
		b.Eval(`JSON.stringify(faults) + " " + document.querySelector("#verdict").textContent`, &state)
		t.Errorf("the page lacks %s: %s", what, state)
	}
}
