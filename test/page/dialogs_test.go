package page

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
)

func TestErrorsAreInView(t *testing.T) {
	t.Parallel()
	c := startLargeLab(t, 200)
	for i := 0; i < 200; i += 7 {
		c.use(i)
	}
	var loseResponse atomic.Bool
	b := open(t, intercepting(t, c, func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if r.Method == http.MethodPost && loseResponse.Load() {
			server.ServeHTTP(httptest.NewRecorder(), r)
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		server.ServeHTTP(w, r)
	})+"#pool/phones?select=os=android,version>=13")
	b.Window(phoneWidth, phoneHeight, "light")
	b.press(".filter", "Disable 58 slots")
	for _, selector := range []string{"#whom", ".checklist", "#why", "#by", "#do"} {
		b.inView(selector)
	}
	b.Type(strings.Repeat("я", 200))
	b.sees("#confirm [role=alert]", "256 bytes", "by 72 characters")
	b.expect(`!document.querySelector("#confirm form").checkValidity()`)
	b.Screenshot("long-reason")
	b.inView("#confirm [role=alert]")
	b.lacks("#confirm", "may or may not")

	loseResponse.Store(true)
	b.fill("#why", " new hub ")
	b.ClickOn("#do")
	b.sees("#confirm [role=alert]", "may or may not have been made")
	for _, size := range [][2]int{{phoneWidth, phoneHeight}, {phoneHeight, 300}, {1280, 800}} {
		b.Window(size[0], size[1], "light")
		b.inView("#confirm [role=alert]")
	}
	b.expect(`document.activeElement.id === "do"`)
	b.review("error")
	loseResponse.Store(false)
	b.confirm()
	b.sees("#said", "58 slots are disabled")
	c.wantReasons(map[string]int{"new hub": 58})
}

func TestReasonsOfNumberedSlots(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	c.post("pools/set", "phones", fields{"size": 4})
	disable := func(why string) { c.post("pools/disable", "phones", fields{"slot": 1, "why": why}) }
	disable("fan noise")
	b := open(t, c.url+"#pool/phones")
	b.press("#parts", "Enable")
	disable("ON FIRE")
	b.confirm("fan noise")
	b.sees("#said", "Still disabled for another reason: Slot 1")
	c.wantReasons(map[string]int{"ON FIRE": 1})

	disable("")
	b.sees("#parts .entry", "ON FIRE", "Slot 1")
	b.review("numbered")
	b.press("#parts", "Enable")
	b.tick("No reason given")
	b.review("enable-numbered")
	b.confirm("It stays disabled")
	c.wantReasons(map[string]int{"ON FIRE": 1})

	b.press("#actions", "Disable a slot")
	b.fill("#slot", "77")
	for _, why := range []string{"", " "} {
		b.fill("#why", why)
		b.expect(`!document.querySelector("#confirm form").checkValidity()`)
	}
	b.fill("#why", "spare")
	b.review("beyond")
	b.confirm("beyond the pool's size of 4")
	b.sees("#said", "Slot 77 is disabled", "beyond the pool's size")
	b.Until(`document.activeElement.textContent === "Dismiss"`)
	b.Key("Escape")
	b.lacks("#said", "Slot 77")
	b.expect(`document.activeElement.textContent.startsWith("Disable a slot")`)
}

// TestUnfinishedUpgrade hides the feature slot_reasons. Without it, a request replaces or removes any reason.
func TestUnfinishedUpgrade(t *testing.T) {
	t.Parallel()
	c := startLargeLab(t, 4)
	var failReads atomic.Bool
	b := open(t, intercepting(t, c, func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		body, _ := io.ReadAll(r.Body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		if r.URL.Path == "/v1/pools/enable" && bytes.Contains(body, []byte(`"why"`)) {
			t.Errorf("such a cluster would refuse %s", body)
		}
		if r.URL.Path == "/v1/pools" && failReads.Load() {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		if r.URL.Path != "/v1/overview" {
			server.ServeHTTP(w, r)
			return
		}
		got := httptest.NewRecorder()
		server.ServeHTTP(got, r)
		w.Header().Set("Content-Type", got.Header().Get("Content-Type"))
		w.WriteHeader(got.Code)
		fmt.Fprint(w, strings.ReplaceAll(got.Body.String(), `"slot_reasons"`, `"other"`))
	})+"#pool/phones")
	c.disable("swollen battery", "moto-g-003")
	b.sees(".filter", "1 disabled")
	b.lacks("#sheet", "Add reason")
	b.press(".filter", "Disable 4 slots")
	b.Type("new hub")
	failReads.Store(true)
	b.ClickOn("#do")
	b.sees("#confirm [role=alert]", "not responding")
	b.lacks("#confirm", "may or may not")
	failReads.Store(false)
	c.disable("no signal", "pixel-6-001")
	b.confirm("left as they are: moto-g-003")
	b.sees("#said", "2 slots are disabled", "upgrade is unfinished", "pixel-6-001", "moto-g-003")
	c.wantReasons(map[string]int{"new hub": 2, "no signal": 1, "swollen battery": 1})

	b.press(".filter", "Enable 4 slots")
	b.tick("new hub")
	c.post("pools/enable", "phones", fields{"names": []string{"pixel-7-000"}})
	c.disable("cracked screen", "pixel-7-000")
	b.confirm()
	b.sees("#said", "galaxy-s21-002 is enabled", "another reason: pixel-7-000")
	b.visit("overview")
	b.lacks("#said", "another reason")
	c.wantReasons(map[string]int{"cracked screen": 1, "no signal": 1, "swollen battery": 1})
}

func TestRevokeFollowsTheFilter(t *testing.T) {
	t.Parallel()
	c := startLargeLab(t, 200)
	c.use(0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10)
	b := open(t, c.url+"#pool/phones")
	b.press("#actions", "Revoke all")
	b.sees("#confirm", "ends these holds (11)")
	b.review("revoke-all")
	b.visit("pool/phones?select=host=rack1")
	b.press("#actions", "Revoke 2 of 11 holds")
	b.Type("new hub")
	b.confirm("(2)", "pixel-6-001", "galaxy-s21-009")
	for _, h := range c.lock("phones").GetHolders() {
		inRack := strings.HasSuffix(h.GetLabel(), "8801") || strings.HasSuffix(h.GetLabel(), "8809")
		if h.GetRevoked() != inRack {
			t.Errorf("the hold of %s is revoked: %v", h.GetLabel(), h.GetRevoked())
		}
	}
}

func TestFocusOutlastsItsButton(t *testing.T) {
	t.Parallel()
	c := startLargeLab(t, 20)
	c.use(0)
	c.disable("no signal", "galaxy-s21-002", "moto-g-003", "pixel-6-001")
	c.jobs("job", fields{}, "first")
	b := open(t, c.url+"#pool/phones?state=disabled")
	b.press(`[data-key="galaxy-s21-002"]`, "Enable")
	b.confirm()
	b.hasRows(2)
	b.Until(`document.activeElement.textContent === "moto-g-003"`)
	b.Key("ArrowDown")
	b.expect(`document.activeElement.textContent === "pixel-6-001"`)

	// The row leaves while its dialog is open.
	b.press(`[data-key="pixel-6-001"]`, "Enable")
	c.post("pools/enable", "phones", fields{"names": []string{"pixel-6-001"}})
	b.hasRows(1)
	b.press("#confirm", "Cancel")
	b.Until(`document.activeElement.textContent === "moto-g-003"`)

	for fragment, within := range map[string]string{"pool/phones": `[data-key="pixel-7-000"]`, "lock/job": `[data-key="Holders"]`} {
		b.visit(fragment)
		b.press(within, "Revoke")
		b.Type("stuck")
		b.confirm()
		b.sees(within, "Free now")
		b.Until(fmt.Sprintf(`document.activeElement.closest(%q) && document.activeElement.textContent === "Free now…"`, within))
		b.press(within, "Free now")
		b.ClickOn("#now")
		b.confirm()
		b.Until(`!document.querySelector("#parts").innerText.includes("Free now") && document.activeElement.closest("#parts")`)
	}
}
