package page

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"dlm/test/kit/browser"
)

// The part of a 1366 x 768 screen that a browser leaves to the page.
const laptopWidth, laptopHeight = 1366, 650

// The same for a phone.
const phoneWidth, phoneHeight = 400, 700

// tab is the page in a browser. The test fails on a script error, on a violation of the content
// security policy, and on a request to another host.
type tab struct{ *browser.Browser }

func open(t *testing.T, url string) tab {
	t.Helper()
	t.Cleanup(func() {
		if t.Skipped() {
			t.Error("these tests need Chromium")
		}
	})
	b := tab{browser.Start(t)}
	t.Cleanup(func() {
		for _, complaint := range b.Complaints {
			refused := strings.Contains(complaint, "Failed to load resource") && strings.Contains(complaint, "/v1/")
			if !refused {
				t.Errorf("the browser complains: %.1000s", complaint)
			}
		}
	})
	b.Call("Security.setIgnoreCertificateErrors", fields{"ignore": true}, nil) // the tests have their own CA
	b.Open(url)
	b.Window(laptopWidth, laptopHeight, "light")
	return b
}

// visit goes to a fragment, and waits for its data.
func (b tab) visit(fragment string) {
	b.T.Helper()
	b.Eval(fmt.Sprintf(`location.hash = %q`, fragment), nil)
	b.loaded()
}

func (b tab) loaded() {
	b.T.Helper()
	b.Settle()
	b.Until(`document.querySelector("#content")?.hidden === false && !document.body.innerText.includes("Loading…")`)
}

func (b tab) reload() {
	b.T.Helper()
	b.Eval(`window.old = true`, nil)
	b.Call("Page.reload", nil, nil)
	b.Until(`!window.old && document.readyState === "complete"`)
	b.loaded()
}

// refresh skips the pause between requests, which grows with the time that they take.
func (b tab) refresh() {
	b.T.Helper()
	b.Eval(`document.dispatchEvent(new Event("visibilitychange"))`, nil)
}

// sees waits until an element has these texts, in this order.
func (b tab) sees(selector string, texts ...string) {
	b.T.Helper()
	rest := fmt.Sprintf(`document.querySelector(%q)?.innerText`, selector)
	for _, text := range texts {
		rest = fmt.Sprintf(`(t => t?.includes(%q) ? t.slice(t.indexOf(%[1]q) + 1) : null)(%s)`, text, rest)
	}
	b.Until(rest + " !== null")
}

// lacks also looks at hidden elements and attributes.
func (b tab) lacks(selector string, texts ...string) {
	b.T.Helper()
	for _, text := range texts {
		b.expect(fmt.Sprintf(`!document.querySelector(%q).outerHTML.includes(%q)`, selector, text))
	}
}

func (b tab) expect(condition string) {
	b.T.Helper()
	if !b.Truth(condition) {
		var page string
		b.Eval(`location.hash + "\n" + document.body.innerText`, &page)
		b.T.Errorf("not true: %s\n%.1000s", condition, page)
	}
}

// press activates the link or button that starts with this text, with the keyboard.
func (b tab) press(within, text string) {
	b.T.Helper()
	b.Until(fmt.Sprintf(`[...document.querySelectorAll(%q)].some(e =>
		e.textContent.startsWith(%q) && (e.focus(), document.activeElement === e))`, within+" :is(a, button)", text))
	b.Key("Enter")
}

// confirm submits the dialog once it has these texts.
func (b tab) confirm(texts ...string) {
	b.T.Helper()
	b.sees("#confirm", texts...)
	b.ClickOn("#do")
	b.Until(`!document.querySelector("#confirm").open`)
}

// inView checks that an element lies within the window, and that nothing covers its top or its bottom.
func (b tab) inView(selector string) {
	b.T.Helper()
	b.expect(fmt.Sprintf(`(e => (r => [r.top + 2, r.bottom - 2].every(y =>
		e.contains(document.elementFromPoint(r.left + r.width / 2, y))))(e.getBoundingClientRect()))(
		document.querySelector(%q))`, selector))
}

func (b tab) signIn(token string) {
	b.T.Helper()
	b.Until(`document.activeElement.id === "token"`)
	b.Type(token)
	b.Key("Enter")
}

// review checks the current view with axe-core in both themes and on a phone, and takes screenshots.
func (b tab) review(name string) {
	b.T.Helper()
	if !b.Truth("window.axe") {
		axe, err := os.ReadFile("node_modules/axe-core/axe.min.js")
		check(b.T, err)
		b.Eval(string(axe)+";0", nil)
	}
	for _, look := range []struct {
		name, theme   string
		width, height int
		rules         string
	}{
		{"light", "light", 1280, 800, "undefined"},
		{"dark", "dark", 1280, 800, `["color-contrast", "link-in-text-block"]`}, // only colors differ
		{"phone", "light", phoneWidth, phoneHeight, "undefined"},
	} {
		b.Window(look.width, look.height, look.theme)
		b.Screenshot(name + "-" + look.name)
		var findings []string
		b.Eval(`axe.run({ preload: false, resultTypes: ["violations"], runOnly: `+look.rules+` }).then(r => r.violations
			.filter(v => v.impact === "serious" || v.impact === "critical")
			.map(v => v.id + ": " + v.nodes[0].html + " " + v.nodes[0].failureSummary))`, &findings)
		for _, finding := range findings {
			b.T.Errorf("%s, %s: %s", name, look.name, finding)
		}
		b.expect(`[...document.querySelectorAll("html, #sheet, .card, .middle")].every(e => e.scrollWidth <= e.clientWidth)`)
	}
	b.expect(`!/undefined|NaN|null|\[object/.test(document.body.innerText)`)
	b.Window(laptopWidth, laptopHeight, "light")
}
