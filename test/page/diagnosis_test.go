package page

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
)

func build(n int) string {
	return fmt.Sprintf("https://ci.example.com/job/platform/job/payments-service/job/main/%d/console", n)
}

func TestStandbysHideNothing(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	for i := range 6 {
		c.jobs(fmt.Sprintf("app-%d/leader", i), fields{}, "leader", "standby")
	}
	c.jobs("deploy/web", fields{}, build(100), build(101), build(102), build(103))
	b := open(t, c.url)
	b.sees("#attention", "9 waiters on 7 locks", "Longest queues", "deploy/web", build(100), "dlm locks --deadlock")
	b.lacks("body", "badge amber", "sign amber")
	b.expect(`document.querySelector("a[href='#lock/deploy/web']").getBoundingClientRect().bottom < innerHeight`)
	b.review("standbys")
}

func TestOneSearch(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	c.jobs("runners", fields{"mode": "shared", "permits": 3}, build(100), build(101), build(102), build(103), build(104))
	c.post("pools/set", "lab/phones", fields{"size": 2})
	lost := c.session(build(99))
	c.hold(lost, "reports/nightly")
	c.post("locks/revoke", "reports/nightly", fields{"why": "hung", "now": true, "all": true})
	c.post("sessions/close", "", fields{"session": lost})
	b := open(t, c.url)
	for find, texts := range map[string][]string{
		"/102/":   {"runners", build(102)},
		"/104/":   {"runners", build(104) + " is number 2"},
		"/99/":    {"Past holds", "reports/nightly", build(99), "hung"},
		"NIGHTLY": {"Past holds", "reports/nightly"},
		"phones":  {"lab/phones", "2 free"},
	} {
		b.visit("locks?find=" + find)
		b.sees("#content", texts...)
	}
	b.visit("locks?find=on")
	b.sees("#content", "runners", "lab/phones", "reports/nightly")
	b.review("search")
	b.press("#elsewhere", "session")
	b.sees("#detail", build(99), "has ended.", "reports/nightly", "hung")
	b.review("ended-session")
}

func TestPoolOfBuilds(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	slots := func(n int) fields { return fields{"mode": "shared", "pool": true, "weight": n} }
	c.post("pools/set", "gpus", fields{"size": 4})
	c.jobs("gpus", slots(1), build(99))
	c.post("locks/revoke", "gpus", fields{"why": "hung", "now": true, "all": true})
	c.jobs("gpus", slots(1), build(100), build(101))
	c.post("pools/disable", "gpus", fields{"slot": 0})
	c.jobs("gpus", slots(3), build(102))
	c.jobs("gpus", slots(1), build(103))
	b := open(t, c.url+"#pool/gpus")
	b.sees("#parts .notice", "blocked by", build(101), "behind", build(102))
	b.lacks("#parts .notice", build(100))
	b.expect(`[...document.querySelectorAll(".slot *, .queue td")].every(e => e.scrollWidth <= e.clientWidth)`)
	b.expect(`[...document.querySelectorAll(".lane")].map(l => l.querySelectorAll(".bar").length).join() === "2,1"`)
	b.review("builds")
	b.ClickOn(".slot.held")
	b.sees("#what", build(101))
	b.visit("pool/gpus")
	b.press(".queue tr:nth-child(2)", "session")
	b.sees("#parts", "Blocked by", "the earlier waiter", build(102), "3 slots")
	b.review("behind")

	c.post("pools/set", "repair", fields{"size": 2})
	for slot := range 2 {
		c.post("pools/disable", "repair", fields{"slot": slot})
	}
	c.jobs("repair", slots(2), "heavy")
	c.jobs("repair", slots(1), "light")
	b.visit("pool/repair")
	b.press("#parts", "Enable")
	b.confirm("keep their places", "heavy", "stay behind", "light")
	b.sees("#parts", "out of service", "1 more slot", "2 waiters")
}

// intercepting serves the cluster through a handler, and returns its address.
func intercepting(t *testing.T, c *cluster, handle func(http.ResponseWriter, *http.Request, http.Handler)) string {
	target, err := url.Parse(c.url)
	check(t, err)
	server := httputil.NewSingleHostReverseProxy(target)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { handle(w, r, server) }))
	t.Cleanup(proxy.Close)
	return proxy.URL + "/"
}

// withOverview replaces fields of the overview, for states that a real cluster takes long to reach.
func withOverview(t *testing.T, c *cluster, changes string) string {
	return intercepting(t, c, func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if r.URL.Path != "/v1/overview" {
			server.ServeHTTP(w, r)
			return
		}
		got := httptest.NewRecorder()
		server.ServeHTTP(got, r)
		open := bytes.TrimSuffix(bytes.TrimSpace(got.Body.Bytes()), []byte("}"))
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, "%s,%s}", open, changes) // of two equal keys, the later one counts
	})
}

func TestSkippedRuns(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	c.jobs("backup", fields{}, build(100))
	b := open(t, c.url+"#lock/backup")
	b.Until(`parseInt(document.querySelector("#parts time")?.innerText) > 0`) // the first second does not count
	b.lacks("#parts", "Skipped runs")
	if _, err := c.client.TryLock(t.Context(), "backup"); err == nil {
		t.Fatal("a try got the held lock")
	}
	b.sees("#parts", "Skipped runs", "A try failed during this hold")
	b.visit("overview")
	b.sees("#attention", "All is well")

	holder, err := json.Marshal(fields{"session": 1, "label": build(100), "age_seconds": 9000, "failed_try_seconds": 0})
	check(t, err)
	b = open(t, withOverview(t, c, `"stuck": [{"lock": "backup", "holder": `+string(holder)+`}],
		"counts": {"locks": 2, "stuck": 2, "contended": 0, "waiters": 0, "pools": 0, "full_pools": 0}`))
	b.sees("#attention", "2 stuck holds", "backup", "2 h 30 min", build(100), "0 s ago", "1 older hold")
	b.expect(`document.querySelector(".sign.amber") !== null`)
	b.review("stuck")
}

func TestStalledCluster(t *testing.T) {
	t.Parallel()
	b := open(t, withOverview(t, startCluster(t, 1), `"members": [
		{"name": "a", "votes": true, "leads": true, "works": true, "stalled_seconds": 42},
		{"name": "b", "votes": true, "lagging": true, "silent_seconds": 45},
		{"name": "c", "votes": true, "lagging": true, "download": {"received_bytes": 3145728, "total_bytes": 9437184}}]`))
	b.sees("#state", "nothing for 42 s", "Lagging voters: b, c", "b is unreachable", "3 of 9 MiB")
	b.lacks("#state", "One more failure")
	b.sees("#attention", "The cluster cannot commit")
	b.review("stalled")
}

func TestProxyWithPassword(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	proxy := intercepting(t, c, func(w http.ResponseWriter, r *http.Request, server http.Handler) {
		if _, _, ok := r.BasicAuth(); !ok && strings.HasPrefix(r.URL.Path, "/v1/") {
			w.Header().Set("WWW-Authenticate", `Basic realm="dlm"`)
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		server.ServeHTTP(w, r)
	})
	b := open(t, proxy+"openapi.json")
	b.Call("Page.navigate", fields{"url": strings.Replace(proxy, "//", "//ops:secret@", 1) + "v1/status"}, nil)
	b.sees("body", "cluster_id") // the browser now remembers the password
	b.Open(proxy)
	b.loaded()
	b.Complaints = nil // about the address with the password, and icons for the JSON documents
	b.press("header", "Sign in")
	b.signIn("dlm_token")
	b.sees("#refusal", "A proxy has refused the token")
	c.jobs("later", fields{}, "job")
	b.sees("#rows", "later") // and still does
}
