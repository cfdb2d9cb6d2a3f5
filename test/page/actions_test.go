package page

import (
	"fmt"
	"testing"
)

func TestRevokeHolds(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	c.jobs("job", fields{}, "first", "second", "third")
	b := open(t, c.url+"#lock/job")
	b.press("#parts", "Revoke")
	b.Type("stuck")
	b.review("confirm-revoke")
	b.confirm("from:", "first", "Next", "second")
	b.press("#parts", "Free now")
	b.expect(`!document.querySelector("#confirm form").checkValidity()`) // until the risk is accepted
	b.ClickOn("#now")
	b.confirm("first", "not yet acknowledged")
	b.sees("#parts section", "second")

	// The lock changes hands while the user decides.
	b.press("#parts", "Revoke")
	c.post("locks/revoke", "job", fields{"now": true, "all": true})
	b.Type("too late")
	b.Key("Enter")
	b.sees("#confirm", "second", "Nothing was revoked")
	b.press("#confirm", "Cancel")
	if h := c.lock("job").GetHolders()[0]; h.GetRevoked() {
		t.Errorf("a holder that the dialog did not name is revoked: %v", h)
	}

	c.jobs("shared", fields{"mode": "shared"}, "reader-1", "reader-2")
	b.visit("lock/shared")
	b.press("#actions", "Revoke all")
	b.Type("schema change")
	b.ClickOn("#now")
	b.confirm("reader-1", "reader-2")
	b.sees("#parts", "Nobody holds it", "schema change")

	c.keep("cron", "nightly")
	b.visit("lock/nightly")
	b.press("#parts", "Free")
	b.confirm("cron", "kept for")
	b.sees("#parts", "Nobody holds it")
}

func TestRevokeSessions(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	c.jobs("busy", fields{}, "other")
	worker := c.session("worker")
	c.hold(worker, "mine")
	c.acquire(worker, "busy", fields{})
	b := open(t, c.url+"#lock/busy")
	b.press(".queue", "worker")
	b.press("#actions", "Revoke session")
	b.Type("host is replaced")
	b.confirm("worker", "loses", "mine", "stops waiting", "busy")
	b.press("#actions", "End session now")
	b.ClickOn("#now")
	b.confirm("worker", "mine")
	b.sees("#parts", "has ended")

	c.keep("cron", "nightly")
	b.visit("lock/nightly")
	b.press("#parts", "cron")
	b.press("#actions", "Free kept locks")
	b.confirm("cron", "nightly")
	if n := c.parties("mine") + c.parties("nightly"); n != 0 {
		t.Errorf("%d holds are left", n)
	}
}

func TestPools(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	b := open(t, c.url+"#pools")
	grid := func(states string) {
		t.Helper()
		b.Until(fmt.Sprintf(`[...document.querySelectorAll(".slot span")].map(s => s.innerText).join(" ") === %q`, states))
	}
	b.press("#toolbar", "Define")
	b.Type("lab//gpus")
	b.Key("Enter")
	b.sees("#confirm", "Number of slots")
	b.Type("4")
	b.confirm("4 slots will be in service")
	c.jobs("lab//gpus", fields{"mode": "shared", "pool": true}, "small-0", "small-1")
	c.jobs("lab//gpus", fields{"mode": "shared", "pool": true, "weight": 4}, "large")
	b.press("#rows", "lab//gpus")
	b.reload()
	grid("held held free free")

	b.press(".slots", "1")
	b.Type("fan")
	b.review("confirm-pool")
	b.confirm("keep their slots", "small-1", "are rejected", "large")
	b.sees("#said", "1 waiter was rejected")
	grid("held draining free free")
	b.press(".slots", "3")
	b.Type("spare")
	b.confirm("No holder or waiter is affected")
	grid("held draining free disabled")
	b.press("#parts", "Enable")
	b.confirm("fan", "stop draining", "small-1")
	grid("held held free disabled")
	b.press("#actions", "Resize")
	b.Type("0")
	b.confirm("paused", "small-0", "small-1")
	grid("draining draining disabled")
	b.lacks("#actions", "Remove")

	c.post("pools/set", "lab//gpus", fields{"size": 60})
	b.sees(".legend", "57 free")
	b.review("large-pool")
	c.post("locks/revoke", "lab//gpus", fields{"now": true, "all": true})
	b.press("#actions", "Remove")
	b.confirm("Nobody holds")
	b.sees("#parts", "No pool of this name")
}
