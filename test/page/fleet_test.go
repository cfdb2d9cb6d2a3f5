package page

import (
	"fmt"
	"testing"
)

// seenAll is the value of a member that has answered every join.
const seenAll = "seen=9007199254740991"

// worker joins a fleet, and takes a partition for each of the values. n is 0 in a pool. It uses a batch,
// because only that gives a session several holds of a lock.
func (c *cluster) worker(fleet string, n int, label, value string, partitions []string) (session string) {
	session = c.session(label)
	var requests []fields
	for i, value := range append([]string{value}, partitions...) {
		acquire := fields{"op": "acquire", "session": session, "sequence": i + 1, "mode": "shared", "value": value, "wait": 0}
		acquire["lock"], acquire["permits"], acquire["pool"] = fleet+"/partitions", n, n == 0
		requests = append(requests, acquire)
	}
	requests[0]["lock"], requests[0]["pool"] = fleet+"/members", false
	c.post("batch", "", fields{"client": "0123456789abcdef", "requests": requests})
	return session
}

func podLabel(i int) string { return fmt.Sprintf("outbox outbox-7d9f8b6c5d-x2x%dk pid 1", i) }

// fitsOnAScreen checks the whole sheet at 1280 by 800.
func (b tab) fitsOnAScreen() {
	b.T.Helper()
	b.Window(1280, 800, "light")
	b.expect(`(e => e.scrollHeight <= e.clientHeight)(document.querySelector("#sheet"))`)
}

func TestHealthyFleetRaisesNoAlarm(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	var tenants []fields
	for i := range 65 {
		tenants = append(tenants, fields{"name": fmt.Sprint("tenant-", i)})
	}
	c.post("pools/apply", "outbox/partitions", fields{"inventory": tenants})
	c.post("pools/disable", "outbox/partitions", fields{"slot": 64, "why": "unpaid"})
	for i := range 8 {
		c.worker("outbox", 0, podLabel(i), seenAll, make([]string, 8))
	}
	c.worker("single", 1, "active", seenAll, make([]string, 1))
	c.jobs("single/members", fields{"mode": "shared", "permits": 1}, "spare")

	b := open(t, c.url)
	b.sees("#attention", "All is well", "Fleets", "outbox", "64 partitions, all with a healthy owner, 1 paused", "1 standing by")
	b.review("fleets-healthy")
	b.press("#attention", "outbox")
	b.sees("#parts", podLabel(0), "working", "tenant-", podLabel(7), "tenant-", "Nobody", "paused", "tenant-64")
	b.fitsOnAScreen()
	b.review("fleet-healthy")
}

func TestSickFleet(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	for i := range 8 {
		value, partitions := seenAll, make([]string, 7)
		switch i {
		case 2:
			partitions[3], partitions[5] = "hung", "failing"
		case 5:
			value += " unwell=failing"
		case 7:
			value, partitions = seenAll+" unwell=hung", nil
		}
		c.worker("orders", 64, podLabel(i), value, partitions)
	}

	b := open(t, c.url)
	b.sees("#attention", "1 sick fleet", "orders", "24 of 64 partitions without a healthy owner", "1 unwell (hung)")
	b.review("fleets-sick")
	b.press("#tabs", "Fleets")
	b.sees("#rows", "orders", "24 of 64")
	b.review("fleet-list")
	b.press("#rows", "orders")
	b.sees("#parts", "unowned", "49–63", podLabel(2), "17 hung", "19 failing", podLabel(5), "unwell (failing)", podLabel(0))
	b.fitsOnAScreen()
	b.review("fleet-sick")

	b.ClickOn("#slot-find")
	b.Type("3")
	b.sees("#parts", podLabel(0))
	b.lacks("#parts", podLabel(1), "unowned")
	b.press(".chips", "3")
	b.Type("stuck")
	token := c.lock("orders/partitions").GetHolders()[3].GetToken()
	b.sees("#confirm", "Revoke partition 3 of orders?", podLabel(0), fmt.Sprint(token))
	b.review("fleet-revoke")
	b.confirm()
	b.sees(".chips", "3 revoked")
	for _, h := range c.lock("orders/partitions").GetHolders() {
		if h.GetRevoked() != (h.GetToken() == token) {
			t.Errorf("after the revocation of %d: %v", token, h)
		}
	}
}

func TestHeadlineSaysWhyAFleetIsSick(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	c.post("pools/set", "outbox/partitions", fields{"size": 2})
	c.worker("outbox", 0, "good", seenAll, []string{"", "hung"})
	c.worker("outbox", 0, "bad", seenAll+" unwell=hung", nil)
	c.post("pools/disable", "outbox/partitions", fields{"slot": 1, "why": "unpaid"})
	const headline = "all with a healthy owner, 1 paused, but 1 unwell (hung) worker, 1 hung draining slot"
	b := open(t, c.url)
	b.sees("#attention", "1 sick fleet", headline)
	b.press("#attention", "outbox")
	b.sees("#parts", headline)
}

func TestStoppedFleet(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	session := c.worker("orders", 1, "only", seenAll, make([]string, 1))
	b := open(t, c.url+"#fleet/orders")
	b.sees(".worker", "only", "working")
	b.Until(`!/^[01] s/.test(document.querySelector(".worker time").innerText)`) // the history omits short holds
	closing := fields{"op": "close", "session": session, "sequence": 3}
	c.post("batch", "", fields{"client": "0123456789abcdef", "requests": []fields{closing}})
	b.sees("#parts", "No fleet of this name has a worker")
	b.visit("overview")
	b.sees("#attention", "1 stopped fleet", "orders", "Its last worker ended")
}
