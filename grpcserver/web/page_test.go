package web_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"dlm/client"
	"dlm/dlmtest"
	"dlm/test/kit/browser"
	"dlm/test/kit/testsize"
)

// TestPage uses the server's page as an operator does, and fails on whatever the browser complains about.
func TestPage(t *testing.T) {
	b := browser.Start(t)
	s := dlmtest.Start(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	const evil = `<img src=x onerror="document.title='caught'">`
	holder := open(t, s, "billing@host-1")
	for i := range 250 {
		lock(t, holder, fmt.Sprintf("orders/%03d", i))
	}
	report := lock(t, holder, "reports/daily", client.Value([]byte("pid 4711 "+evil)))
	lock(t, holder, "x "+evil)
	lock(t, open(t, s, "reader A"), "tariffs", client.Shared())
	lock(t, open(t, s, "reader B"), "tariffs", client.Shared())
	lock(t, holder, "old")
	s.Revoke("old", "migration to the new cluster")
	next := open(t, s, "billing@host-2 "+evil)
	granted := make(chan *client.Lock, 1)
	go func() {
		if l, err := next.Lock(ctx, "reports/daily"); err == nil {
			granted <- l
		}
	}()

	b.Open("http://" + s.Addr() + "/")
	b.Until(`document.querySelectorAll("#rows tr").length === 100`)
	b.Screenshot("locks")
	b.ClickOn("#more")
	b.Until(`document.querySelectorAll("#rows tr").length === 253`)
	b.Key("/")
	b.Type("HOST-2")
	b.Until(`document.querySelectorAll("#rows tr").length === 1 && document.querySelector("#rows tr").innerText.includes("waiting") === false`)
	wants(t, b, "who waits", `document.querySelector("#rows").innerText.includes("billing@host-2 <img src=x")`)
	b.Key("ArrowDown")
	wants(t, b, "the focus on the row", `document.activeElement.textContent === "reports/daily"`)
	time.Sleep(2500 * time.Millisecond) // a refresh
	wants(t, b, "the focus where it was", `document.activeElement.textContent === "reports/daily"`)
	b.ClickOn("#rows .open")
	b.Until(`document.querySelector("#parts").innerText.includes("pid 4711 <img")`)
	b.Screenshot("detail")
	b.ClickOn("#parts button")
	b.Type("call Ann")
	b.Screenshot("revoke")
	b.ClickOn("#do")
	b.Until(`document.querySelector("#said").textContent.startsWith("Revoked")`)
	<-report.Context().Done()
	if err := report.Err(); !errors.Is(err, client.ErrRevoked) || !strings.Contains(err.Error(), "call Ann") {
		t.Errorf("the holder hears %v", err)
	}
	if l := <-granted; l.Token() <= report.Token() {
		t.Errorf("token %d comes after %d", l.Token(), report.Token())
	}
	b.Until(`document.querySelector("#parts").innerText.includes("billing@host-2")`) // live
	b.Eval(`document.querySelector("#detail").close()`, nil)

	for view, has := range map[string]string{
		"losses": "lock revoked: call Ann", "sessions": "reader A", "members": "leader",
	} {
		b.Eval(fmt.Sprintf(`location.hash = %q`, view), nil)
		b.Until(fmt.Sprintf(`document.querySelector("#rows").innerText.includes(%q)`, has))
		b.Screenshot(view)
	}
	b.Window(390, 800, "dark")
	b.Eval(`location.hash = "locks"; document.querySelector("#find").value = ""; document.querySelector("#search").requestSubmit()`, nil)
	b.Until(`document.querySelectorAll("#rows tr").length === 100`)
	wants(t, b, "nothing wider than a phone", `document.documentElement.scrollWidth <= 390`)
	b.Eval(`document.querySelector("#find").value = "host-2"; document.querySelector("#search").requestSubmit()`, nil)
	b.Until(`document.querySelectorAll("#rows tr").length === 1`)
	b.Screenshot("phone")
	b.ClickOn("#rows .open")
	b.Until(`document.querySelector("#parts").innerText.includes("Token")`)
	b.Screenshot("phone-detail")

	wants(t, b, "text that stays text", `document.title.startsWith("Locks – ") && !document.querySelector("main img, dialog img")`)
	if len(b.Complaints) > 0 {
		t.Errorf("the browser complains:\n%s", strings.Join(b.Complaints, "\n"))
	}
	s.Crash()
	b.Until(`document.body.classList.contains("stale")`)
	s.Restart()
	b.Until(`!document.body.classList.contains("stale")`)
}

// TestPageHistory shows a lock's past holds beside its current one.
func TestPageHistory(t *testing.T) {
	testsize.Slow(t)
	b := browser.Start(t)
	s := dlmtest.Start(t)
	const evil = `<img src=x onerror="document.title='caught'">`
	const name = "cron/a&b " + evil
	lock(t, open(t, s, "report batch-1 "+evil), name)
	s.Revoke(name, "call Ann "+evil)
	done := lock(t, open(t, s, "report batch-2"), name)
	time.Sleep(1100 * time.Millisecond) // a shorter hold would not be recorded
	if err := done.Unlock(t.Context()); err != nil {
		t.Fatal(err)
	}
	lock(t, open(t, s, "report batch-3"), name)
	lock(t, open(t, s, "other"), "other")
	s.Revoke("other", "")

	b.Open("http://" + s.Addr() + "/#history")
	b.Until(`document.querySelectorAll("#rows tr").length === 3`)
	b.Key("/")
	b.Type("cron/")
	b.Until(`document.querySelectorAll("#rows tr").length === 2`)
	wants(t, b, "a mark on the loss only", `document.querySelectorAll("#rows .warn").length === 1`)
	b.Screenshot("history")
	b.ClickOn("#rows .open")
	b.Until(`[...document.querySelectorAll(".hold")].map(h => h.className).join() === "hold current,hold ended,hold failed"`)
	wants(t, b, "the reason", `document.querySelector(".failed").innerText.includes("lock revoked: call Ann <img")`)
	wants(t, b, "times on the axis", `document.querySelectorAll(".axis time").length > 0`)
	wants(t, b, "bars in the order of time", `(() => {
		const [now, done, lost] = [...document.querySelectorAll(".bar")].map(e => e.getBoundingClientRect());
		return lost.left <= done.left && done.left < now.right && now.right - lost.left > 100;
	})()`)
	b.Screenshot("timeline")
	b.Window(390, 800, "dark")
	wants(t, b, "nothing wider than a phone", `document.querySelector("#detail").scrollWidth <= 390`)
	b.Screenshot("phone-timeline")
	wants(t, b, "text that stays text", `document.title.startsWith("History – ") && !document.querySelector("img")`)
	if len(b.Complaints) > 0 {
		t.Errorf("the browser complains:\n%s", strings.Join(b.Complaints, "\n"))
	}
}

func open(t *testing.T, s *dlmtest.Server, label string) *client.Session {
	t.Helper()
	x, err := s.Client().OpenSession(t.Context(), client.WithLabel(label))
	if err != nil {
		t.Fatal(err)
	}
	return x
}

func lock(t *testing.T, s *client.Session, name string, opts ...client.LockOption) *client.Lock {
	t.Helper()
	l, err := s.Lock(t.Context(), name, opts...)
	if err != nil {
		t.Fatal(err)
	}
	context.AfterFunc(l.Context(), func() { _ = l.Unlock(t.Context()) }) // which confirms a revocation
	return l
}

func wants(t *testing.T, b *browser.Browser, what, code string) {
	t.Helper()
	if !b.Truth(code) {
		var page string
		b.Eval("document.body.innerText", &page)
		t.Errorf("the page lacks %s:\n%.2000s", what, page)
	}
}

// TestPageKeptHold shows a finished job that only waits for its minimum hold time, and frees its slot.
func TestPageKeptHold(t *testing.T) {
	testsize.Slow(t)
	b := browser.Start(t)
	s := dlmtest.Start(t)
	lock(t, open(t, s, "running"), "gpus", client.Permits(4))
	done := lock(t, open(t, s, "done"), "gpus", client.Permits(4), client.Weight(2), client.AtLeast(12*time.Hour))
	if err := errors.Join(done.SetOutcome(client.Outcome{ExitStatus: new(uint32(3))}), done.Unlock(t.Context())); err != nil {
		t.Fatal(err)
	}

	b.Open("http://" + s.Addr() + "/")
	b.Until(`document.querySelector("#rows").innerText.includes("running, done (finished with exit status 3, kept for")`)
	b.ClickOn("#rows .open")
	b.Until(`document.querySelector(".hold.failed")?.innerText.includes("slots 1, 2")`)
	b.Screenshot("kept")
	b.ClickOn("#parts section:nth-of-type(2) button")
	b.Type("run it again")
	b.ClickOn("#do")
	b.Until(`!document.querySelector("#rows").innerText.includes("done")`)
	if len(b.Complaints) > 0 {
		t.Errorf("the browser complains:\n%s", strings.Join(b.Complaints, "\n"))
	}
}
