package frontend

import (
	"slices"
	"strings"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
)

// watches are the reads that wait until something is new of some locks, and the latest changes: what is new since a log position. They are no
// part of the replicated state. Only the leader has them, from the first watch on, and another leader knows nothing of what was before it.
//
//	read --> anything newer than `after`? --yes--> answered
//	           | no                                   ^
//	           v                                      |
//	         waits <-- a change of its locks --> readQueue.ready
//
// A client that is slow finds fewer steps in its next answer, or has to list anew; it costs no memory meanwhile.
type watches struct {
	recording bool
	known     uint64   // every change after this log position is in recent
	recent    []change // at most twice Config.MaxPending
	ignored   int      // changes since anybody has watched
	byLock    map[string]*watchers
	byPrefix  watchers
	count     int
}

// change is that a lock is another one since a log position.
type change struct {
	index   uint64
	lock    string
	holders bool // it concerns more than those who wait
}

// lockWatch is a read that waits.
type lockWatch struct {
	readRequest
	in   *watchers
	over bool // it waits no longer
}

// watchers are in the order in which they came. Those that are over go when they are half of all.
type watchers struct {
	all  []*lockWatch
	over int
}

const (
	// mostWatches is how many watches one connection can have. With more the one that came first is forgotten: its client sends it again.
	mostWatches = 1024
	// allWatches is how many there can be of all connections. Each takes about 300 bytes.
	allWatches = 1 << 17
)

// watchBytes is about how large an answer may get before the rest is left to the next one.
const watchBytes = 256 << 10

// watchMost is the most that the changes of one log entry may take in an answer. They cannot be told in pieces.
const watchMost = 2 << 20

// changedBy says what an event changes of a lock.
func changedBy(k core.EventKind) (lock, holders bool) {
	switch k {
	case core.EventGranted, core.EventReleased, core.EventLost, core.EventUnblocked, core.EventRevalued:
		return true, true
	case core.EventQueued, core.EventGaveUp, core.EventDelayOver:
		return true, false
	}
	return false, false
}

// noteChanges remembers what an entry has changed, and wakes those who wait for it.
func (f *Frontend) noteChanges(events []core.Event) {
	w := &f.reads.watches
	if !w.recording {
		return
	}
	for i := range events {
		changes, holders := changedBy(events[i].Kind)
		if !changes {
			continue
		}
		c := change{f.host.Applied(), events[i].Lock, holders}
		if k := len(w.recent); k == 0 || w.recent[k-1] != c {
			w.recent = append(w.recent, c)
			w.ignored++
		}
		if in := w.byLock[c.lock]; in != nil {
			f.wake(in, c)
		}
		f.wake(&w.byPrefix, c)
	}
	if keep := f.cfg.MaxPending; len(w.recent) > 2*keep {
		w.known = w.recent[len(w.recent)-keep-1].index
		w.recent = slices.Delete(w.recent, 0, len(w.recent)-keep)
	}
	if w.count == 0 && w.ignored > f.cfg.MaxPending {
		*w = watches{} // nobody watches any more
	}
}

// wake has the watches of a change answered.
func (f *Frontend) wake(in *watchers, c change) {
	for _, x := range in.all {
		op := x.read.GetWatchLocks()
		if x.over || op.GetHolders() && !c.holders || op.GetLock() == "" && !strings.HasPrefix(c.lock, op.GetPrefix()) {
			continue
		}
		if at := f.conns.live[x.conn]; at != nil {
			at.watches = slices.DeleteFunc(at.watches, func(o *lockWatch) bool { return o == x })
		}
		x.after = f.host.Applied() - 1
		f.reads.watches.end(x)
		f.reads.ready = append(f.reads.ready, x.readRequest)
		f.reads.count++
	}
	f.reads.watches.tidy(in)
}

// end has a watch wait no longer. Its list has to be tidied.
func (w *watches) end(x *lockWatch) {
	if x.over {
		panic(broken("a watch of connection %d ends twice", x.conn))
	}
	x.over = true
	x.in.over++
	w.count--
}

func (w *watches) tidy(in *watchers) {
	if in.over*2 <= len(in.all) {
		return
	}
	lock := in.all[0].read.GetWatchLocks().GetLock()
	in.all = slices.DeleteFunc(in.all, func(x *lockWatch) bool { return x.over })
	if in.over = 0; len(in.all) == 0 && lock != "" {
		delete(w.byLock, lock)
	}
}

// drop forgets some of a connection's watches.
func (w *watches) drop(c *conn, which func(*lockWatch) bool) {
	c.watches = slices.DeleteFunc(c.watches, func(x *lockWatch) bool {
		if !which(x) {
			return false
		}
		w.end(x)
		w.tidy(x.in)
		return true
	})
}

// await has a watch wait. It says false if too many do.
func (f *Frontend) await(c *conn, r readRequest) bool {
	w := &f.reads.watches
	w.drop(c, func(x *lockWatch) bool { return x.read.GetId() == r.read.GetId() }) // the client asks again
	if len(c.watches) >= mostWatches {
		first := c.watches[0]
		w.drop(c, func(x *lockWatch) bool { return x == first })
	}
	if w.count >= allWatches {
		return false
	}
	in := &w.byPrefix
	if lock := r.read.GetWatchLocks().GetLock(); lock != "" {
		if in = w.byLock[lock]; in == nil {
			in = &watchers{}
			w.byLock[lock] = in
		}
	}
	x := &lockWatch{readRequest: r, in: in}
	in.all, c.watches = append(in.all, x), append(c.watches, x)
	w.count++
	return true
}

// watched answers a watch, with what is new or with the word that it waits; nil: a unary call has one answer, which is still to come.
func (f *Frontend) watched(r readRequest) *dlmv1.ReadAnswer {
	op, w := r.read.GetWatchLocks(), &f.reads.watches
	a := f.core.Read(r.read) // says what is wrong with it
	if a.GetReason() != dlmv1.Reason_REASON_OK {
		return a
	}
	if !w.recording {
		*w = watches{recording: true, known: f.host.Applied(), byLock: map[string]*watchers{}}
	}
	w.ignored = 0
	after := max(op.GetAfter(), r.after)
	if op.GetAfter() == 0 || after < w.known || after > f.host.Applied() {
		a.Anew, a.Resume = true, f.host.Applied()
		if op.GetLock() != "" {
			a.Locks = []*dlmv1.LockInfo{f.core.Glance(op.GetLock(), op.GetHolders())}
		}
		return a
	}
	f.news(a, op, after)
	if len(a.GetLocks()) > 0 || a.GetAnew() {
		return a
	}
	r.after = f.host.Applied()
	switch c := f.conns.live[r.conn]; {
	case !f.await(c, r):
		a.Reason, a.Detail = dlmv1.Reason_REASON_OVERLOADED, "too many watches are pending"
	case c.unary:
		return nil
	default:
		a.Waits = true
	}
	return a
}

// news are the locks that have changed after a log position, as they are now. If that is much, some are left for the next answer.
func (f *Frontend) news(a *dlmv1.ReadAnswer, op *dlmv1.WatchLocks, after uint64) {
	recent := f.reads.watches.recent
	from, _ := slices.BinarySearchFunc(recent, after+1, func(c change, index uint64) int {
		if c.index < index {
			return -1
		}
		return 1
	})
	told, size, whole := map[string]bool{}, 0, 0
	a.Resume = f.host.Applied()
	for i, c := range recent[from:] {
		if i > 0 && c.index != recent[from+i-1].index {
			if whole = len(a.Locks); size > watchBytes {
				a.Resume = recent[from+i-1].index
				return
			}
		}
		if op.GetHolders() && !c.holders || op.GetLock() != "" && c.lock != op.GetLock() || !strings.HasPrefix(c.lock, op.GetPrefix()) || told[c.lock] {
			continue
		}
		told[c.lock] = true
		l := f.core.Glance(c.lock, op.GetHolders())
		if size += l.SizeVT(); size > watchMost && len(a.Locks) > 0 {
			if whole == 0 { // all of it is of one entry
				a.Anew, a.Resume, a.Locks = true, f.host.Applied(), nil
				return
			}
			a.Resume, a.Locks = c.index-1, a.Locks[:whole]
			return
		}
		a.Locks = append(a.Locks, l)
	}
}
