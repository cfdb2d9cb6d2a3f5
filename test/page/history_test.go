package page

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
)

func (c *cluster) applyNames(pool string, names ...string) {
	var devices []fields
	for _, name := range names {
		devices = append(devices, fields{"name": name})
	}
	c.post("pools/apply", pool, fields{"inventory": devices})
}

// run leaves the record of one hold, and returns it.
func (c *cluster) run(label, lock string, options fields) *dlmv1.EndedHold {
	c.t.Helper()
	options["label"] = label
	held := c.post("locks/acquire", lock, options)
	c.post("locks/release", lock, fields{"session": held.Session, "token": held.Token, "exit_status": 0})
	for record, err := range c.client.History(c.t.Context(), client.HistoryFilter{Lock: lock}) {
		check(c.t, err)
		return record
	}
	c.t.Fatalf("the hold of %s has no record", label)
	return nil
}

// runMany leaves records of each of the slots.
func (c *cluster) runMany(pool string, each int, slots ...string) {
	ctx := c.t.Context()
	var running sync.WaitGroup
	for _, slot := range slots {
		session, err := c.client.OpenSession(ctx, client.WithLabel("routine beside pixel-1"))
		check(c.t, err)
		running.Go(func() {
			for range each {
				lock, err := session.Lock(ctx, pool, client.Select("name="+slot))
				if err == nil {
					err = lock.Unlock(ctx)
				}
				if err != nil {
					c.t.Error(err)
					return
				}
			}
		})
	}
	running.Wait()
}

func beganAt(record *dlmv1.EndedHold) time.Time {
	return time.UnixMilli(int64(record.GetBeganUnixMillis())).UTC()
}

// emptySecond lets a whole second of the clock pass, and returns it.
func emptySecond() time.Time {
	second := time.Now().UTC().Truncate(time.Second).Add(time.Second)
	time.Sleep(time.Until(second.Add(time.Second)))
	return second
}

func question(lock, slot string, at time.Time) string {
	return "history?" + url.Values{"lock": {lock}, "slot": {slot}, "at": {at.Format(time.RFC3339)}}.Encode()
}

// hasHolders waits until the list has exactly these holders, in this order.
func (b tab) hasHolders(labels ...string) {
	b.T.Helper()
	b.Until(fmt.Sprintf(`[...document.querySelectorAll("#rows [data-title='Held by']")].map(e => e.textContent).join() === %q`,
		strings.Join(labels, ",")))
}

func (b tab) inZone(zone string) {
	b.Call("Emulation.setTimezoneOverride", fields{"timezoneId": zone}, nil)
	b.reload()
}

func TestWhoHadADevice(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	c.applyNames("lab/small", "pixel-1", "pixel-10", "pixel-11")
	c.applyNames("lab/smaller", "pixel-1")
	culprit := c.run("culprit", "lab/small", fields{"selector": "name=pixel-1"})
	c.run("other pool", "lab/smaller", fields{"selector": "name=pixel-1"})
	c.run("longer name", "lab/small", fields{"selector": "name=pixel-10"})
	gap := emptySecond()
	maintenance := c.run("maintenance", "lab/small", fields{})
	c.runMany("lab/small", 60, "pixel-10", "pixel-11")
	emptySecond()
	c.jobs("lab/small", fields{"selector": "name=pixel-1"}, "running")
	c.jobs("lab/small", fields{"selector": "name=pixel-11"}, "neighbor")
	during := emptySecond()

	b := open(t, c.url+"#pool/lab/small?select=name=pixel-1")
	b.inZone("Asia/Kolkata")
	b.sees(`[data-key="History"]`, "pass the filter", "UTC+5:30", "running", "maintenance", "culprit")
	b.lacks(`[data-key="History"]`, "pixel-10", "pixel-11")
	b.press(".inventory tbody", "pixel-1")
	b.hasHolders("running", "maintenance", "culprit")
	b.sees("#content", "Holds of slot pixel-1 of lab/small", "Began", "UTC+5:30", "holds it now", "the whole pool")
	b.review("device-history")

	// A time without a zone is in the browser's, and the address has it in UTC.
	local := beganAt(culprit).In(time.FixedZone("", 5*3600+1800))
	b.fill("#ask-at", local.Format("3:04:05 pm"))
	b.Key("Enter")
	b.hasHolders("culprit")
	b.sees("#summary", "1 hold of slot pixel-1", local.Format(time.DateTime)+" UTC+5:30", beganAt(culprit).Format(time.TimeOnly)+" UTC")
	b.expect(fmt.Sprintf(`location.hash.endsWith("&at=%s")`, beganAt(culprit).Format(time.RFC3339)))
	b.review("who-had")
	b.inZone("America/Chicago")
	b.hasHolders("culprit")

	// Names and a time are pasted from the page.
	var shown string
	b.Eval(`document.querySelector("#rows [data-title=Began]").textContent`, &shown)
	b.visit("history")
	b.fill("#ask-lock", "lab/small ")
	b.fill("#ask-slot", " pixel-1 ")
	b.fill("#ask-at", shown+" ")
	b.Key("Enter")
	b.sees("#summary", "1 hold of slot pixel-1 of lab/small")
	b.hasHolders("culprit")

	// The device is in the search field.
	b.visit("history?find=pixel-11")
	b.fill("#ask-at", during.Format(time.RFC3339))
	b.Key("Enter")
	b.sees("#summary", "1 hold of slot pixel-11 of lab/small")
	b.hasHolders("neighbor")
	b.expect(`document.querySelector("#find").value === "pixel-11"`)
	b.visit("history?find=pixel-1&at=" + during.Format(time.RFC3339))
	b.sees("#summary", "Which do you mean?", "pixel-1 of lab/smaller")
	b.Screenshot("which-device")
	b.press("#summary", "pixel-1 of lab/small")
	b.hasHolders("running")

	b.visit(question("lab/small", "pixel-1", beganAt(maintenance)))
	b.hasHolders("maintenance")
	b.visit(question("lab/small", "pixel-1", during))
	b.hasHolders("running")
	b.visit(question("lab/small", "", during))
	b.hasHolders("neighbor", "running")
	b.visit(question("lab/small", "pixel-1", gap))
	b.hasHolders("later maintenance", "earlier culprit")
	b.sees("#summary", "No hold", "on record", "does not prove that it was free")
	b.sees("#rest", "Records can be missing", "whole pool that lasts under a second", "restore")
	b.lacks("#content", "obody", "reach back")
	b.review("no-record")

	for fragment, text := range map[string]string{
		question("lab/small", "pixel-1", gap.Add(-time.Hour)): "reach back only to",
		question("lab/small", "pixel-1", gap.Add(time.Hour)):  "is in the future",
		question("lab/small", "pixel-", gap):                  "has no slot pixel-.",
		question("lab/smal", "", gap):                         "No lock of exactly this name",
		"history?lock=lab/small&at=tea+time":                  "is not a time",
		"history?find=nokia&at=6:15":                          "No lock or device matches",
		"history?at=6:15":                                     "Name a lock",
	} {
		b.visit(fragment)
		b.sees("#summary", text)
	}
}

func TestWhoHadALock(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	c.post("pools/set", "gpus", fields{"size": 12})
	c.jobs("gpus", fields{"mode": "shared", "pool": true}, "zero", "one")
	c.run("the rest", "gpus", fields{"mode": "shared", "pool": true, "weight": 10})
	c.run("migrate", "db", fields{})
	c.run("longer name", "db/2", fields{})
	c.keep("cron", "db")
	kept := emptySecond()
	tokens := c.restrict("team read db\nteam read gpus\n", "team")

	b := open(t, c.url+"#lock/db")
	b.signIn(tokens["team"])
	b.press(`[data-key="History"]`, "Who had it")
	b.hasHolders("cron", "migrate") // although the kept hold is both current and on record
	b.visit(question("db", "", kept))
	b.hasHolders("cron")
	b.sees("#rows", "kept for another")
	_, err := c.client.Revoke(t.Context(), "db")
	check(t, err)
	b.refresh()
	b.sees("#rows", "blocked the lock for another")
	b.hasHolders("cron") // and not "earlier cron"
	b.visit("history?lock=gpus&slot=1")
	b.hasHolders("one")
	b.visit("history?lock=gpus&slot=11")
	b.hasHolders("the rest")
	b.visit(question("db/2", "", kept))
	b.sees("#summary", "You may not read db/2")
	b.lacks("#content", "No hold", "longer name")
}

func TestLongHistory(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	var others []string
	for i := range 50 {
		others = append(others, fmt.Sprint("pixel-", 100+i))
	}
	c.applyNames("phones", append(others, "pixel-1")...)
	first := c.run("culprit", "phones", fields{"selector": "name=pixel-1"})
	emptySecond()
	c.runMany("phones", 100, others...)
	var newest, older atomic.Int64
	b := open(t, intercepting(t, c, func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if r.URL.Query().Has("after") {
			older.Add(1)
		} else if r.URL.Path == "/v1/history" {
			newest.Add(1)
		}
		server.ServeHTTP(w, r)
	})+"#history")
	b.sees("#toolbar", "Rows 1 to 100")
	b.press("#rest", "Older")
	b.sees("#toolbar", "Rows 101 to 200")

	// New records do not move a page.
	const top = `document.querySelector("#rows tr").dataset.key`
	b.Eval(`window.key = `+top, nil)
	c.runMany("phones", 3, others...)
	b.refresh()
	b.sees("#toolbar", "Rows 251 to 350")
	b.expect(`window.key === ` + top)

	b.press("#toolbar", "Oldest")
	b.sees("#content", "Rows 5,052 to 5,151 of 5,151", "culprit", "The records end here")
	b.press("#toolbar", "Newer")
	b.sees("#toolbar", "Rows 4,952 to 5,051")
	b.reload()
	b.sees("#toolbar", "Rows 4,952 to 5,051")
	b.press("#titles", "Held by")
	b.sees("#rows tr", "culprit") // sorting covers all records
	b.visit("history?lock=phones&slot=pixel-1")
	b.hasHolders("culprit")
	b.visit(question("phones", "", beganAt(first)))
	b.sees("#summary", "1 hold of phones")
	b.hasHolders("culprit")

	// A refresh reads only the newest records.
	before, refreshes := older.Load(), newest.Load()
	for newest.Load() < refreshes+2 {
		b.Settle()
	}
	if n := older.Load() - before; n != 0 {
		t.Errorf("refreshes have read %d pages of old records", n)
	}
	b.visit("history?lock=phones&from=end")
	b.sees("#toolbar", "of 5,151")
	b.review("long-history")

	// A revoked hold stays the answer when it is freed, although its record is no longer among the newest.
	c.jobs("phones", fields{"selector": "name=pixel-1"}, "hung")
	c.post("locks/revoke", "phones", fields{"all": true})
	c.runMany("phones", 3, others...)
	b.visit(question("phones", "pixel-1", emptySecond()))
	b.hasHolders("hung")
	c.post("locks/revoke", "phones", fields{"all": true, "now": true})
	b.refresh()
	b.sees("#rows", "lock revoked", "blocked the lock for another")
	b.hasHolders("hung")
	b.Screenshot("freed")
}

func TestFullHistory(t *testing.T) {
	t.Parallel()
	c := startLargeLab(t, 1000)
	// The loss is older than the hold that is dropped, and stays.
	c.jobs("phones", fields{"selector": "name=pixel-7-000"}, "crashed")
	c.post("locks/revoke", "phones", fields{"now": true, "all": true})
	emptySecond()
	dropped := c.run("culprit", "phones", fields{"selector": "name=pixel-7-000"})
	emptySecond()
	for range 50 { // each of these records takes 180 KB
		c.run("all devices", "phones", fields{"mode": "shared", "pool": true, "weight": 1000})
	}
	b := open(t, c.url+"#"+question("phones", "pixel-7-000", beganAt(dropped)))
	b.hasHolders("later all devices", "earlier crashed")
	b.sees("#summary", "No hold", "reach back only to", "a full history or a restore may have dropped")
	b.review("dropped")
}

func TestTimesOfQuestions(t *testing.T) {
	t.Parallel()
	b := open(t, startCluster(t, 1).url)
	b.inZone("Europe/Berlin")
	for text, want := range map[string]string{
		"6:15":                          "2027-01-05T05:15Z",
		"06:15:30":                      "2027-01-05T05:15:30Z",
		"12:30":                         "2027-01-05T11:30Z",
		"12:31":                         "2027-01-04T11:31Z",
		"12:05 AM":                      "2027-01-04T23:05Z",
		"6:15pm":                        "2027-01-04T17:15Z",
		"6:15 utc":                      "2027-01-05T06:15Z",
		"6:15 UTC-3:30":                 "2027-01-05T09:45Z",
		"0:15 +1300":                    "2027-01-05T11:15Z",
		"2026-07-01 06:15":              "2026-07-01T04:15Z",
		"2026-07-01T06:15:32.123+09:00": "2026-06-30T21:15:32Z",
		"2026-10-25 02:30":              "twice in your time zone. Add UTC+2 or UTC+1",
		"2026-10-25 02:30 UTC+1":        "2026-10-25T01:30Z",
		"2026-03-29 02:30":              "skipped",
		"2026-02-30 06:15":              "no such date",
		"24:00":                         "no such date",
		"Jan 4, 20:51:25 UTC+1":         "2027-01-04T19:51:25Z",
		"4 jan 20:51":                   "2027-01-04T19:51Z",
		"Dec 31, 20:51:25 UTC":          "2026-12-31T20:51:25Z",
		"Jul 1, 2025, 06:15:00 UTC+2":   "2025-07-01T04:15:00Z",
		"Feb 30, 06:15":                 "no such date",
		"6:15 CST":                      "is not a time",
	} {
		var got string
		b.Eval(fmt.Sprintf(`import("./period.js").then(({ parsePeriod, inUTC }) =>
			(p => typeof p === "string" ? p : inUTC(p))(parsePeriod(%q, Date.parse("2027-01-05T11:30:20Z"))))`, text), &got)
		if !strings.Contains(got, want) {
			t.Errorf("%q gives %q, want %q", text, got, want)
		}
	}
	for _, locale := range []string{"de", "fr", "fi", "ja", "ko", "ru", "th", "fa", "ar-EG", "pt-BR"} {
		var got []string
		b.Eval(fmt.Sprintf(`Promise.all([import("./format.js"), import("./showntime.js")]).then(([f, { inNumbers }]) =>
			f.shownFormats.map((parts) => f.dateFormat(parts, %q).format(new Date(2026, 10, 8, 6, 15, 30)))
				.map((text) => inNumbers(text + " UTC+1", Date.parse("2027-01-05"), [%[1]q])))`, locale), &got)
		const want = "06:15 UTC+1,2026-11-08 06:15 UTC+1,2026-11-08 06:15:30 UTC+1,2026-11-08 06:15:30 UTC+1"
		if strings.Join(got, ",") != want {
			t.Errorf("the page reads its own times in %s as %q", locale, got)
		}
	}
}
