package frontend

import (
	"slices"

	dlmv1 "dlm/api/dlm/v1"
)

// seqID identifies a request by its session and sequence number.
type seqID struct{ session, sequence uint64 }

// queuedTable maps each acquire in a lock's queue to the connections that sent it. There may be
// very many, for a long time, so it holds nothing else; the lock table has the rest.
type queuedTable struct {
	firstConn map[seqID]uint64
	more      map[seqID][]uint64 // further connections, after a reconnect
}

func (t *queuedTable) init() { t.firstConn, t.more = map[seqID]uint64{}, map[seqID][]uint64{} }

func (t *queuedTable) has(id identity) bool {
	_, ok := t.firstConn[seqID{id.session, id.sequence}]
	return ok && id.key == ""
}

// add registers a connection for the response.
func (t *queuedTable) add(id seqID, conn uint64, live map[uint64]*conn) {
	first, ok := t.firstConn[id]
	if !ok || first == conn || live[first] == nil {
		t.firstConn[id] = conn
		return
	}
	more := slices.DeleteFunc(t.more[id], func(c uint64) bool { return live[c] == nil || c == conn })
	t.more[id] = append(more, conn)
}

// conns returns the registered connections; some may have closed.
func (t *queuedTable) conns(id seqID) []uint64 {
	first, ok := t.firstConn[id]
	if !ok {
		return nil
	}
	return append([]uint64{first}, t.more[id]...)
}

func (t *queuedTable) remove(id seqID) {
	delete(t.firstConn, id)
	delete(t.more, id)
}

// enqueued moves an applied request without a response to the queued table.
func (f *Frontend) enqueued(p *pending) {
	f.requests.remove(p)
	for _, c := range p.conns {
		f.queued.add(seqID{p.id.session, p.id.sequence}, c, f.conns.live)
	}
}

// refuseQueued refuses a request that has the identity of a queued acquire but differs from it.
func (f *Frontend) refuseQueued(conn uint64, r *dlmv1.Request) {
	if current, ok := f.core.SessionInstance(r.GetSession()); !ok || r.GetInstance() != current {
		f.refuse(conn, r, dlmv1.Reason_REASON_OVERLOADED,
			"a request from the previous instance with this sequence number is still queued")
		return
	}
	f.refuse(conn, r, dlmv1.Reason_REASON_SEQUENCE_REUSED,
		"a different request with the same sequence number or key is queued")
}

// refuseAll refuses every queued acquire, in order of session and sequence. They keep their places
// in the lock queues.
func (t *queuedTable) refuseAll(f *Frontend, reason dlmv1.Reason, detail string) {
	for _, id := range sortedIDs(t.firstConn) {
		for _, c := range t.conns(id) {
			f.refuse(c, &dlmv1.Request{Session: id.session, Sequence: id.sequence}, reason, detail)
		}
	}
	t.init()
}
