package listener

import (
	"bytes"
	"encoding/binary"
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/wire"
)

// After a failover, the former leader's clients, which may hold locks, compete for the new leader's
// connections with clients that have no session. The node refuses a client without a session at its
// first request, but until a round trip after that, the client occupies a connection. So at the
// connection limit, a connection that may be a lock holder's evicts one that has shown no session.

// Reserve sets whether the clients of a former leader are expected.
func (m *Mux) Reserve(on bool) { m.reserves.Store(on) }

// evictOne closes an arbitrary connection in the set, and returns false if the set is empty. The caller
// holds mu.
func (m *Mux) evictOne(of map[*Conn]bool) bool {
	for c := range of {
		m.forget(c)
		_ = c.Conn.Close()
		return true
	}
	return false
}

// takeResume removes a wire.Resume, which says that the client has a session, from the bytes that came
// with a raw TCP client's preface. With a Resume, a connection beyond the limit may evict one without a
// session. Without a Resume, the connection may itself be evicted later.
func (m *Mux) takeResume(c *Conn) {
	var resumes bool
	c.unread, resumes = cutResume(c.unread)
	mayEvict := resumes && c.refused == nil && m.reserves.Load()
	m.mu.Lock()
	defer m.mu.Unlock()
	_, open := m.conns[c]
	switch {
	case !open:
	case !resumes && !c.overflow:
		m.sessionless[c] = true
		c.sessionless.Store(true)
	case mayEvict && c.overflow && m.evictOne(m.sessionless):
		m.leaveOverflow(c)
		c.overflow = false
		_ = c.SetDeadline(time.Now().Add(ConnectTimeout))
	}
}

// cutResume removes a final wire.Resume. The same bytes inside another message are its data.
func cutResume(sent []byte) (rest []byte, found bool) {
	before, found := bytes.CutSuffix(sent, []byte(wire.Resume))
	if !found || !areWholeMessages(before) {
		return sent, false
	}
	return before, true
}

func areWholeMessages(b []byte) bool {
	const header = 5 // kind(1) length(4)
	for len(b) >= header {
		size := header + uint64(binary.BigEndian.Uint32(b[1:]))
		if size > uint64(len(b)) {
			return false
		}
		b = b[size:]
	}
	return len(b) == 0
}

// noteFrame protects a connection from eviction once it has carried a request of a session.
func (c *Conn) noteFrame(f *dlmv1.ClientFrame) {
	ofSession := func(r *dlmv1.Request) bool { return r.GetSession() != 0 }
	if !c.sessionless.Load() || !slices.ContainsFunc(f.GetRequests(), ofSession) {
		return
	}
	c.sessionless.Store(false)
	c.mux.mu.Lock()
	defer c.mux.mu.Unlock()
	delete(c.mux.sessionless, c)
}
