package grpcserver

import (
	"testing"
	"testing/synctest"
)

func TestBarrierSharesOnlyLaterReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		results, passed := make(chan error), make(chan bool)
		b := newReadBarrier(func() error { return <-results })
		arrive := func(callers int) {
			for range callers {
				go func() { passed <- b.pass() }()
			}
			synctest.Wait()
		}
		expect := func(callers int, want bool, reads uint64) {
			t.Helper()
			for range callers {
				if got := <-passed; got != want {
					t.Errorf("passed: %v, want %v", got, want)
				}
			}
			synctest.Wait()
			if got := b.started.Load(); got != reads {
				t.Fatalf("%d reads have begun, want %d", got, reads)
			}
		}
		arrive(1)
		arrive(100)
		results <- nil
		expect(1, true, 2)
		results <- nil
		expect(100, true, 2)

		arrive(1)
		results <- errFollows
		expect(1, false, 3)

		for range 2 { // no quorum answers
			arrive(100)
			expect(100, false, 4)
		}
		results <- nil
	})
}
