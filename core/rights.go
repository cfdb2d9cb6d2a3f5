package core

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	dlmv1 "dlm/api/dlm/v1"
)

// Who may do what is decided here, for requests when their entry is applied, for reads when they are answered: both by the state as it is
// then. Without rights everybody may do everything.
//
//	Batch.callers --> caller ---+
//	                            +--> denied --> REASON_DENIED, recorded as any result
//	SetRights --> rights -------+
//
// A session belongs to whoever opened it, and nobody else can act for it (owner.go). Whoever loses a right keeps what is held under it: that he can keep
// alive, release and close. What he waits for is refused. A token that was withdrawn has lost all rights.

// rights are what the last SetRights has left.
type permissions struct {
	version uint64
	text    string
	table   permissionTable // of text
}

// need is what a request takes.
type need struct {
	verb  verb   // 0: nothing
	name  string // of a lock or a file
	whole bool   // all names that begin so
}

func (c *Core) needOf(r *dlmv1.Request) need {
	switch op := r.GetOp().(type) {
	case *dlmv1.Request_SetValue:
		return c.needToUse(op.SetValue.GetLock())
	case *dlmv1.Request_Open:
		return need{verb: verbAny}
	case *dlmv1.Request_Acquire:
		return need{verb: verbOf(op.Acquire.GetMode()), name: op.Acquire.GetLock()}
	case *dlmv1.Request_Revoke:
		return need{verb: verbRevoke, name: op.Revoke.GetLock()}
	case *dlmv1.Request_RevokeSession:
		return need{verb: verbRevoke, whole: true}
	case *dlmv1.Request_Append:
		return need{verb: verbAppend, name: op.Append.GetFile()}
	case *dlmv1.Request_Delete:
		return need{verb: verbAppend, name: op.Delete.GetFile()}
	case *dlmv1.Request_SetLimits, *dlmv1.Request_SetRights:
		return need{verb: verbOperate}
	}
	return need{}
}

// needToUse is what a holder needs for more than renewing and releasing: to change the lock's value,
// or to choose its next holder.
func (c *Core) needToUse(lock string) need {
	if c.version < Version3 {
		return need{}
	}
	return need{verb: verbShare, name: lock}
}

func verbOf(m dlmv1.Mode) verb {
	if m == dlmv1.Mode_MODE_SHARED {
		return verbShare
	}
	return verbAcquire
}

func needOfRead(r *dlmv1.Read) need {
	switch op := r.GetOp().(type) {
	case *dlmv1.Read_GetLock:
		return need{verb: verbRead, name: op.GetLock.GetLock()}
	case *dlmv1.Read_CheckToken:
		return need{verb: verbRead, name: op.CheckToken.GetLock()}
	case *dlmv1.Read_ListLocks:
		return need{verb: verbRead, name: op.ListLocks.GetPrefix(), whole: true}
	case *dlmv1.Read_WatchLocks:
		if op.WatchLocks.GetLock() != "" {
			return need{verb: verbRead, name: op.WatchLocks.GetLock()}
		}
		return need{verb: verbRead, name: op.WatchLocks.GetPrefix(), whole: true}
	case *dlmv1.Read_ListFiles:
		return need{verb: verbRead, name: op.ListFiles.GetPrefix(), whole: true}
	case *dlmv1.Read_ReadFile:
		return need{verb: verbRead, name: op.ReadFile.GetFile()}
	case *dlmv1.Read_ListSessions:
		return need{verb: verbRead, whole: true}
	}
	return need{verb: verbAny}
}

// denied says whether somebody lacks the right to something.
func (c *Core) authorize(caller string, n need) rejection {
	if n.verb == 0 || c.permissions == nil && clientName(caller) == caller {
		return rejection{}
	}
	f := rejection{reason: dlmv1.Reason_REASON_DENIED}
	if f.detail = c.whyTokenInvalid(caller); f.detail != "" {
		return f
	}
	who := clientName(caller)
	if !c.permissions.table.restricts || c.permissions.table.decides(who, n) > 0 {
		return rejection{}
	}
	switch {
	case who == "":
		f.detail = "this cluster has rights, and the server does not know who asks: connect with a certificate or a token"
	case n.verb == verbAny:
		f.detail = fmt.Sprintf("%q has no right to anything here", who)
	case n.verb == verbOperate:
		f.detail = fmt.Sprintf("%q has no right to operate", who)
	case n.whole && n.name == "":
		f.detail = fmt.Sprintf("%q has no right to %s everything", who, n.verb)
	case n.whole:
		f.detail = fmt.Sprintf("%q has no right to %s everything that begins with %q", who, n.verb, n.name)
	default:
		f.detail = fmt.Sprintf("%q has no right to %s %q", who, n.verb, n.name)
	}
	return f
}

// DeniedRead refuses a read to which somebody has no right, and answers GetRights, which depends on who asks. nil: neither.
func (c *Core) DeniedRead(who string, r *dlmv1.Read) *dlmv1.ReadAnswer {
	if op := r.GetGetRights(); op != nil {
		a := &dlmv1.ReadAnswer{Id: r.GetId(), Index: c.index, Stamp: c.now}
		if bad := dlmv1.BadReadText(r); bad != "" {
			a.Reason, a.Detail = dlmv1.Reason_REASON_INVALID, bad
		} else {
			c.getRights(a, who, op)
		}
		return a
	}
	n := needOfRead(r)
	if op := r.GetListHolds(); op != nil {
		n = need{} // what is his he must know of, to give it back
		if c.isForeign(c.sessions.byID[op.GetSession()], who) {
			n = need{verb: verbRead, whole: true}
		}
	}
	f := c.authorize(who, n)
	if f.reason == dlmv1.Reason_REASON_OK {
		return nil
	}
	return &dlmv1.ReadAnswer{Id: r.GetId(), Index: c.index, Stamp: c.now, Reason: f.reason, Detail: f.detail}
}

func (c *Core) getRights(a *dlmv1.ReadAnswer, who string, op *dlmv1.GetRights) {
	f := rejection{}
	if op.GetVerb() == "" || op.GetWho() != "" && op.GetWho() != clientName(who) {
		f = c.authorize(who, need{verb: verbOperate})
	}
	if op.GetWho() != "" {
		who = op.GetWho()
	}
	lapsed := c.whyTokenInvalid(who) != ""
	who = clientName(who)
	v, known := verbs[op.GetVerb()]
	switch {
	case f.reason != dlmv1.Reason_REASON_OK:
	case op.GetVerb() == "":
		a.Rights = c.Rights()
	case !known:
		f = invalid("unknown permission %q: the permissions are %s", op.GetVerb(), verbNames)
	default:
		a.Who, a.Allowed = who, !lapsed
		if c.permissions != nil && c.permissions.table.restricts && !lapsed {
			a.Line = uint64(c.permissions.table.decides(who, need{verb: v, name: op.GetName()}))
			a.Allowed = a.Line > 0
		}
	}
	a.Reason, a.Detail = f.reason, f.detail
}

// Rights are those in force, nil if there are none.
func (c *Core) Rights() *dlmv1.Rights {
	if c.permissions == nil {
		return nil
	}
	return &dlmv1.Rights{Version: c.permissions.version, Text: c.permissions.text}
}

// mostRights is how long the text may be, in bytes.
const mostRights = 256 << 10

// withdrawnBytes is what the word "withdrawn" adds to a token's line. It does not count towards
// mostRights, so that a token can always be withdrawn.
const withdrawnBytes = len(" withdrawn")

func tooManyRights(text string) rejection {
	return invalid("the permissions have %d bytes, at most %d are allowed", len(text), mostRights)
}

// checkRights does not parse the text, which is too much work to do for any client that asks.
func (c *Core) checkRights(m *dlmv1.SetRights) rejection {
	if !m.GetRights().Understood() {
		return unsupported("the permissions have a field that this version does not know")
	}
	text := m.GetRights().GetText()
	if len(text) > 2*mostRights || len(text) > mostRights && c.version < Version3 {
		return tooManyRights(text)
	}
	if bad := dlmv1.FirstBad("rights", text); bad != "" {
		return invalid("%s", bad)
	}
	if c.version < Version3 { // these entries report a syntax error before a missing permission
		_, f := readRights(text)
		return f
	}
	return rejection{}
}

// CheckRights returns why a cluster would refuse a text of rights as invalid, or nil.
func CheckRights(text string) error {
	if _, f := readRights(text); f.reason != dlmv1.Reason_REASON_OK {
		return errors.New(f.detail)
	}
	return nil
}

func readRights(text string) (permissionTable, rejection) {
	table, bad := parseRights(text)
	if bad != "" {
		return table, invalid("%s", bad)
	}
	size := len(text)
	for _, a := range table.tokens.order {
		if a.withdrawn {
			size -= withdrawnBytes
		}
	}
	if size > mostRights {
		return table, tooManyRights(text)
	}
	return table, rejection{}
}

// setRights replaces the rights. Who does so can operate afterwards: so nobody locks the last operator out.
func (c *Core) setRights(s *session, seq uint64, op *dlmv1.SetRights) *dlmv1.Answer {
	table, f := readRights(op.GetRights().GetText())
	if f.reason != dlmv1.Reason_REASON_OK {
		return c.reject(s, seq, f)
	}
	if bad := c.locksOut(&table); bad != "" {
		return c.reject(s, seq, rejection{reason: dlmv1.Reason_REASON_DENIED, detail: bad})
	}
	if has := c.Rights().GetVersion(); op.GetRights().GetVersion() != has {
		return c.reject(s, seq, rejection{
			reason: dlmv1.Reason_REASON_NOT_FOUND,
			detail: fmt.Sprintf("version %d of the rights was to be replaced, and version %d is in force: somebody has changed them meanwhile", op.GetRights().GetVersion(), has),
		})
	}
	before := c.AccessTokens()
	c.permissions = &permissions{version: op.GetRights().GetVersion() + 1, text: op.GetRights().GetText(), table: table}
	c.event(Event{Kind: EventRights, Session: s.id, By: s.id, Why: fmt.Sprintf("version %d", c.permissions.version)})
	c.tokenEvents(s, before, c.AccessTokens())
	c.rejectUnauthorizedWaiters()
	return c.reply(s, seq, dlmv1.Reason_REASON_OK)
}

// locksOut says why the caller could not operate by new rights; "" = he could.
func (c *Core) locksOut(to *permissionTable) string {
	who := clientName(c.caller)
	if to.whyTokenInvalid(c.caller) != "" {
		return fmt.Sprintf("by these rights the token that you use, %q, would no longer count, and nobody may be left who can operate: withdraw it by a certificate or another token", who)
	}
	restricted := c.permissions != nil && c.permissions.table.restricts
	switch {
	case to.decides(who, need{verb: verbOperate}) > 0, !to.restricts && !restricted:
		return ""
	case who == "":
		return "the server does not know who you are, and nobody would be left who can operate: connect with a certificate or a token"
	}
	return fmt.Sprintf("by these rights you, %q, could no longer operate, and nobody may be left who can: add the line '%s operate'", who, who)
}

// refuseWaiters ends the waits of those who have no right any more. Of a queue the last one goes first: nobody who has to go is granted the
// lock on the way. Those who are granted one instead get their tokens in the order of the locks' names: the table's own order is another one
// after a snapshot, so two servers would give different tokens.
func (c *Core) rejectUnauthorizedWaiters() {
	var locks []*lock
	for l := range c.locks.order.all() {
		if l.waiters.n > 0 {
			locks = append(locks, l)
		}
	}
	slices.SortFunc(locks, func(a, b *lock) int { return strings.Compare(a.name, b.name) })
	var gone []*waiter
	for _, l := range locks {
		first := len(gone)
		for w := range l.waiters.all() {
			if c.authorize(w.session.who, need{verb: verbOf(w.mode), name: l.name}).reason != dlmv1.Reason_REASON_OK {
				gone = append(gone, w)
			}
		}
		for i, j := first, len(gone)-1; i < j; i, j = i+1, j-1 {
			gone[i], gone[j] = gone[j], gone[i]
		}
	}
	for _, w := range gone {
		f := c.authorize(w.session.who, need{verb: verbOf(w.mode), name: w.lock.name})
		c.answerWaiter(w, c.reject(w.session, w.sequence, f))
		c.dequeue(w, f.reason)
	}
}

func (e *encoder) rights(c *Core) {
	r := c.Rights()
	e.number(r.GetVersion())
	e.text(r.GetText())
}

func (d *decoder) rights(c *Core) {
	version, text := d.number(), d.text()
	if d.err != nil {
		return
	}
	for s := range c.sessions.order.all() { // all have been read
		c.sessions.setOwner(s, s.who)
	}
	if version == 0 {
		return
	}
	table, bad := parseRights(text)
	if bad != "" {
		d.fail("the permissions: %s", bad)
		return
	}
	c.permissions = &permissions{version: version, text: text, table: table}
}
