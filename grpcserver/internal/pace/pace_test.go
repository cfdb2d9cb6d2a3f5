package pace

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestFewConnectionsInEachRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New(func() { time.Sleep(time.Second) })
		var in atomic.Int64
		for range 3*perRound + 1 {
			go func() {
				p.Await()
				in.Add(1)
			}()
		}
		for _, want := range []int64{perRound, 2 * perRound, 3 * perRound, 3*perRound + 1} {
			synctest.Wait()
			if got := in.Load(); got != want {
				t.Errorf("%d connections are in, want %d", got, want)
			}
			time.Sleep(time.Second)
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
