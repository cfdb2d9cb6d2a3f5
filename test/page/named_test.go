package page

import (
	"fmt"
	"testing"
)

// startLab has eight devices. The numbers 7 to 9 are vacant.
func startLab(t *testing.T) *cluster {
	c := startCluster(t, 1)
	var devices []fields
	for i := range 7 {
		model, os := []string{"pixel", "iphone"}[i%2], []string{"android", "ios"}[i%2]
		attributes := fields{"os": os, "serial": fmt.Sprintf("%08d", 7919*i), "rack": fmt.Sprint("berlin-", i/5)}
		devices = append(devices, fields{"name": fmt.Sprint(model, "-", i), "attributes": attributes})
	}
	devices = append(devices, fields{"name": "<i>sim box", "number": 10, "attributes": fields{"note": "<img src=x>"}})
	c.post("pools/apply", "phones", fields{"inventory": devices})
	return c
}

func TestNamedPool(t *testing.T) {
	t.Parallel()
	c := startLab(t)
	run := func(selector string, ending fields) {
		held := c.post("locks/acquire", "phones", fields{"selector": selector, "label": "nightly"})
		ending["session"], ending["token"] = held.Session, held.Token
		c.post("locks/release", "phones", ending)
	}
	run("name=iphone-3", fields{"exit_status": 0, "clean": true})
	run("os=", fields{"exit_status": 99, "disable": true, "why": "no signal"})
	c.jobs("phones", fields{"selector": "rack=berlin-0,os=android,name!=pixel-4", "weight": 2}, "ui-tests")
	c.jobs("phones", fields{"selector": "os=android,rack=berlin-0", "weight": 3}, "whole-rack")
	c.jobs("phones", fields{"selector": "name=pixel-4"}, "rerun")
	c.jobs("phones", fields{"selector": "name=iphone-1"}, "smoke")

	b := open(t, c.url+"#pools?find=iphone-3")
	b.sees("#rows", "3 held, 4 free, 1 disabled", "8")
	b.press("#rows", "phones")
	b.sees(".inventory", "1 of 8", "iphone-3")
	b.press(".filter", "Clear")
	b.sees(".inventory", "<i>sim box", "disabled", "dirty", "note=<img src=x>", "no signal", "pixel-0", "ui-tests")
	b.sees(`[data-key="iphone-3"]`, "free", "clean", "serial=00023757")
	b.sees("#parts", "The oldest waiter is blocked by ui-tests")
	b.sees(".queue", "3 slots with os=android,rack=berlin-0")
	b.sees(".timeline", "<i>sim box", "nightly", "slot iphone-3")
	b.lacks("#sheet", "Resize", "behind")
	b.review("named-pool")

	b.press(".queue", "rerun")
	b.sees("#parts", "the claim of the earlier waiter whole-rack", "1 slot with name=pixel-4")
	b.visit("pool/phones")
	b.press(`[data-key="pixel-0"]`, "Disable")
	b.Type("cracked")
	b.confirm("pixel-0", "No waiter is rejected", "ui-tests")
	b.sees(`[data-key="pixel-4"]`, "held", "rerun")
	b.sees("#parts", "matching slots that are out of service")
	b.press(`[data-key="pixel-0"]`, "Enable")
	b.confirm("still held by", "ui-tests")
	b.sees(`[data-key="pixel-0"]`, "held")
	b.visit("history?find=sim box")
	b.sees("#rows", "nightly", "slot <i>sim box")
}
