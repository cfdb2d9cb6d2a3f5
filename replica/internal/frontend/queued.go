package frontend

import (
	"slices"

	dlmv1 "dlm/api/dlm/v1"
)

// seqID is the identity of a request that has a sequence.
type seqID struct{ session, sequence uint64 }

// queuedTable knows who asked for each acquire that waits in its lock's queue. There may be very many, and they may wait
// for long: the core has all else about them, so connections are all that is kept here, and mostly just one.
type queuedTable struct {
	asker map[seqID]uint64
	more  map[seqID][]uint64 // further connections, after a reconnect
}

func (t *queuedTable) init() { t.asker, t.more = map[seqID]uint64{}, map[seqID][]uint64{} }

func (t *queuedTable) has(id identity) bool {
	_, ok := t.asker[seqID{id.session, id.sequence}]
	return ok && id.key == ""
}

// add makes a connection one that gets the answer.
func (t *queuedTable) add(id seqID, conn uint64, live map[uint64]*conn) {
	first, ok := t.asker[id]
	if !ok || first == conn || live[first] == nil {
		t.asker[id] = conn
		return
	}
	more := slices.DeleteFunc(t.more[id], func(c uint64) bool { return live[c] == nil || c == conn })
	t.more[id] = append(more, conn)
}

// conns are those who asked; some of them may be gone.
func (t *queuedTable) conns(id seqID) []uint64 {
	first, ok := t.asker[id]
	if !ok {
		return nil
	}
	return append([]uint64{first}, t.more[id]...)
}

func (t *queuedTable) remove(id seqID) {
	delete(t.asker, id)
	delete(t.more, id)
}

// enqueued moves a request that was applied and has no answer: it waits in its lock's queue.
func (f *Frontend) enqueued(p *pending) {
	f.requests.forget(p)
	for _, c := range p.conns {
		f.queued.add(seqID{p.id.session, p.id.sequence}, c, f.conns.live)
	}
}

// refuseQueued refuses what claims to be an acquire that waits, and is not.
func (f *Frontend) refuseQueued(conn uint64, r *dlmv1.Request) {
	if current, ok := f.core.SessionInstance(r.GetSession()); !ok || r.GetInstance() != current {
		f.refuse(conn, r, dlmv1.Reason_REASON_OVERLOADED, "a request from the previous instance with this sequence number is still queued")
		return
	}
	f.refuse(conn, r, dlmv1.Reason_REASON_SEQUENCE_REUSED, "a different request with the same identity is queued")
}

// refuseAll refuses every acquire that waits, in order of session and sequence. They keep their places.
func (t *queuedTable) refuseAll(f *Frontend, reason dlmv1.Reason, detail string) {
	for _, id := range sortedIDs(t.asker) {
		for _, c := range t.conns(id) {
			f.refuse(c, &dlmv1.Request{Session: id.session, Sequence: id.sequence}, reason, detail)
		}
	}
	t.init()
}
