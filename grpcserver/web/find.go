package web

import (
	"slices"
	"strconv"
	"strings"

	dlmv1 "dlm/api/dlm/v1"
)

// This file lists and searches locks and sessions. The lock table only looks up locks by prefix. Other
// searches filter its pages here. They read scanPage items at a time, and at most scanMost.
const (
	scanPage = 1000
	scanMost = 200_000
)

type locksIn struct {
	pageIn
	Find    string `json:"find" doc:"Return only locks with this text in their name, in a held slot's name or in a holder's or waiter's label or principal, or locks of the session with this ID."`
	Waiters number `json:"waiters" doc:"Return only locks with at least this many waiters."`
	readableIn
	Parties number `json:"parties" doc:"With readable: list at most this many holders, and as many waiters, of each lock, up to 1000. find searches only those."`
}

func (in *locksIn) fits(l *dlmv1.LockInfo) bool {
	if uint64(len(l.GetWaiters()))+l.GetUnlistedWaiters() < uint64(in.Waiters) && !l.GetMore() {
		return false
	}
	return contains(l.GetLock(), in.Find) ||
		slices.ContainsFunc(l.GetHolders(), in.findsHolder) ||
		slices.ContainsFunc(l.GetWaiters(), func(x *dlmv1.Waiter) bool { return isOf(x, in.Find) })
}

func (in *locksIn) findsHolder(x *dlmv1.Holder) bool {
	return isOf(x, in.Find) || namesContain(x.GetSlots(), in.Find)
}

func namesContain(slots []*dlmv1.SlotRange, find string) bool {
	inName := func(r *dlmv1.SlotRange) bool { return contains(r.GetNamed().GetName(), find) }
	return dlmv1.HasNames(slots) && slices.ContainsFunc(slots, inName)
}

// marked describes a lock, and marks the holders and waiters that the search has found.
func (in *locksIn) marked(l *dlmv1.LockInfo, stamp uint64) lockInfo {
	v := lockOf(l, stamp)
	if in.Find == "" {
		return v
	}
	for i, x := range l.GetHolders() {
		v.Holders[i].Found = in.findsHolder(x)
	}
	for i, x := range l.GetWaiters() {
		v.Waiters[i].Found = isOf(x, in.Find)
	}
	return v
}

func contains(text, find string) bool {
	return strings.Contains(strings.ToLower(text), strings.ToLower(find))
}

// isOf reports whether the session of a holder, waiter or session record matches the search text.
func isOf(x interface {
	GetLabel() string
	GetWho() string
	GetSession() uint64
}, find string,
) bool {
	return contains(x.GetLabel(), find) || contains(x.GetWho(), find) || strconv.FormatUint(x.GetSession(), 10) == find
}

// foundBytes ends a search early if its results are large, as the lock table ends a page.
const foundBytes = 512 << 10

func (h *Handler) locks(c *call, in *locksIn) (*locksOut, error) {
	list := &dlmv1.ListLocks{Prefix: in.Prefix, After: in.After, Limit: uint64(in.Limit)}
	read := &dlmv1.Read{Op: &dlmv1.Read_ListLocks{ListLocks: list}}
	if in.Readable {
		read = browse(&dlmv1.Browse{View: &dlmv1.Browse_Locks{Locks: list}, Parties: uint64(in.Parties)})
	} else if in.Parties != 0 {
		return nil, invalid("parties needs readable=true")
	}
	out := &locksOut{Locks: []lockInfo{}}
	bytes := 0
	return out, scan(uint64(in.Limit), in.Find != "" || in.Waiters > 0, func(limit uint64) (n int, more bool, err error) {
		list.Limit = limit
		a, err := h.Calls.Query(c, read)
		if err != nil {
			return 0, false, err
		}
		out.Next, out.Now = "", h.now()
		for i, l := range a.GetLocks() {
			list.After = l.GetLock()
			if !in.fits(l) {
				continue
			}
			out.Locks = append(out.Locks, in.marked(l, a.GetStamp()))
			bytes += l.SizeVT()
			enough := full(len(out.Locks), in.Limit) || bytes > foundBytes
			if enough && (a.GetMore() || i+1 < len(a.GetLocks())) {
				out.Next = list.After
				return len(a.GetLocks()), false, nil
			}
		}
		if a.GetMore() {
			out.Next = list.After
		}
		return len(a.GetLocks()), a.GetMore(), nil
	})
}

// scan calls next for page after page, until next reports no more or scanMost items were scanned.
// Without a search, it reads only one page.
func scan(limit uint64, search bool, next func(limit uint64) (n int, more bool, err error)) error {
	if !search {
		_, _, err := next(limit)
		return err
	}
	for scanned := 0; ; {
		n, more, err := next(scanPage)
		if scanned += n; err != nil || !more || n == 0 || scanned >= scanMost {
			return err
		}
	}
}

// full reports whether n results reach the requested limit.
func full(n int, limit number) bool {
	const standard = 100 // the lock table's default limit
	if limit == 0 {
		limit = standard
	}
	return uint64(n) >= uint64(min(limit, scanPage))
}

type sessionsIn struct {
	After number `json:"after" doc:"Start after this session ID. Pass next from the previous page."`
	Limit number `json:"limit" doc:"Maximum number of results. Default 100, at most 1000."`
	Find  string `json:"find" doc:"Return only sessions with this text in their label or principal, or with this ID."`
	readableIn
}

func (h *Handler) sessions(c *call, in *sessionsIn) (*sessionsOut, error) {
	list := &dlmv1.ListSessions{After: uint64(in.After)}
	read := &dlmv1.Read{Op: &dlmv1.Read_ListSessions{ListSessions: list}}
	if in.Readable {
		read = browse(&dlmv1.Browse{View: &dlmv1.Browse_Sessions{Sessions: list}})
	}
	out := &sessionsOut{Sessions: []sessionInfo{}}
	return out, scan(uint64(in.Limit), in.Find != "", func(limit uint64) (n int, more bool, err error) {
		list.Limit = limit
		a, err := h.Calls.Query(c, read)
		if err != nil {
			return 0, false, err
		}
		out.Next, out.Partial = 0, a.GetBrowse().GetPartial()
		for i, s := range a.GetSessions() {
			list.After = s.GetSession()
			if !isOf(s, in.Find) {
				continue
			}
			out.Sessions = append(out.Sessions, sessionOf(s, a.GetStamp()))
			if full(len(out.Sessions), in.Limit) && (a.GetMore() || i+1 < len(a.GetSessions())) {
				out.Next = list.After
				return len(a.GetSessions()), false, nil
			}
		}
		if a.GetMore() {
			out.Next = list.After
		}
		return len(a.GetSessions()), a.GetMore(), nil
	})
}
