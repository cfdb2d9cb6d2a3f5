package outbox

import (
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

type slowPeer struct {
	Peer
	begun *atomic.Int64
	goOn  chan struct{}
}

func (p slowPeer) Flush() {
	p.begun.Add(1)
	<-p.goOn
}

func TestFlusherUsesFewGoroutines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f Flusher
		var begun atomic.Int64
		goOn, procs := make(chan struct{}), runtime.GOMAXPROCS(0)
		peers := make([]Peer, 10*procs*flushGroup)
		for i := range peers {
			peers[i] = slowPeer{begun: &begun, goOn: goOn}
		}
		go f.Flush(peers)
		synctest.Wait()
		f.Flush(peers[:1]) // must not overtake
		var yielded atomic.Bool
		go func() {
			f.Yield()
			yielded.Store(true)
		}()
		synctest.Wait()
		if got := begun.Load(); got != int64(procs+1) || yielded.Load() {
			t.Errorf("%d writes at once on %d processors; Yield has returned: %v", got, procs, yielded.Load())
		}
		close(goOn)
		synctest.Wait()
		if got := begun.Load(); got != int64(len(peers)+1) || !yielded.Load() {
			t.Errorf("%d of %d writes; Yield has returned: %v", got, len(peers)+1, yielded.Load())
		}
	})
}

func TestAssistFlushesAFewPeers(t *testing.T) {
	var f Flusher
	var writes atomic.Int64
	goOn := make(chan struct{})
	close(goOn)
	for range assistGroup + 1 { // as if the workers did not get to run
		f.queue = append(f.queue, slowPeer{begun: &writes, goOn: goOn})
	}
	for _, want := range []int64{assistGroup, assistGroup + 1, assistGroup + 1} {
		f.Assist()
		if got := writes.Load(); got != want {
			t.Errorf("%d writes, want %d", got, want)
		}
	}
}
