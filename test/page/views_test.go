package page

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
	"time"
)

func TestFirstScreenAndLists(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	b := open(t, c.url)
	b.sees("#attention", "All is well")
	b.review("well")

	idle := c.session("idle")
	for i := range 120 {
		c.hold(idle, fmt.Sprintf("a/%d/%03d", i/60, i))
	}
	var queue []string
	for i := range 20 {
		queue = append(queue, fmt.Sprintf("job-%02d %s", i, strings.Repeat("long ", 40)))
	}
	c.jobs("z/oldest", fields{}, append([]string{"blocker"}, queue...)...)
	c.jobs("y/newer", fields{"lock_delay": "1m"}, "crashed", "successor")
	c.post("locks/revoke", "y/newer", fields{"why": "host is dead", "now": true, "all": true})
	c.post("pools/set", "paused", fields{"size": 0})
	c.jobs("paused", fields{"mode": "shared", "pool": true}, "patient")
	c.jobs("x/free", fields{"also": []string{"a/1/119"}}, "greedy")
	b.sees("#attention", "24 waiters on 5 locks, 1 full pool, 1 recent loss",
		"z/oldest", "Blocked by blocker", "y/newer", "a lock-delay", "the paused pool", "another lock that greedy",
		"Full pools", "paused", "Lost by crashed", "host is dead")

	b.press("#attention", "z/oldest")
	b.sees(".queue", "job-00", "job-01", "job-14", "job-19")
	b.expect(`document.querySelector(".queue tr:nth-child(15)").getBoundingClientRect().bottom <= innerHeight`)
	b.sees(".timeline", "blocker", "holds it now")
	b.press(".queue", "job-02")
	b.sees("#parts", "z/oldest", "number 3 of 20", "blocker")

	b.visit("waits?limit=1")
	b.sees("#content", "z/oldest", "There are more")
	b.visit("locks")
	b.press("#titles", "Lock")
	b.press("#titles", "Lock")
	b.press("#toolbar", "Group")
	b.reload()
	b.sees("#content", "Only the first 100 rows are sorted", "a/1/ 40", "a/1/099", "a/0/ 60", "a/0/000")
	b.press(".group", "a/1/")
	b.lacks("#rows", "a/1/099")
	b.press("#rest", "Show more")
	b.sees("#content", "124 rows", "z/oldest", "a/ 120")
	b.press("#toolbar", "With waiters")
	b.sees("#content", "5 rows")
}

// behindProxy serves the cluster under a prefix. Like many proxies, it cleans each path.
func behindProxy(t *testing.T, c *cluster) string {
	target, err := url.Parse(c.url)
	check(t, err)
	mux := http.NewServeMux()
	mux.Handle("/tools/dlm/", http.StripPrefix("/tools/dlm", httputil.NewSingleHostReverseProxy(target)))
	proxy := httptest.NewServer(mux)
	t.Cleanup(proxy.Close)
	return proxy.URL + "/tools/dlm/"
}

func TestAddressesAndKeyboard(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	c.jobs("a&b #1", fields{}, "holder")
	c.jobs("other", fields{}, "bystander")
	b := open(t, behindProxy(t, c))
	b.sees("#cluster", "/tools/dlm")
	b.Key("/")
	b.Type("a&")
	b.sees("#toolbar", "1 match")
	b.Type("b #")
	b.Until(`location.hash === "#locks?find=a%26b+%23"`)
	b.Key("ArrowDown")
	b.Key("Enter")
	b.sees("#detail", "a&b #1", "holder")
	b.Key("Escape")
	b.Until(`document.activeElement.textContent === "a&b #1"`)
	b.Key("Enter")
	b.press("#parts", "holder")
	b.reload()
	b.sees("#detail", "holder", "Holds", "a&b #1")
	b.Eval(`history.back()`, nil)
	b.sees("#detail", "a&b #1", "Holders")
	b.Eval(`history.back()`, nil)
	b.Until(`!document.querySelector("#detail").open`)
	b.reload()
	b.expect(`document.querySelector("#find").value === "a&b #"`)
	b.lacks("#rows", "bystander")
	b.Eval(`history.go(-3)`, nil)
	b.sees("#content", "All is well", "bystander")

	for fragment, text := range map[string]string{
		"constructor": "All is well", "lock/100%": "Nobody holds it", "pool/none": "No pool of this name",
		"session/../x": "not a session ID", "session/7": "has ended", "locks?limit=x&sort=y": "bystander",
	} {
		b.visit(fragment)
		b.sees("body", text)
	}
}

func TestHostileText(t *testing.T) {
	t.Parallel()
	const markup = `<img src=x onerror=alert(1)>`
	c := startCluster(t, 1)
	names := []string{markup, ".", "a//b", "/a/./b/", "x/revoke", "%2F?a=b#c+d", `"token":1`, " two  spaces", "\u202eexe.txt", strings.Repeat("W", 200)}
	label := markup + " javascript:alert(1) (https://ci.example.com/a?b=1&c=2), xhttp://no"
	value := `data:text/html,x HTTP://example.com/"onclick="x http://[`
	for _, name := range names {
		c.jobs(name, fields{"value": value}, label)
	}
	c.jobs(names[len(names)-1], fields{}, strings.Repeat("M", 200))
	b := open(t, behindProxy(t, c))
	b.loaded()
	b.review("hostile")
	for _, name := range names {
		b.press("#rows td:first-child", name)
		b.sees("#detail", name, label, value)
		b.expect(`[...document.querySelectorAll("#parts section a:not([href^='#'])")].map(a => a.href + " " + a.rel).join() ===
			"https://ci.example.com/a?b=1&c=2 noopener noreferrer,http://example.com/ noopener noreferrer"`)
		b.press("#parts", "Revoke")
		b.Type(markup)
		b.confirm(name, label)
		if !c.lock(name).GetHolders()[0].GetRevoked() {
			t.Errorf("%q is not revoked", name)
		}
		b.sees(".timeline", "revoked: "+markup)
		b.expect(`!document.querySelector("img")`)
		b.Key("Escape")
	}
	var policy string
	b.Eval(`fetch(".").then(r => r.headers.get("Content-Security-Policy"))`, &policy)
	if !strings.HasPrefix(policy, "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self';") {
		t.Errorf("the policy is %q", policy)
	}
}

func TestFailover(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	c.applyNames("job", "pixel", "spare")
	c.run("previous", "job", fields{"selector": "name=pixel"})
	emptySecond()
	c.jobs("job", fields{"selector": "name=pixel"}, "first")
	began := time.UnixMilli(int64(c.lock("job").GetHolders()[0].GetBeganUnixMillis())).UTC()
	b := open(t, c.url+"#lock/job")
	b.inZone("UTC")
	b.sees("#parts", "first")
	check(t, c.Kill(c.leader))
	warning := "Member " + c.Addresses[c.leader] + " is unreachable"
	for _, view := range []string{"lock/job", "history", "overview"} {
		b.visit(view)
		b.sees("#state", warning, "One more failure")
	}
	b.sees("#attention", "1 unhealthy member")
	b.review("dead-member")

	check(t, c.Kill((c.leader+2)%3))
	b.sees("#state", "Stale data")
	b.sees("#content", "The current state is unknown", "first")
	b.review("stale")
	b.Eval(`location.hash = "overview?find=other"`, nil)
	b.Until(`!document.querySelector("#rows").innerText.includes("first")`) // the answer to the previous request
	b.Call("Page.reload", nil, nil)
	b.sees("#state", "No data", "no leader")
	check(t, c.StartAll())
	_, err := c.WaitHealthy(t.Context())
	check(t, err)
	b.sees("#attention", "All is well")
	b.Until(`!document.querySelector("#state").innerText`)

	// Cluster time has paused without a leader, which must not move the grant.
	b.visit(question("job", "pixel", began))
	b.hasHolders("first")
	b.sees("#rows", began.Format(time.TimeOnly))
	b.Screenshot("after-failover")
	b.visit("pool/job")
	b.Until(fmt.Sprintf(`document.querySelector("[data-key=pixel] [data-title=Since] time")?.title.includes(%q)`, began.Format(time.TimeOnly)))
	b.sees(`[data-key="History"]`, "since ", began.Format(time.TimeOnly))
	b.Screenshot("after-failover-pool")
}
