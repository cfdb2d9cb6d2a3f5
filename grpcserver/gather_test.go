package grpcserver

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestGatherEndsWhenTheReadersFindNothing(t *testing.T) {
	for arrivals, want := range map[int]int{0: 1, 2: 3, 100: gatherRounds} {
		synctest.Test(t, func(t *testing.T) {
			g, yields, began := newGatherer(), 0, time.Now()
			defer close(g.start)
			go g.run(func() { yields++ }, func() int { return min(yields, arrivals) })
			g.gather()
			if yields != want || time.Since(began) != 0 || !g.ready() {
				t.Errorf("%d arrivals: %d yields in %v, want %d", arrivals, yields, time.Since(began), want)
			}
		})
	}
}

func TestGatherDoesNotWaitForOverloadedReaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g, began := newGatherer(), time.Now()
		defer close(g.start)
		go g.run(func() { time.Sleep(time.Second) }, func() int { return 0 })
		g.gather()
		if took := time.Since(began); took != maxGather || g.ready() {
			t.Errorf("it took %v, and is ready: %v", took, g.ready())
		}
		time.Sleep(time.Second)
		if !g.ready() {
			t.Error("it is not ready after the readers have caught up")
		}
	})
}
