package frontend

import (
	"slices"
	"strings"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
)

// watches holds the reads that wait for locks to change, and the recent changes. They are not
// replicated: the leader records changes from its first watch on, and a new leader knows none.
//
//	read --> anything newer than `after`? --yes--> answered
//	           | no                                   ^
//	           v                                      |
//	         waits <-- a change of its locks --> readQueue.ready
//
// A slow client skips intermediate states or has to list again. It costs no memory meanwhile.
type watches struct {
	recording bool
	known     uint64   // every change after this index is in recent
	recent    []change // at most twice Config.MaxPending
	ignored   int      // changes since the last watch request
	byLock    map[string]*watchers
	byPrefix  watchers
	count     int
	memory    int // the bytes that the waiting watches take
}

// change records that a lock changed at a log index.
type change struct {
	index   uint64
	lock    string
	holders bool // the holders changed, not only the queue
}

// matches reports whether a watch has asked for this change.
func (c change) matches(op *dlmv1.WatchLocks) bool {
	if op.GetHolders() && !c.holders {
		return false
	}
	if op.GetLock() != "" && c.lock != op.GetLock() {
		return false
	}
	return strings.HasPrefix(c.lock, op.GetPrefix())
}

// lockWatch is a watch that waits for a change.
type lockWatch struct {
	readRequest
	in    *watchers
	ended bool // woken or dropped
}

// watchers is a list of watches in order of arrival. Ended ones are removed once they outnumber the
// rest.
type watchers struct {
	all   []*lockWatch
	ended int
}

const (
	// maxWatchesPerConn limits one connection's watches. Beyond it the oldest is dropped, and its
	// client sends it again.
	maxWatchesPerConn = 1024
	// maxWatches limits the watches of all connections. Each takes about 300 bytes.
	maxWatches = 1 << 17
)

// watchBytes is the approximate size at which further changes are left to the next response.
const watchBytes = 256 << 10

// maxEntryChangeBytes limits the changes of one log entry in a response. They cannot be split.
const maxEntryChangeBytes = 2 << 20

// changedBy reports whether an event changes a lock, and whether it changes its holders.
func changedBy(k core.EventKind) (lock, holders bool) {
	switch k {
	case core.EventGranted, core.EventReleased, core.EventLost, core.EventUnblocked, core.EventRevalued,
		core.EventKeepOver, core.EventPool:
		return true, true
	case core.EventQueued, core.EventGaveUp, core.EventDelayOver:
		return true, false
	}
	return false, false
}

// noteChanges records an entry's changes and wakes the watches that match.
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
		*w = watches{} // no client watches any more
	}
}

// wake moves the watches that match a change to the ready queue.
func (f *Frontend) wake(in *watchers, c change) {
	for _, x := range in.all {
		if x.ended || !c.matches(x.read.GetWatchLocks()) {
			continue
		}
		if at := f.conns.live[x.conn]; at != nil {
			at.watches = slices.DeleteFunc(at.watches, func(o *lockWatch) bool { return o == x })
		}
		x.after = f.host.Applied() - 1
		f.reads.watches.end(x)
		f.reads.ready = append(f.reads.ready, x.readRequest)
		f.reads.count++
		f.reads.memory += x.memory
	}
	f.reads.watches.compact(in)
}

// end marks a watch as ended. The caller must compact its list.
func (w *watches) end(x *lockWatch) {
	if x.ended {
		panic(broken("a watch of connection %d ends twice", x.conn))
	}
	x.ended = true
	x.in.ended++
	w.count--
	w.memory -= x.memory
}

func (w *watches) compact(in *watchers) {
	if in.ended*2 <= len(in.all) {
		return
	}
	lock := in.all[0].read.GetWatchLocks().GetLock()
	in.all = slices.DeleteFunc(in.all, func(x *lockWatch) bool { return x.ended })
	in.ended = 0
	if len(in.all) == 0 && lock != "" {
		delete(w.byLock, lock)
	}
}

// drop removes a connection's matching watches.
func (w *watches) drop(c *conn, which func(*lockWatch) bool) {
	c.watches = slices.DeleteFunc(c.watches, func(x *lockWatch) bool {
		if !which(x) {
			return false
		}
		w.end(x)
		w.compact(x.in)
		return true
	})
}

// await registers a watch. It returns false if there are too many.
func (f *Frontend) await(c *conn, r readRequest) bool {
	w := &f.reads.watches
	w.drop(c, func(x *lockWatch) bool { return x.read.GetId() == r.read.GetId() }) // a retry replaces the original
	if len(c.watches) >= maxWatchesPerConn {
		first := c.watches[0]
		w.drop(c, func(x *lockWatch) bool { return x == first })
	}
	if w.count >= maxWatches {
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
	w.memory += x.memory
	return true
}

// serveWatch returns the changes for a watch, or a response saying that it waits. It returns nil
// for a waiting unary call, whose only response is still to come.
func (f *Frontend) serveWatch(r readRequest) *dlmv1.ReadAnswer {
	op, w := r.read.GetWatchLocks(), &f.reads.watches
	a := f.core.Read(r.read) // validates the request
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
	f.collectChanges(a, op, after)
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

// collectChanges adds the current state of the locks that changed after an index. If that is too
// much, it leaves some for the next response.
func (f *Frontend) collectChanges(a *dlmv1.ReadAnswer, op *dlmv1.WatchLocks, after uint64) {
	recent := f.reads.watches.recent
	from, _ := slices.BinarySearchFunc(recent, after+1, func(c change, index uint64) int {
		if c.index < index {
			return -1
		}
		return 1
	})
	told, size := map[string]bool{}, 0
	whole := 0 // how many of a.Locks come from log entries whose changes are all included
	a.Resume = f.host.Applied()
	for i, c := range recent[from:] {
		if i > 0 && c.index != recent[from+i-1].index {
			whole = len(a.Locks)
			if size > watchBytes {
				a.Resume = recent[from+i-1].index
				return
			}
		}
		if !c.matches(op) || told[c.lock] {
			continue
		}
		told[c.lock] = true
		l := f.core.Glance(c.lock, op.GetHolders())
		size += l.SizeVT()
		if size > maxEntryChangeBytes && len(a.Locks) > 0 {
			if whole == 0 { // a single entry's changes are too large
				a.Anew, a.Resume, a.Locks = true, f.host.Applied(), nil
				return
			}
			a.Resume, a.Locks = c.index-1, a.Locks[:whole]
			return
		}
		a.Locks = append(a.Locks, l)
	}
}
