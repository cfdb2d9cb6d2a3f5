package page

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"dlm/client"
)

// labDevice describes device i of a lab. Every eighth one is in the same rack.
func labDevice(i int) (name string, attributes fields) {
	kinds := []struct{ model, os, version string }{
		{"pixel-7", "android", "14"},
		{"pixel-6", "android", "13"},
		{"galaxy-s21", "android", "12"},
		{"moto-g", "android", "9"},
		{"iphone-15", "ios", "17.10"},
		{"iphone-13", "ios", "16.7"},
		{"ipad-10", "ios", "17.5"},
	}
	kind := kinds[i%len(kinds)]
	return fmt.Sprintf("%s-%03d", kind.model, i), fields{
		"model": kind.model, "os": kind.os, "version": kind.version, "host": fmt.Sprint("rack", i%8),
		"nfc": []string{"yes", "no"}[i%3/2], "serial": fmt.Sprintf("%012X", uint64(i+1)*0x9E3779B97F4A>>4&(1<<48-1)),
	}
}

func startLargeLab(t *testing.T, size int) *cluster {
	c := startCluster(t, 1)
	c.applyLab(size)
	return c
}

func (c *cluster) applyLab(size int) {
	var devices []fields
	for i := range size {
		name, attributes := labDevice(i)
		devices = append(devices, fields{"name": name, "attributes": attributes})
	}
	c.post("pools/apply", "phones", fields{"inventory": devices})
}

// use gives each of these devices to a build.
func (c *cluster) use(devices ...int) {
	for _, i := range devices {
		name, _ := labDevice(i)
		label := fmt.Sprintf("ui-test https://ci.example.com/builds/%d", 8800+i)
		c.post("locks/acquire", "phones", fields{"selector": "name=" + name, "label": label, "ttl": "10m"})
	}
}

func (c *cluster) disable(why string, names ...string) {
	c.post("pools/disable", "phones", fields{"names": names, "why": why, "by": "ops"})
}

// wantReasons compares how many slots have each list of reasons.
func (c *cluster) wantReasons(want map[string]int) {
	c.t.Helper()
	pool, err := c.client.GetPool(c.t.Context(), "phones")
	check(c.t, err)
	got := map[string]int{}
	for _, d := range pool.GetDisabled() {
		got[d.GetWhy()]++
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		c.t.Errorf("the disabled slots have the reasons %v, want %v", got, want)
	}
}

func (b tab) hasRows(n int) {
	b.T.Helper()
	b.Until(fmt.Sprintf(`document.querySelectorAll(".inventory tbody tr").length === %d`, n))
}

// fill replaces the text of a field.
func (b tab) fill(selector, text string) {
	b.T.Helper()
	b.Eval(fmt.Sprintf(`(e => (e.focus(), e.select()))(document.querySelector(%q))`, selector), nil)
	b.Type(text)
}

// tick clicks on the dialog's checkbox whose label starts with this text.
func (b tab) tick(text string) {
	b.T.Helper()
	b.Until(fmt.Sprintf(`[...document.querySelectorAll(".checklist label")].some(e =>
		e.textContent.startsWith(%q) && (e.click(), true))`, text))
}

func TestFilterOfSlots(t *testing.T) {
	t.Parallel()
	c := startLargeLab(t, 200)
	c.use(0, 4, 11)
	c.post("locks/acquire", "phones", fields{"selector": "name=ipad-10-006", "label": "reserved", "ttl": "8h"})
	_, err := c.dial().Lock(t.Context(), "phones", client.Select("name=ipad-10-013"), client.HoldLimit(time.Hour))
	check(t, err)
	c.disable("swollen battery", "iphone-15-018")
	b := open(t, c.url+"#pool/phones")
	b.Window(1440, 900, "light")
	b.hasRows(200)
	b.sees(`[data-key="ipad-10-013"]`, "held", " s, limit ")
	b.sees(`[data-key="ipad-10-006"]`, "held", "reserved", ":", "in 7 h")
	b.expect(`document.querySelector("#sheet").offsetWidth === innerWidth`)
	b.expect(`document.querySelector(".inventory tbody tr:nth-child(20)").getBoundingClientRect().bottom < innerHeight`)

	for filter, rows := range map[string]int{
		"find=IPHONE": 56, "find=ios+rack3": 12, "find=os=ios": 84, "find=battery": 1, "find=builds/8811": 1,
		"select=os=ios,version>=17.6": 28, "select=version<13": 58, "select=host=rack": 0,
		"state=held,disabled": 6, "state=nonsense": 200, "find=iphone&select=version>=17&state=free": 25,
	} {
		b.visit("pool/phones?" + filter)
		b.hasRows(rows)
		b.sees("#shown", fmt.Sprint(rows, " of 200"))
	}

	b.visit("pools")
	b.press("#rows", "phones")
	b.hasRows(200)
	b.Key("/")
	b.Type("iphone")
	b.fill("#slot-select", "version<=17")
	b.sees("#selector-problem", `only comparisons are ">=" and "<"`)
	b.expect(`["#disable-shown", "#enable-shown"].every(id => !document.querySelector(id).onclick)`)
	b.fill("#slot-select", "version>=17")
	b.press(".filter", "25 free")
	b.ClickOn(".inventory .narrows")
	b.Until(`location.hash === "#pool/phones?find=iphone&select=version%3E=17,host=rack1&state=free"`)
	b.reload()
	b.hasRows(4)
	b.expect(`document.querySelector("#slot-select").value === "version>=17,host=rack1"`)
	b.review("filter")
	b.press(".filter", "Clear")
	b.hasRows(200)
	b.expect(`document.querySelector("#slot-find").value === ""`)
	b.press(".inventory thead", "version")
	b.sees(".inventory tbody", "moto-g", "galaxy", "pixel-6", "pixel-7", "iphone-13", "ipad", "iphone-15")

	// A refresh moves neither the focus nor the rows.
	b.Key("/")
	for range 25 {
		b.Key("ArrowDown")
	}
	const place = `[document.activeElement.textContent, document.activeElement.getBoundingClientRect().top].join()`
	b.Eval(`window.place = `+place, nil)
	b.expect(`document.querySelector("#sheet").scrollTop > 0 && document.activeElement.matches("td a")`)
	c.disable("no signal", "moto-g-003")
	b.sees(".filter", "2 disabled")
	b.expect(`window.place === ` + place)

	b.Eval(`history.back()`, nil) // the filter's steps are not in the history
	b.Until(`location.hash === "#pools"`)
}

func TestDrainOfARack(t *testing.T) {
	t.Parallel()
	c := startLargeLab(t, 200)
	c.use(11)
	c.disable("swollen battery", "moto-g-003")
	c.jobs("phones", fields{"selector": "name=iphone-15-011"}, "rerun")
	b := open(t, c.url+"#pool/phones?select=host=rack3")
	b.hasRows(25)
	b.press(".filter", "Disable 25 slots")
	b.sees("#confirm", "Disable 25 slots", "Held", "iphone-15-011", "Free", "23 slots", "Already disabled", "moto-g-003",
		"175 slots", "added to those of moto-g-003", "too few matches", "rerun", "builds/8811")
	b.Type("new hub")
	b.review("drain")

	// While the user decides, a job disables one device, and another one joins the rack.
	c.disable("no signal", "iphone-13-019")
	c.applyLab(204)
	b.hasRows(26)
	b.lacks("#confirm", "pixel-7-203")
	b.confirm("Disable 25 slots")
	b.sees("#said", "25 slots are disabled")
	b.sees(".filter", "0 held", "1 free", "1 draining", "24 disabled")
	b.expect(`document.activeElement.id === "disable-shown"`)

	// A device is found broken during the drain.
	b.press(`[data-key="ipad-10-027"]`, "Add reason")
	b.Type("no signal")
	b.confirm("added to those of ipad-10-027")
	b.sees(`[data-key="ipad-10-027"]`, "new hub", "no signal")
	c.wantReasons(map[string]int{"new hub": 22, "new hub; no signal": 1, "no signal; new hub": 1, "swollen battery; new hub": 1})
	b.review("reasons")

	b.press(".filter", "Enable 25 slots")
	b.sees("#confirm", "Choose the reasons", "new hub", "25 slots", "no signal", "2 slots", "swollen battery", "moto-g-003")
	b.expect(`document.activeElement.parentElement.textContent === "new hub"`)
	b.ClickOn("#do")
	b.sees("#confirm [role=alert]", "Choose at least one")
	b.tick("new hub")
	b.lacks("#confirm", "Choose at least one")
	b.ClickOn("#confirm summary")
	b.tick("pixel-6-043")
	b.sees("#effect", "21 slots", "Still disabled", "ipad-10-027", "iphone-13-019", "moto-g-003", "pixel-6-043")
	b.review("return")
	c.disable("cracked screen", "pixel-7-035")
	b.confirm()
	b.sees("#said", "20 slots are enabled", "another reason: ipad-10-027, iphone-13-019, moto-g-003, pixel-7-035.", "Dismiss")
	c.wantReasons(map[string]int{"new hub": 1, "no signal": 2, "swollen battery": 1, "cracked screen": 1})
	b.review("returned")
	b.press("#said", "Dismiss")
	b.lacks("#said", "enabled")

	b.visit("overview")
	b.sees("#attention", "Disabled slots", "no signal (2)")
	b.visit("pool/phones?state=disabled")
	b.press(".filter", "Enable 5 slots")
	b.tick("All of these")
	b.confirm("Jobs can get 5 slots")
	c.wantReasons(map[string]int{})

	// An empty list would mean slot 0.
	b.visit("pool/phones?select=host=rack1")
	b.press(".filter", "Disable 26 slots")
	b.Type("new hub")
	b.tick("Free")
	b.ClickOn("#do")
	b.sees("#confirm [role=alert]", "Choose at least one slot")
	c.wantReasons(map[string]int{})

	// Neither a broken device nor a later drain has a reason.
	c.post("pools/disable", "phones", fields{"names": []string{"pixel-7-000"}, "by": "tester"})
	c.post("pools/disable", "phones", fields{"select": "host=rack1", "by": "ops"})
	b.visit("pool/phones?state=disabled")
	b.sees(".inventory tbody", "disabled by ops", "without a reason")
	b.press(".filter", "Enable 27 slots")
	b.tick("No reason given by ops")
	b.Screenshot("no-reasons")
	b.confirm("No reason given by tester", "26 slots", "Still disabled afterwards: pixel-7-000")
	c.wantReasons(map[string]int{"": 1})
}

func TestThousandSlots(t *testing.T) {
	t.Parallel()
	c := startLargeLab(t, 1000)
	b := open(t, c.url+"#pool/phones")
	b.hasRows(250)
	b.sees(".inventory .card-foot", "750 more slots")
	b.ClickOn("#disable-shown")
	b.Type("power cut")
	b.confirm("The pool will be paused")
	c.wantReasons(map[string]int{"power cut": 1000})
	b.sees(".filter", "Enable 1,000 slots")
	b.ClickOn("#enable-shown")
	b.confirm("one reason", "power cut")
	c.wantReasons(map[string]int{})
	b.press(".inventory .card-foot", "Show all")
	b.hasRows(1000)
}

// TestUnusualInventory has more and longer attributes than fit, and keys that are also titles or properties.
func TestUnusualInventory(t *testing.T) {
	t.Parallel()
	const pool, markup = "lab?a=b&c", `<img src=x onerror=alert(1)>`
	c := startCluster(t, 1)
	var devices []fields
	for i := range 4 {
		attributes := fields{"state": fmt.Sprint(9 - i), "constructor": "x", "note": markup, "docs": build(i)}
		for key := range 12 {
			attributes[fmt.Sprint("key_", key)] = strings.Repeat("w", 2*key)
		}
		devices = append(devices, fields{"name": fmt.Sprint(strings.Repeat("w", 23), i), "attributes": attributes})
	}
	c.post("pools/apply", pool, fields{"inventory": devices})
	c.post("locks/acquire", pool, fields{"selector": "state=9", "label": build(7), "ttl": "10m"})
	c.post("pools/disable", pool, fields{"slots": []int{0, 1}, "why": markup})
	b := open(t, c.url+"#pools")
	b.press("#rows", pool)
	b.hasRows(4)
	b.review("unusual")
	b.expect(`document.querySelector(".inventory tbody tr").offsetHeight < 150`)
	b.press(".inventory thead", "state")
	b.fill("#slot-select", "note="+markup+",state>=7")
	b.reload()
	b.hasRows(3)
	b.sees(".inventory tbody", "w2", "w1", "w0")
	b.press(".filter", "Enable 2 slots")
	b.sees("#confirm", markup)
	b.expect(`!document.querySelector("img")`)
}

func TestSearchForSlots(t *testing.T) {
	t.Parallel()
	c := startLargeLab(t, 200)
	c.use(4)
	b := open(t, c.url)
	for find, texts := range map[string][]string{
		"ios":           {"1 held", "83 free", "ipad-10-006", "Show all 84"},
		"os=ios":        {"83 free", "Show all 84"},
		"RACK3":         {"25 free", "Show all 25"},
		"galaxy+100":    {"galaxy-s21-100", "Show it"},
		"iphone+rack3":  {"Show all 8"},
		"version>=17.6": {"iphone-15-011", "Show all 28"},
		"iphone-15-004": {"1 held", "Show it"},
	} {
		for _, view := range []string{"locks", "pools"} {
			b.visit(view + "?find=" + find)
			b.sees(`[data-key="Slots of phones"]`, texts...)
		}
	}
	for _, find := range []string{"os=windows", "galaxy+13"} { // although there is a galaxy-s21-135
		b.visit("locks?find=" + find)
		b.sees("#content", "No matches")
		b.lacks("#content", "phones")
		b.visit("pools")
	}
	b.visit("locks?find=iphone")
	b.sees("#elsewhere", "Show all 56")
	b.review("found-slots")
	b.press("#elsewhere", "55 free")
	b.hasRows(55)
}

func TestShortage(t *testing.T) {
	t.Parallel()
	c := startLargeLab(t, 200)
	var ipads []string
	for i := 6; i < 200; i += 7 {
		ipads = append(ipads, fmt.Sprintf("ipad-10-%03d", i))
	}
	c.disable("the job exited with 99", ipads...)
	b := open(t, c.url)
	b.sees("#attention", "28 disabled slots", "Disabled slots", "phones", "the job exited with 99")
	b.hasVerdict("blue")

	c.jobs("phones", fields{"selector": "model=ipad-10"}, "tablet-1", "tablet-2")
	b.sees(".verdict", "1 blocked pool", "28 disabled slots", "2 waiters", "model=ipad-10", "ipad-10-006", "25 more")
	b.hasVerdict("amber")
	b.sees("#attention", "Blocked pools", "the job exited with 99", "No release will help")
	b.lacks("#attention", "evoke", "no fault", "stop that waiter")
	b.review("shortage")

	b.press("#attention", "tablet-1")
	b.sees("#parts", "Blocked by", "1 more slot with model=ipad-10", "ipad-10-006", "25 more", "Reason: the job exited with 99")
	others := []string{"screen", "battery", "camera"}
	for _, why := range others {
		c.disable(why, ipads[0])
	}
	b.sees("#parts", "Reasons: the job exited with 99, screen, battery and others")
	for _, why := range others {
		c.post("pools/enable", "phones", fields{"whole_pool": true, "why": why})
	}
	b.lacks("#parts", "evoke")
	b.press("#parts", "model=ipad-10")
	b.hasRows(28)
	b.sees("#parts", "The pool is blocked", "model=ipad-10", "ipad-10-006")
	b.Until(`!document.querySelector("#parts").innerText.includes("camera")`)
	b.press(".filter", "Enable 28 slots")
	b.confirm("the job exited with 99", "28 slots")
	b.sees(".filter", "2 held", "26 free")
	b.visit("overview")
	b.sees("#attention", "All is well")
}

func TestLabOfATeam(t *testing.T) {
	t.Parallel()
	c := startLargeLab(t, 20)
	c.disable("no signal", "pixel-7-000")
	c.post("pools/apply", "secret", fields{"inventory": []fields{{"name": "secret-1", "attributes": fields{"os": "ios"}}}})
	c.post("pools/disable", "secret", fields{"slot": 0, "why": "secret reason"})
	tokens := c.restrict("viewer read phon*\nkeeper read,pools phon*\n", "viewer", "keeper")
	b := open(t, c.url)
	for _, who := range []string{"viewer", "keeper"} {
		b.signIn(tokens[who])
		b.sees("header", who)
		b.visit("overview")
		b.sees(".verdict", "1 disabled slot")
		b.lacks("body", "secret")
		b.visit("locks?find=os=ios")
		b.sees("#elsewhere", "Show all 8")
		b.lacks("body", "secret")
		b.press("#elsewhere", "Show all")
		b.hasRows(8)
		if who == "viewer" {
			b.lacks("#sheet", "Disable", "Enable")
			b.press("header", "Sign out")
		}
	}
	b.press(".filter", "Disable 8 slots")
	b.Type("update")
	b.confirm()
	c.wantReasons(map[string]int{"no signal": 1, "update": 8})
	b.sees(".inventory tbody", "update by keeper")
}

// TestSelectorCases runs the table that all implementations of selectors share.
func TestSelectorCases(t *testing.T) {
	t.Parallel()
	table, err := os.ReadFile("../../sdk/testdata/selectors.json")
	check(t, err)
	b := open(t, startCluster(t, 1).url)
	var result struct {
		Cases int
		Wrong []string
	}
	b.Eval(fmt.Sprintf(`import("./selector.js").then(({ parseSelector }) => {
		const { slots, valid, invalid } = %s;
		const wrong = invalid.filter((text) => !parseSelector(text).problem).map((text) => text + " is accepted");
		for (const { selector, matches } of valid) {
			const parsed = parseSelector(selector);
			const names = slots.filter(parsed.matches).map((slot) => slot.name).join();
			if (parsed.problem || names !== matches.join()) wrong.push(selector + " gives " + (parsed.problem || names));
		}
		if (slots.some(parseSelector("constructor!=").matches)) wrong.push("a property of all objects is an attribute");
		return { cases: Math.min(valid.length, invalid.length), wrong };
	})`, table), &result)
	if result.Cases == 0 || len(result.Wrong) > 0 {
		t.Errorf("of %d cases, these are wrong:\n%s", result.Cases, strings.Join(result.Wrong, "\n"))
	}
}
