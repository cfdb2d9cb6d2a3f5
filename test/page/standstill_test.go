package page

import (
	"fmt"
	"testing"

	"dlm/client"
)

// deadlock has each of two jobs hold one of the locks, and wait for the other.
func (c *cluster) deadlock(first, second string) {
	a, b := c.session("migrate db-1 pid 4711"), c.session("invoices app-2 pid 815")
	c.hold(a, first)
	c.hold(b, second)
	c.acquire(a, second, fields{})
	c.acquire(b, first, fields{})
}

func (b tab) hasVerdict(color string) {
	b.T.Helper()
	b.Until(`document.querySelector(".sign.` + color + `") !== null`)
}

func TestDeadlock(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	c.deadlock("billing/accounts", "billing/ledger")
	b := open(t, c.url)
	b.sees("#attention", "A deadlock", "Deadlock", "migrate", "billing/ledger", "Held by invoices", "billing/accounts")
	b.hasVerdict("amber")
	b.lacks("#attention", "no fault")
	b.expect(`!performance.getEntriesByType("resource").find(r => r.name.includes("v1/overview")).name.includes("deadlock")`)
	b.review("deadlock")
	b.visit("lock/billing/ledger")
	b.sees("#parts", "Deadlock", "billing/accounts", "Holders")
	b.Screenshot("deadlock-lock")
	b.press("#parts", "migrate")
	b.sees("#parts", "Deadlock", "Waits for")
	b.visit("overview")
	b.press("#attention", "Revoke")
	b.Type("hung")
	b.confirm("billing/ledger", "invoices")
	b.sees("#attention", "No deadlock found")
}

func TestDeadlockWithADistantDeadline(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	migrate, invoices := c.session("migrate db-1 pid 4711"), c.session(build(8800)+" ci-2/815")
	c.hold(migrate, "accounts")
	c.hold(invoices, "ledger")
	c.acquire(migrate, "ledger", fields{"wait": "2h"})
	c.acquire(invoices, "accounts", fields{})
	b := open(t, c.url)
	b.sees("#attention", "Possible deadlock", "expires in 1h5")
	b.lacks("#attention", "no fault", "No deadlock")
	b.review("deadline")
	b.press("#attention", "Revoke migrate")
	b.Type("deadlock")
	b.confirm("accounts", "migrate")
	b.sees("#attention", "No deadlock found")
}

func TestDeadlockOfTeams(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	tokens := c.restrict("root acquire *\nboth read billing/*\none read billing/accounts\n", "both", "one")
	locks := []string{"billing/accounts", "billing/secret"}
	var sessions []*client.Session
	for i, lock := range locks {
		s, err := c.client.OpenSession(t.Context(), client.WithLabel(fmt.Sprint("job host pid ", i)))
		check(t, err)
		_, err = s.Lock(t.Context(), lock)
		check(t, err)
		sessions = append(sessions, s)
	}
	for i, s := range sessions {
		go s.Lock(t.Context(), locks[1-i]) // fails when the test ends
	}
	b := open(t, c.url)
	b.signIn(tokens["both"])
	b.sees("#attention", "A deadlock", "billing/secret")
	b.lacks("#attention", "Revoke")
	b.press("header", "Sign out")
	b.signIn(tokens["one"])
	b.sees("#attention", "No deadlock found in the locks that you may read", "--readable")
	b.lacks("body", "secret", "sign amber")
}

// Custom labels do not show which sessions belong to one process.
func TestDoubtfulDeadlock(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	c.jobs("a", fields{}, build(1))
	c.jobs("b", fields{}, build(2), build(3))
	c.jobs("a", fields{}, build(4))
	b := open(t, c.url)
	b.sees("#attention", "Possible deadlock", "the labels do not show")
	b.hasVerdict("blue")
	b.lacks("#attention", "no fault", "amber", "Revoke")
	b.review("doubt") // its steps have long labels and no buttons
}

func TestPossibleDeadlockAfterALoss(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	c.jobs("report", fields{}, "crashed")
	c.post("locks/revoke", "report", fields{"why": "host is dead", "now": true, "all": true})
	first, second := c.session("migrate db-1 pid 4711"), c.session("invoices app-2 pid 815")
	c.hold(first, "accounts")
	c.hold(second, "ledger")
	c.acquire(first, "ledger", fields{"wait": "2h"})
	c.acquire(second, "accounts", fields{})
	b := open(t, c.url)
	b.sees(".verdict", "1 recent loss", "may be waiting for each other")
	b.sees("#attention", "Possible deadlock", "stop the job", "never acknowledges, so stop that process")
	b.press("#attention", "Revoke migrate")
	b.sees("#confirm", "accounts", "never acknowledges")
}

func TestIncompleteDeadlockSearch(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	c.jobs("a", fields{}, "leader", "standby")
	b := open(t, withOverview(t, c, `"deadlock": {"cycle": [], "partial": true}`))
	b.sees("#attention", "cut short", "dlm locks --deadlock")
	b.lacks("#attention", "no fault", "No deadlock")
}

func TestBlockedPool(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	c.post("pools/set", "gpus", fields{"size": 4})
	for slot := range 4 {
		c.post("pools/disable", "gpus", fields{"slot": slot, "why": "driver update"})
	}
	c.jobs("gpus", fields{"mode": "shared", "pool": true, "weight": 4}, "train gpu-1 pid 7")
	c.jobs("gpus", fields{"mode": "shared", "pool": true}, "evaluate gpu-2 pid 9")
	for slot := range 3 {
		c.post("pools/enable", "gpus", fields{"slot": slot})
	}
	b := open(t, c.url)
	b.sees("#attention", "1 blocked pool", "Blocked pools", "gpus", "3 free", "1 more slot", "driver update", "Enable or add slots")
	b.hasVerdict("amber")
	b.review("blocked")
	b.visit("pools")
	b.sees("#rows", "gpus", "blocked")
	b.visit("pool/gpus")
	b.sees("#parts", "The pool is blocked", "Reason: driver update", "blocked by", "Reason: driver update", "train")
	b.Screenshot("blocked-pool")
	c.post("pools/enable", "gpus", fields{"slot": 3})
	b.visit("overview")
	b.sees("#attention", "1 full pool")
	b.lacks("#attention", "locked pool")
}
