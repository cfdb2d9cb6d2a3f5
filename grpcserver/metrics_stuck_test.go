package grpcserver

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A leader with a waiting candidate and a hung job are equally old. Only the job blocks a try.
func TestHungJobDiffersFromLeader(t *testing.T) {
	for _, c := range []struct {
		prefixes    []string
		job, leader string
	}{
		{nil, "*", "*"},
		{[]string{"cron/", "cron/night", "scheduler"}, "cron/night", "scheduler"},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := startInMemory(t, Options{Dir: t.TempDir(), MetricsPrefixes: c.prefixes})
			defer s.stop()
			calls, cc := s.connect()
			defer cc.Close()
			session := func(key string) uint64 { return must(t, calls, open(key, time.Hour)).GetSession() }
			want := func(metric, labels string, value float64) {
				t.Helper()
				got, found := gathered(t, s.Server)[metric+"{"+labels+"}"]
				if !found || got < value || got > value+0.5 {
					t.Errorf("%s{%s} is %v (found: %v), want %v", metric, labels, got, found, value)
				}
			}
			leader, standby, job, next := session("a"), session("b"), session("c"), session("d")
			leading := must(t, calls, acquire(leader, 1, "scheduler", nil)).GetToken()
			time.Sleep(5 * time.Second)
			go func() { _, _ = calls.Call(t.Context(), acquire(standby, 1, "scheduler", nil)) }()
			hung := must(t, calls, acquire(job, 1, "cron/nightly", nil)).GetToken()
			limited := acquire(job, 2, "cron/nightcap", nil)
			limited.GetAcquire().HoldLimitNanos = uint64(30 * time.Second)
			must(t, calls, limited)
			refused(t, calls, acquire(next, 1, "cron/nightly", new(uint64)))
			time.Sleep(20 * time.Second)
			refused(t, calls, acquire(next, 2, "cron/nightcap", new(uint64)))
			want("dlm_oldest_hold_seconds", c.leader, 25)
			want("dlm_oldest_wait_seconds", c.leader, 20)
			want("dlm_blocking_hold_seconds", c.leader, 0)
			want("dlm_blocking_hold_seconds", c.job, 0)

			try := acquire(next, 3, "cron/nightly", new(uint64))
			refused(t, calls, try)
			time.Sleep(15 * time.Second)
			refused(t, calls, try) // a duplicate
			want("dlm_blocking_hold_seconds", c.job, 20)
			want("dlm_failed_tries_total", c.job, 3)

			must(t, calls, release(job, 3, "cron/nightly", hung))
			must(t, calls, acquire(next, 4, "cron/nightly", nil))
			must(t, calls, release(leader, 2, "scheduler", leading))
			want("dlm_blocking_hold_seconds", c.job, 0)
			want("dlm_oldest_hold_seconds", c.job, 0)
			want("dlm_oldest_wait_seconds", c.leader, 0)
			if c.prefixes != nil {
				want("dlm_prefix_hold_seconds", c.job, 2)
				want("dlm_prefix_hold_seconds", "cron/", 0)
				want("dlm_prefix_wait_seconds", c.leader, 1)
				want("dlm_prefix_holds_lost_total", c.job+"}{hold_limit", 1)
			}
		})
	}
}

func TestBadMetricsPrefixes(t *testing.T) {
	for want, prefixes := range map[string][]string{
		"not the start": {"a", ""}, "white space": {"a", " b"}, "omit the *": {"cron/*"},
		"twice": {"a", "b", "a"}, "at most 64": slices.Repeat([]string{"a"}, 65),
	} {
		err := Options{Dir: "d", MetricsPrefixes: prefixes}.Validate()
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", prefixes, err, want)
		}
	}
}
