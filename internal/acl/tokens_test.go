package acl

import (
	"fmt"
	"testing"
)

func TestDatesInChanges(t *testing.T) {
	const before = "c token 01 # @expires=2030-01-31\nc token 02 # @expires=2030-01-31\nc token 03"
	const after = "c token 01 # @expires=2030-01-31T00:00:00Z\nc token 02\nc token 03 # @expires=2031-01-01\nc token 04 # @expires=2032-01-01"
	const want = "[] [token 04 of c (expiry 2032-01-01T00:00:00Z)] " +
		"[token 02 of c (expiry 2030-01-31T00:00:00Z) no longer expires token 03 of c gets the expiry 2031-01-01T00:00:00Z]"
	d := Compare(before, after)
	if got := fmt.Sprint(d.Dropped, d.NewTokens, CompareDates(before, after)); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

func TestWithdrawKeepsTheDate(t *testing.T) {
	const line = "c token 0123abcd9 # @expires=2030-01-31T12:00:00Z"
	for _, which := range []string{"c", "0123abcd"} {
		if got, _ := Withdraw(line, which, ""); got != "c token 0123abcd9 withdrawn # @expires=2030-01-31T12:00:00Z" {
			t.Errorf("%s: %q", which, got)
		}
	}
}
