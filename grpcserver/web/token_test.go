package web_test

import (
	"strings"
	"sync"
	"testing"
	"time"

	"dlm/client"
	"dlm/grpcserver"
	"dlm/test/kit/browser"
	"dlm/test/kit/ports"
	"dlm/test/kit/testsize"
)

// An operator without a certificate signs in with an access token.
func TestPageWithToken(t *testing.T) {
	testsize.Slow(t)
	b := browser.Start(t)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	l, err := ports.Listen() // without TLS, tokens must come from this machine
	check(err)
	s, err := grpcserver.Open(grpcserver.Options{Listener: l, Dir: t.TempDir()})
	check(err)
	var served sync.WaitGroup
	served.Go(func() { _ = s.Serve() })
	defer served.Wait()
	defer s.Stop()
	address := l.Addr().String()
	anybody, err := client.Dial(address)
	check(err)
	defer anybody.Close()
	session, err := anybody.OpenSession(t.Context(), client.WithLabel("billing"), client.WithTTL(time.Hour))
	check(err)
	held := lock(t, session, "reports/daily")
	token, err := anybody.NewToken(t.Context(), "ann")
	check(err)
	rights, err := anybody.Rights(t.Context())
	check(err)
	check(anybody.SetRights(t.Context(), rights.GetVersion(), rights.GetText()+"ann operate\n"))

	const asks, lists = `!document.querySelector("#signin").hidden`, `document.querySelector("#rows").innerText.includes("reports/daily")`
	enter := func(text string) {
		b.ClickOn("#token")
		b.Type(text)
		b.ClickOn("#signin button")
	}
	b.Open("http://" + address + "/")
	b.Until(asks)
	b.Screenshot("signin")
	enter("dlm_invented")
	b.Until(`document.querySelector("#refusal").textContent.includes("unknown access token")`)
	b.Window(390, 800, "dark")
	wants(t, b, "nothing wider than a phone", `document.documentElement.scrollWidth <= 390`)
	b.Screenshot("signin-phone")
	b.Window(1100, 700, "light")
	enter(" " + token)
	b.Until(lists + " && !" + asks)
	b.Screenshot("signed-in")
	wants(t, b, "a token that stays in its tab", `!localStorage.length && !document.cookie && !location.href.includes("dlm_") && !document.querySelector("#token").value`)

	b.Call("Page.navigate", map[string]any{"url": "http://" + address + "/?again"}, nil)
	b.Until(`location.search && document.readyState === "complete" && ` + lists)
	b.ClickOn("#rows .open")
	b.Until(`document.querySelector("#parts button")`)
	b.ClickOn("#parts button")
	b.Type("call Ann")
	b.ClickOn("#do")
	<-held.Context().Done()
	if !strings.Contains(held.Err().Error(), "call Ann") {
		t.Errorf("the holder hears %v", held.Err())
	}
	b.Until(`document.querySelector("#said").textContent.startsWith("Revoked")`)
	b.Eval(`document.querySelector("#detail").close()`, nil)
	b.ClickOn("#account")
	b.Until(asks + ` && !sessionStorage.length && !document.querySelector("#rows tr")`)
}
