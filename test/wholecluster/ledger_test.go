package wholecluster

import (
	"io"
	"testing"
	"testing/synctest"
	"time"
)

func TestLedgerRejects(t *testing.T) {
	for _, c := range []struct {
		name, lock string
		token      uint64
		released   bool // the first grant, of "a" with token 10
		between    func(*ledger)
		want       string
	}{
		{name: "another lock", lock: "b", token: 11},
		{name: "after a release", lock: "a", token: 11, released: true},
		{name: "while held", lock: "a", token: 11, want: "two holders"},
		{name: "same token", lock: "b", token: 10, want: "token granted twice"},
		{name: "smaller token", lock: "b", token: 9, want: "token goes back"},
		{name: "excused", lock: "a", token: 10, between: func(l *ledger) { l.excuseFor(2 * sec) }},
		{name: "excuse expired", lock: "a", token: 11, between: func(l *ledger) { l.excuseFor(sec / 2) }, want: "two holders"},
		{name: "restored", lock: "a", token: 11, between: (*ledger).forgetHolds},
		{name: "restored with old tokens", lock: "a", token: 10, between: (*ledger).forgetHolds, want: "token granted twice"},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := newLedger(&trace{out: io.Discard})
			l.granted(l.request("first", "a"), 10, func() bool { return !c.released })
			if c.between != nil {
				c.between(l)
			}
			time.Sleep(sec)
			l.granted(l.request("second", c.lock), c.token, func() bool { return true })
			requireVerdict(t, c.name, l.verdict(), c.want)
		})
	}
}
