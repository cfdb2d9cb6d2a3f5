package core

import (
	"encoding/binary"
	"slices"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core/internal/permission"
	"dlm/core/internal/reject"
	"dlm/core/internal/request"
)

const (
	defaultPageItems = 100
	maxPageItems     = 1000

	// The next three limits are estimates, and a response may exceed them by one item. It still stays
	// below the 4 MiB that a message may have.

	// pageBytes ends a page early if its items are large.
	pageBytes = 256 << 10
	// listedLockBytes limits the holders and waiters of each lock in a page.
	listedLockBytes = 1 << 20
	// responseBytes limits a response about a single lock or session.
	responseBytes = 3 << 20

	// maxReadBytes limits what one ReadFile may request.
	maxReadBytes = 256 << 10
)

// readAnswer starts the response to a read.
func (c *Core) readAnswer(r *dlmv1.Read) *dlmv1.ReadAnswer {
	return &dlmv1.ReadAnswer{Id: r.GetId(), Index: c.index, Stamp: c.now}
}

// checkReadEncoding rejects strings that are not UTF-8, because a response could not repeat them.
func checkReadEncoding(r *dlmv1.Read) reject.Rejection {
	if problem := dlmv1.BadReadText(r); problem != "" {
		return reject.Invalid("%s", problem)
	}
	return reject.Rejection{}
}

// Read answers a read from the state as of the last applied entry. The caller adds what core does not
// have: the contents for ReadFile, and the server's own fields for GetStatus.
func (c *Core) Read(r *dlmv1.Read) *dlmv1.ReadAnswer {
	return c.readVisible(r, func(string) bool { return true })
}

// readVisible answers a read. Its listings of pools and of the history, and its explanations of waits,
// include only the names for which visible is true.
func (c *Core) readVisible(r *dlmv1.Read, visible func(name string) bool) *dlmv1.ReadAnswer {
	a := c.readAnswer(r)
	f := checkReadEncoding(r)
	if f.Reason == dlmv1.Reason_REASON_OK {
		f = c.read(a, r, visible)
	}
	a.Reason, a.Detail, a.Limit = f.Reason, f.Detail.String(), f.Limit
	return a
}

// Scanned returns the number of records that reads have visited so far. A read may visit many and
// return none, so the size of the responses alone does not measure their cost.
func (c *Core) Scanned() uint64 { return c.scanned }

// read fills in the response, or rejects the read.
func (c *Core) read(a *dlmv1.ReadAnswer, r *dlmv1.Read, visible func(name string) bool) (f reject.Rejection) {
	switch op := r.GetOp().(type) {
	case *dlmv1.Read_GetLock:
		f = c.getLock(a, op.GetLock, visible)
	case *dlmv1.Read_ListLocks:
		f = c.listLocks(a, op.ListLocks)
	case *dlmv1.Read_ListSessions:
		f = c.listSessions(a, op.ListSessions)
	case *dlmv1.Read_CheckToken:
		f = c.checkToken(a, op.CheckToken)
	case *dlmv1.Read_ListFiles:
		f = c.listFiles(a, op.ListFiles)
	case *dlmv1.Read_ReadFile:
		f = c.readFile(a, op.ReadFile)
	case *dlmv1.Read_GetStatus:
		a.Status = c.status()
	case *dlmv1.Read_ListHolds:
		c.listHolds(a, op.ListHolds)
	case *dlmv1.Read_WatchLocks:
		f = c.checkWatch(op.WatchLocks)
	case *dlmv1.Read_ListPools:
		f = c.listPools(a, op.ListPools, visible)
	case *dlmv1.Read_ListHistory:
		f = c.listHistory(a, op.ListHistory, visible)
	default:
		f = reject.Unsupported("the read has no operation that this version supports")
	}
	return f
}

func (c *Core) getLock(a *dlmv1.ReadAnswer, op *dlmv1.GetLock, visible func(name string) bool) reject.Rejection {
	f := c.checker().Lock(op.GetLock())
	switch {
	case f.Reason != dlmv1.Reason_REASON_OK:
	case op.GetExplain():
		a.Lock, _ = c.lockInfo(op, responseBytes-maxExplainBytes, true)
		c.newExplainer(visible).explainListed(a.Lock, op)
		c.addFailedTry(a.Lock, c.locks.byName[op.GetLock()])
	default:
		a.Lock, _ = c.lockInfo(op, responseBytes, true)
	}
	return f
}

// pageLimit returns the number of items in a page.
func pageLimit(asked uint64) (int, reject.Rejection) {
	if asked == 0 {
		return defaultPageItems, reject.Rejection{}
	}
	return int(min(asked, maxPageItems)), request.CheckSize("limit", asked, maxPageItems)
}

func (c *Core) listLocks(a *dlmv1.ReadAnswer, op *dlmv1.ListLocks) reject.Rejection {
	n, f := pageLimit(op.GetLimit())
	if f.Reason != dlmv1.Reason_REASON_OK {
		return f
	}
	locks := c.locks.names.page(op.GetPrefix(), op.GetAfter(), n+1, &c.scanned)
	bytes := 0
	for _, l := range locks {
		if len(a.Locks) == n || bytes > pageBytes {
			a.More = true
			break
		}
		info, size := c.lockInfo(&dlmv1.GetLock{Lock: l.name}, listedLockBytes, true)
		a.Locks = append(a.Locks, info)
		bytes += size
	}
	return reject.Rejection{}
}

// listHolds lists a session's holds. A client uses it for those that did not fit into the response to
// its Attach.
func (c *Core) listHolds(a *dlmv1.ReadAnswer, op *dlmv1.ListHolds) {
	s := c.sessions.byID[op.GetSession()]
	if s == nil {
		return
	}
	if op.GetExpiring() {
		c.listExpiring(a, s)
		return
	}
	first := s.holds.First
	if after := op.GetAfter(); after != nil {
		if h := c.locks.byName[after.GetLock()].byToken(s, after.GetToken()); h != nil {
			first = h.inSession.Next
		}
		for ; first != nil && first.token <= after.GetToken(); first = first.inSession.Next {
			c.scanned++
		}
	}
	a.Holds, a.More = c.holdsFrom(first, pageBytes)
}

// holdsFrom lists a session's valid holds, starting at first, up to about maxBytes.
func (c *Core) holdsFrom(first *hold, maxBytes int) (holds []*dlmv1.Hold, more bool) {
	bytes := 0
	for h := first; h != nil; h = h.inSession.Next {
		c.scanned++
		if h.revoked {
			continue
		}
		if bytes > maxBytes {
			return holds, true
		}
		holds = append(holds, c.adoptedHoldMessage(h))
		bytes += len(h.lock.name) + h.slotsBytes() + 32
		if holds[len(holds)-1].MinHoldNanos != 0 {
			bytes += 24
		}
	}
	return holds, false
}

func (c *Core) listSessions(a *dlmv1.ReadAnswer, op *dlmv1.ListSessions) reject.Rejection {
	n, f := pageLimit(op.GetLimit())
	if f.Reason != dlmv1.Reason_REASON_OK {
		return f
	}
	bytes := 0
	for s := c.sessionAfter(op.GetAfter()); s != nil; s = s.link.Next {
		c.scanned++
		if len(a.Sessions) == n || bytes > pageBytes {
			a.More = true
			break
		}
		bytes += len(s.label) + len(s.who) + 64
		a.Sessions = append(a.Sessions, sessionInfo(s))
	}
	return reject.Rejection{}
}

func sessionInfo(s *session) *dlmv1.SessionInfo {
	return &dlmv1.SessionInfo{
		Session: s.id, Label: s.label, Who: permission.ClientName(s.who), Instance: s.instance,
		TtlNanos: s.ttl, Opened: s.opened, SessionDeadline: s.deadline(),
		Holds: uint64(s.holds.Len), Waits: uint64(s.waits.Len), Revoked: s.revoked,
	}
}

// sessionAfter returns the first session with a greater ID. Usually the session with this ID or a
// slightly lower one is still open, which avoids scanning from the start.
func (c *Core) sessionAfter(id uint64) *session {
	const maxProbes = 4096
	first := c.sessions.order.First
	for probe := id; probe > 0 && id-probe < maxProbes; probe-- {
		if s := c.sessions.byID[probe]; s != nil {
			return s.link.Next
		}
	}
	for ; first != nil && first.id <= id; first = first.link.Next {
		c.scanned++
	}
	return first
}

// checkToken reports whether a token belongs to a valid hold. If not, it describes the lock instead.
func (c *Core) checkToken(a *dlmv1.ReadAnswer, op *dlmv1.CheckToken) reject.Rejection {
	if f := c.checker().Lock(op.GetLock()); f.Reason != dlmv1.Reason_REASON_OK {
		return f
	}
	if l := c.locks.byName[op.GetLock()]; l != nil {
		for h := range l.holds.All() {
			if h.token == op.GetToken() && !h.revoked {
				a.Current = true
				return reject.Rejection{}
			}
		}
	}
	a.Lock, _ = c.lockInfo(&dlmv1.GetLock{Lock: op.GetLock()}, responseBytes, true)
	return reject.Rejection{}
}

// fileInfo describes a file. The reported ID depends on the cluster's ID, so that a reader notices a
// restore: the restored cluster numbers its files as the old one did, but may append different bytes to
// them.
func (c *Core) fileInfo(f *file) *dlmv1.FileInfo {
	id := binary.BigEndian.Uint64(c.clusterID[:]) + f.ID
	return &dlmv1.FileInfo{File: f.Name, Lock: f.Lock, Length: f.Length, Checksum: f.CRC, Id: id}
}

func (c *Core) listFiles(a *dlmv1.ReadAnswer, op *dlmv1.ListFiles) reject.Rejection {
	n, f := pageLimit(op.GetLimit())
	if f.Reason != dlmv1.Reason_REASON_OK {
		return f
	}
	bytes := 0
	for _, f := range c.files.names.Page(op.GetPrefix(), op.GetAfter(), n+1, &c.scanned) {
		if len(a.Files) == n || bytes > pageBytes {
			a.More = true
			break
		}
		a.Files = append(a.Files, c.fileInfo(f))
		bytes += len(f.Name) + len(f.Lock) + 32
	}
	return reject.Rejection{}
}

func (c *Core) readFile(a *dlmv1.ReadAnswer, op *dlmv1.ReadFile) reject.Rejection {
	if f := c.checker().Name("file", op.GetFile()); f.Reason != dlmv1.Reason_REASON_OK {
		return f
	}
	if f := request.CheckSize("bytes", op.GetBytes(), maxReadBytes); f.Reason != dlmv1.Reason_REASON_OK {
		return f
	}
	f := c.files.byName[op.GetFile()]
	if f == nil {
		return reject.New(dlmv1.Reason_REASON_NOT_FOUND, "there is no file %q", op.GetFile())
	}
	a.Files = []*dlmv1.FileInfo{c.fileInfo(f)}
	return reject.Rejection{}
}

func (c *Core) status() *dlmv1.Status {
	return &dlmv1.Status{
		ClusterId: slices.Clone(c.clusterID[:]), Index: c.index,
		Sessions: uint64(len(c.sessions.byID)), Locks: uint64(len(c.locks.byName)),
		Waiters: uint64(c.waiting), Files: uint64(len(c.files.byName)),
		LastToken: c.lastToken, Limits: request.MergeLimits(c.limits, nil),
	}
}
