package pace

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestFewConnectionsInEachRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		endRound := make(chan struct{})
		defer close(endRound)
		p := New(func() { <-endRound })
		var in atomic.Int64
		for range 1000 {
			go func() {
				p.Await()
				in.Add(1)
			}()
		}
		for i, round := range []struct {
			lets  int64
			lasts time.Duration
		}{{1, 0}, {2, 0}, {4, 0}, {8, 0}, {16, 0}, {16, longRound}, {8, longRound}, {4, longRound}, {2, longRound}, {1, longRound}, {1, 0}, {2, 0}} {
			synctest.Wait()
			if got := in.Swap(0); got != round.lets {
				t.Errorf("round %d lets %d connections in, want %d", i, got, round.lets)
			}
			time.Sleep(round.lasts)
			endRound <- struct{}{}
		}
	})
}

func TestDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var queue atomic.Int64
		queue.Store(int64(5 * time.Second))
		p := New(func() { time.Sleep(time.Duration(queue.Swap(0))) })
		for _, step := range []struct {
			what        string
			after, want time.Duration
		}{
			{"at first", 0, 0},
			{"during a long round", 3 * time.Second, 3 * time.Second},
			{"just after it", 2 * time.Second, 5 * time.Second},
			{"after a short round", time.Second, 5 * time.Second},
			{"much later", maxMemory, 0},
		} {
			time.Sleep(step.after)
			synctest.Wait()
			if got := p.Delay(); got != step.want {
				t.Errorf("%s: got %v, want %v", step.what, got, step.want)
			}
		}
	})
}
