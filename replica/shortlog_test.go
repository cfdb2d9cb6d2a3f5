package replica_test

import (
	"fmt"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica"
)

// Without early snapshots, one would come every 460 small entries or so.
var shortLog = replica.Config{SnapshotBytes: 256 << 10, ShortLogBytes: 128 << 10}

// worker logs one entry for each request, and confirms all earlier results.
type worker struct {
	g                         *group
	leader, session, sequence uint64
}

func newWorker(g *group) *worker {
	leader := g.leader()
	return &worker{g: g, leader: leader, session: g.open(leader, 1, 1)}
}

func (w *worker) do(r *dlmv1.Request) *dlmv1.Answer {
	w.g.t.Helper()
	w.sequence++
	r.Session, r.Sequence, r.Watermark = w.session, w.sequence, w.sequence
	clear(w.g.member(w.leader).got)
	a := w.g.call(w.leader, 1, r)
	if a.GetReason() != dlmv1.Reason_REASON_OK {
		w.g.t.Fatal(a)
	}
	return a
}

func (w *worker) entries(n int) {
	for range n / 2 {
		w.do(release(0, 0, "a", w.do(acquire(0, 0, "a")).GetToken()))
	}
}

// snapshots returns how many snapshots the leader takes during some work.
func (w *worker) snapshots(work func()) uint64 {
	node := w.g.member(w.leader).node
	before := node.Stats().Snapshots
	work()
	return node.Stats().Snapshots - before
}

func TestSnapshotsComeEarlyWhileTheyAreCheap(t *testing.T) {
	small := func(w *worker) func() { return func() { w.entries(160) } }
	for name, c := range map[string]struct {
		cfg         replica.Config
		setUp       func(*worker) (work func())
		least, most uint64
	}{
		"small table":    {shortLog, small, 4, 5},
		"explicit value": {replica.Config{SnapshotBytes: 64 << 20}, func(w *worker) func() { return func() { w.entries(1100) } }, 0, 0},
		"default":        {replica.Config{}, func(w *worker) func() { return func() { w.entries(1100) } }, 1, 1},
		"large table": {shortLog, func(w *worker) func() {
			for i := range 300 {
				w.do(acquire(0, 0, fmt.Sprintf("%0200d", i)))
			}
			return small(w)
		}, 0, 1},
		"many files": {shortLog, func(w *worker) func() {
			token := w.do(acquire(0, 0, "f")).GetToken()
			return func() {
				for i := range 160 {
					w.do(appendTo(0, 0, fmt.Sprint(i%10), "f", token, "x"))
				}
			}
		}, 0, 0},
		"sync markers": {shortLog, func(w *worker) func() {
			return func() {
				for i := range 20 {
					w.do(acquire(0, 0, fmt.Sprint(i)))
					w.g.advance(1100 * time.Millisecond)
				}
			}
		}, 1, 1},
	} {
		for _, members := range []int{1, 3} {
			t.Run(fmt.Sprint(name, "/", members), func(t *testing.T) {
				w := newWorker(newGroup(t, members, c.cfg))
				if got := w.snapshots(c.setUp(w)); got < c.least || got > c.most {
					t.Errorf("%d snapshots, want %d to %d", got, c.least, c.most)
				}
			})
		}
	}
}

// A leader keeps between one and two times SnapshotBytes of entries, however early its snapshots come.
func TestEarlySnapshotsLeaveEntriesInMemory(t *testing.T) {
	for _, c := range []struct{ before, missed, downloads int }{{50, 420, 0}, {520, 420, 0}, {50, 1000, 1}} {
		g := newGroup(t, 3, shortLog)
		w := newWorker(g)
		w.entries(c.before)
		away := w.leader%3 + 1
		g.crash(away)
		w.entries(c.missed)
		g.restart(away)
		g.advance(3 * time.Second)
		m := g.member(away)
		if m.restarts != c.downloads || m.node.Applied() != g.member(w.leader).node.Applied() {
			t.Errorf("%+v: the member has downloaded %d snapshots, and applied entry %d", c, m.restarts, m.node.Applied())
		}
	}
}

func TestFollowerStartsBeforeItsNextSegmentIsReady(t *testing.T) {
	g := newGroup(t, 3, shortLog)
	id := g.leader()%3 + 1
	m := g.member(id)
	g.crash(id)
	m.hold = true
	g.restart(id)
	if m.held == nil || !m.node.Started() {
		t.Errorf("preallocates: %t; started: %t", m.held != nil, m.node.Started())
	}
}

// A member that has downloaded a snapshot needs time for the entries that were logged meanwhile.
func TestEntriesOutlastALongDownload(t *testing.T) {
	g := newGroup(t, 3, shortLog)
	w := newWorker(g)
	away := w.leader%3 + 1
	m := g.member(away)
	g.crash(away)
	w.entries(1000)
	g.alter = func(_ uint64, data []byte) []byte {
		var message dlmv1.PeerMessage
		if err := message.UnmarshalVT(data); err != nil || message.GetPiece() != nil {
			return nil
		}
		return data
	}
	g.restart(away)
	g.advance(time.Second)
	if got := w.snapshots(func() { w.entries(1000) }); got != 0 {
		t.Fatalf("%d snapshots have made the download start over", got)
	}
	g.alter = nil
	m.afterStart = func() { g.cut[away] = true }
	g.advance(10 * time.Second)
	if m.restarts != 1 {
		t.Fatalf("%d downloads have ended", m.restarts)
	}
	w.entries(300)
	g.cut[away], m.afterStart = false, nil
	g.advance(3 * time.Second)
	if m.restarts != 1 || m.node.Applied() != g.member(w.leader).node.Applied() {
		t.Errorf("the member has downloaded %d snapshots, and applied entry %d", m.restarts, m.node.Applied())
	}
}
