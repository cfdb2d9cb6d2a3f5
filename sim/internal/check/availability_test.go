package check

import (
	"testing"
	"time"

	"dlm/sim/spec"
)

func TestAvailabilityCheckerRejects(t *testing.T) {
	all := func(int, int) bool { return true }
	for _, c := range []struct {
		name  string
		led   func(at time.Duration) bool
		hears func(a, b int) bool
		wrong bool
	}{
		{"somebody leads now and then", func(at time.Duration) bool { return at%(maxLeaderless/2) == 0 }, all, false},
		{"nobody ever leads", func(time.Duration) bool { return false }, all, true},
		{"nobody leads, and two of three are well", func(time.Duration) bool { return false }, func(a, b int) bool { return a > 0 && b > 0 }, true},
		{"nobody leads, and one of three is well", func(time.Duration) bool { return false }, func(a, b int) bool { return a == 1 && b == 1 }, false},
		{"nobody leads, and each hears the next one only", func(time.Duration) bool { return false }, func(a, b int) bool { return a == b || b == (a+1)%3 }, false},
	} {
		w := &complaints{t: t}
		l := newAvailabilityChecker(w, 3)
		for at := pollInterval; at < 2*maxLeaderless; at += pollInterval {
			l.poll(at, c.led(at), c.hears)
		}
		if wrong := len(w.got) != 0; wrong != c.wrong || wrong && !w.first("L5") {
			t.Errorf("%s: complains %q", c.name, w.got)
		}
	}
}

func TestRestartBetweenPollsInterruptsOnlyOne(t *testing.T) {
	s := newScene(t, spec.Config{Servers: 3})
	s.wait(time.Second)
	s.servers[1].exited = s.Now() - pollInterval/2
	if s.hears(1, 1) || !s.hears(2, 2) {
		t.Error("only the restarted server should count as unhealthy")
	}
	s.wait(pollInterval)
	if !s.hears(1, 1) {
		t.Error("the server should count as healthy at the next poll")
	}
}
