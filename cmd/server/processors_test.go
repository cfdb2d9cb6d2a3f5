package main

import (
	"runtime"
	"testing"
)

func TestTwoProcessorsUnlessTheUserChose(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	for _, row := range []struct {
		variable     string
		before, want int
	}{{"", 1, 2}, {"", 3, 3}, {"1", 1, 1}} {
		t.Setenv("GOMAXPROCS", row.variable)
		runtime.GOMAXPROCS(row.before)
		ensureTwoProcessors()
		if got := runtime.GOMAXPROCS(0); got != row.want {
			t.Errorf("%+v: got %d", row, got)
		}
	}
}
