package model

import (
	"cmp"
	"slices"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/sim/internal/observe"
)

type readOn struct{ conn, id uint64 }

type arrivedRead struct {
	read *dlmv1.Read
	date uint64 // of its first copy on the connection
}

// anySuffix turns a prefix into a name that only a permission for the whole prefix covers.
const anySuffix = "\x00"

// SentRead checks that a read was allowed or denied correctly.
func (d *Denials) SentRead(on observe.Connection, a *dlmv1.ReadAnswer) {
	denied := a.GetReason() == dlmv1.Reason_REASON_DENIED
	if a.GetIndex() == 0 && !denied {
		return
	}
	arrived := d.reads[readOn{on.ID, a.GetId()}]
	date := on.Date
	if !denied {
		date = arrived.date // the token may have expired while the server read a file
	}
	by := d.log.credentialAt(on.Caller, a.GetIndex(), date)
	if by.rights != "" {
		d.log.report.Checked("G6 rights to read")
	}
	if may := d.log.mayRead(by, arrived.read, a.GetIndex()); may == denied {
		d.log.report.Fail("G6", "a read at position %d is answered %v to %q, whose right to it is %v: %v",
			a.GetIndex(), a.GetReason(), on.Caller, may, arrived.read)
	}
}

func (l *Log) mayRead(by credential, r *dlmv1.Read, index uint64) bool {
	if by.expired() && !l.readsOwnWork(by.caller, r, index) {
		return false
	}
	if op := r.GetListHolds(); op != nil {
		owner, exists := l.ownerAt(op.GetSession(), index)
		if !exists || !by.isForeignTo(owner) {
			return true
		}
	}
	if by.withdrawn() {
		return false
	}
	if !restricts(by.rights) {
		return true
	}
	verbs := []string{"acquire", "share", "read", "append", "pools", "operate"}
	name := nameRead(r)
	if name == "" {
		verbs = []string{"any"}
	}
	return slices.ContainsFunc(verbs, func(verb string) bool {
		return allowedBy(by.rights, clientName(by.caller), verb, name)
	})
}

// nameRead returns the name for which a read needs a permission, or "" if any permission suffices.
func nameRead(r *dlmv1.Read) string {
	switch op := r.GetOp().(type) {
	case *dlmv1.Read_GetLock:
		return op.GetLock.GetLock()
	case *dlmv1.Read_CheckToken:
		return op.CheckToken.GetLock()
	case *dlmv1.Read_ReadFile:
		return op.ReadFile.GetFile()
	case *dlmv1.Read_ListPools:
		return op.ListPools.GetPool()
	case *dlmv1.Read_WatchLocks:
		return cmp.Or(op.WatchLocks.GetLock(), op.WatchLocks.GetPrefix()+anySuffix)
	case *dlmv1.Read_ListHistory:
		return cmp.Or(op.ListHistory.GetLock(), op.ListHistory.GetPrefix()+anySuffix)
	case *dlmv1.Read_ListLocks:
		return op.ListLocks.GetPrefix() + anySuffix
	case *dlmv1.Read_ListFiles:
		return op.ListFiles.GetPrefix() + anySuffix
	case *dlmv1.Read_ListSessions, *dlmv1.Read_ListHolds:
		return anySuffix
	}
	return ""
}

// readsOwnWork reports whether a read concerns a session that remembers the caller's token. An
// expired token may read nothing else.
func (l *Log) readsOwnWork(caller string, r *dlmv1.Read, index uint64) bool {
	remembers := func(session uint64) bool {
		owner, exists := l.ownerAt(session, index)
		return exists && owner == caller
	}
	hasSession := slices.ContainsFunc(l.Sessions, func(s *Session) bool { return remembers(s.ID) })
	lock := nameRead(r)
	switch op := r.GetOp().(type) {
	case *dlmv1.Read_GetStatus, *dlmv1.Read_ListMembers:
		return hasSession
	case *dlmv1.Read_ListHolds:
		owner, exists := l.ownerAt(op.ListHolds.GetSession(), index)
		return !exists || owner == caller
	case *dlmv1.Read_ReadFile:
		file := l.fileAt(op.ReadFile.GetFile(), index)
		if file == nil {
			return hasSession
		}
		lock = file.Lock
	}
	i := slices.IndexFunc(l.Locks, func(k *lockState) bool { return k.Name == lock })
	if i < 0 {
		return false
	}
	state := l.Locks[i].At(index)
	return slices.ContainsFunc(state.holds, func(h holdState) bool { return remembers(h.Session) }) ||
		slices.ContainsFunc(state.waits, func(w waiter) bool { return remembers(w.session) })
}
