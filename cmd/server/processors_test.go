package main

import (
	"os/exec"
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

func TestOneProcessorIsReported(t *testing.T) {
	var log buffer
	c := process(t, func(c *exec.Cmd) {
		c.Stderr = &log
		c.Env = append(c.Env, "GOMAXPROCS=1")
	}, onFreePorts(t.TempDir())...)
	log.waitFor(t, "set GOMAXPROCS=2")
	log.waitFor(t, "msg=serving")
	term(t, c, log.String)
}
