package page

import (
	"flag"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"dlm/client"
	"dlm/test/kit/browser"
	"dlm/test/kit/rig"
)

var firefox = flag.Bool("firefox", false, "also open the page in Firefox, as make test SUITE=platform does")

// A team member imports the CA, signs in over TLS, watches locks change, and revokes a hold.
// The demo then fills the other views.
func TestFirefox(t *testing.T) {
	if !*firefox {
		t.Skip("run by make test SUITE=platform")
	}
	ctx, tls := t.Context(), rig.MutualTLSIn(t.TempDir())
	check(t, tls.Issue())
	c := startWithTLS(t, tls)
	check(t, c.client.SetRights(ctx, 1, "client operate\nclient acquire *\nteam read,revoke deploy/*\n"))
	token, err := c.client.NewToken(ctx, "team")
	check(t, err)
	session, err := c.client.OpenSession(ctx, client.WithLabel("pipeline"), client.WithTTL(10*time.Minute))
	check(t, err)
	for _, name := range []string{"deploy/web", "secret"} {
		_, err := session.Lock(ctx, name)
		check(t, err)
	}

	b := firefoxTab{browser.StartFirefox(t, tls.Client.CA), t}
	b.Open("https://" + c.Addresses[0] + "/")
	b.sees("#signin", "Access token")
	b.review("signin")
	b.ClickOn("#token")
	b.Submit(token)
	b.sees("#rows", "deploy/web")

	later, err := session.Lock(ctx, "deploy/api")
	check(t, err)
	b.sees("#rows", "deploy/api")
	b.review("live")
	check(t, later.Unlock(ctx))
	b.Until(`!document.querySelector("#rows").innerText.includes("deploy/api")`)

	b.Reload()
	b.sees("#rows", "deploy/web")
	b.ClickOn("#rows .open")
	b.sees("#parts", "Revoke")
	b.review("lock")
	b.ClickOn("#parts [data-key=Holders] button")
	b.sees("#confirm", "pipeline")
	b.Submit("it hangs")
	b.sees("#said", "Revoked")
	b.Eval(`location.hash = "losses"`, nil)
	b.sees("#rows", "it hangs")
	b.review("losses")

	b.Open(startDemo(t))
	b.sees("#attention", "ml/gpus")
	b.review("overview")
	for _, view := range []struct{ name, text string }{
		{"waits", "deploy/web"},
		{"members", "127.0.0.1"},
		{"pools", "ml/gpus"},
		{"sessions", "deploy"},
	} {
		b.Eval(fmt.Sprintf(`location.hash = %q`, view.name), nil)
		b.sees("#rows", view.text)
		b.review(view.name)
	}

	// An inline style violates the page's policy. This shows that review would notice an error.
	b.Eval(`document.body.setAttribute("style", "color: red")`, nil)
	b.awaitError("Content-Security-Policy")
}

func startWithTLS(t *testing.T, tls *rig.MutualTLS) *cluster {
	addresses, err := rig.FreeAddresses(1)
	check(t, err)
	args := append(rig.MemberArgs(t.TempDir(), addresses, 0), tls.ServerArgs()...)
	command := func(int) *exec.Cmd { return exec.Command(filepath.Join(programs.Dir(t), "server"), args...) }
	c := &cluster{t: t, Cluster: &rig.Cluster{Addresses: addresses, Command: command}}
	t.Cleanup(c.Close)
	check(t, c.StartAll())
	check(t, c.Bootstrap(t.Context(), tls.ClientOptions()...))
	c.client = c.dial(tls.ClientOptions()...)
	return c
}

type firefoxTab struct {
	*browser.Firefox
	t *testing.T
}

// sees waits until an element is visible and has this text.
func (b firefoxTab) sees(selector, text string) {
	b.t.Helper()
	b.Until(fmt.Sprintf(`(e => e?.checkVisibility() && e.innerText.includes(%q))(document.querySelector(%q))`, text, selector))
}

// review checks the layout, the text and the console, and takes a screenshot.
func (b firefoxTab) review(name string) {
	b.t.Helper()
	b.Screenshot("firefox-" + name)
	b.Until(`[...document.querySelectorAll("html, #sheet, .card")].every(e => e.scrollWidth <= e.clientWidth)`)
	var wrong []string
	b.Eval(`document.body.innerText.match(/secret|undefined|NaN|null|Invalid Date|\[object/g)`, &wrong)
	for _, finding := range append(wrong, b.Errors()...) {
		b.t.Errorf("the view %s has: %s", name, finding)
	}
}

func (b firefoxTab) awaitError(text string) {
	b.t.Helper()
	for tries := 300; !strings.Contains(fmt.Sprint(b.Errors()), text); tries-- {
		if tries == 0 {
			b.t.Fatalf("the console has no error with %q", text)
		}
		time.Sleep(200 * time.Millisecond)
	}
}
