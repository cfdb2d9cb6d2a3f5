package check

import (
	"slices"
	"strings"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/sim/plan"
)

// logRights holds the permissions according to the log. Their text is parsed again for each check.
type logRights struct {
	Version uint64 // 0 = there are none
	text    string
	caller  string // of the request
	paces   map[string]*requestCount
	former  []pastRights
}

// pastRights holds the permissions that were in force from a log index on.
type pastRights struct {
	index uint64
	text  string
}

func (l *logRights) change(index uint64, text string) {
	l.Version, l.text = l.Version+1, text
	l.former = append(l.former, pastRights{index, text})
}

// MayRead checks that a read was allowed or denied correctly. If it was denied, there is nothing
// else to check.
func (l *LogChecker) MayRead(client int, r *dlmv1.Read, a *dlmv1.ReadAnswer) (denied bool) {
	text, some := "", false
	for _, p := range l.Rights.former {
		if p.index <= a.GetIndex() {
			text, some = p.text, true
		}
	}
	denied = a.GetReason() == dlmv1.Reason_REASON_DENIED
	if a.GetIndex() == 0 || !some && !denied {
		return denied
	}
	name := ""
	switch op := r.GetOp().(type) {
	case *dlmv1.Read_GetLock:
		name = op.GetLock.GetLock()
	case *dlmv1.Read_CheckToken:
		name = op.CheckToken.GetLock()
	case *dlmv1.Read_ListLocks:
		name = op.ListLocks.GetPrefix()
	case *dlmv1.Read_ListHistory:
		name = op.ListHistory.GetLock() + op.ListHistory.GetPrefix() // one of them is empty
	case *dlmv1.Read_ListFiles:
		name = op.ListFiles.GetPrefix()
	case *dlmv1.Read_ReadFile:
		name = op.ReadFile.GetFile()
	case *dlmv1.Read_ListSessions:
	default:
		return denied
	}
	who, may := plan.CallerName(client), !restricts(text)
	if denied && strings.Contains(a.GetDetail(), "the token of") { // of the connection, which has brought the answer
		return denied
	}
	for _, verb := range []string{"acquire", "share", "read", "append"} {
		may = may || allowedBy(text, who, verb, name)
	}
	may = may || allowedBy(text, who, "operate", "")
	l.w.Checked("G6 rights to read")
	if may == denied {
		l.w.Fail("G6", "a read at position %d is answered %v to %q, whose right to it is %v: %v", a.GetIndex(), a.GetReason(), who, may, r)
	}
	return denied
}

// allows says whether who may do it.
func (l *logRights) allows(who, verb, name string) bool {
	if l.Version == 0 || verb == "" {
		return true
	}
	return !lapsed(l.text, who) && (!restricts(l.text) || allowedBy(l.text, named(who), verb, name))
}

func allowedBy(text, who, verb, name string) bool {
	for _, line := range strings.Split(text, "\n") {
		f := strings.Fields(line)
		if who == "" || len(f) < 2 || f[0] != who && f[0] != "*" || f[1] == "quota" || f[1] == "token" {
			continue
		}
		for _, has := range strings.Split(f[1], ",") {
			switch {
			case verb == "any", has == "operate" && (verb == "operate" || verb == "revoke"):
				return true
			case has != verb && !(has == "acquire" && verb == "share"):
				continue
			}
			for _, n := range f[2:] {
				if n == name || strings.HasSuffix(n, "*") && strings.HasPrefix(name, n[:len(n)-1]) {
					return true
				}
			}
		}
	}
	return false
}

func verbFor(shared bool) string {
	if shared {
		return "share"
	}
	return "acquire"
}

// mayAsk says whether the caller has the right to what he asks for.
func (l *LogChecker) mayAsk(r *dlmv1.Request) bool {
	verb, name := "", ""
	switch op := r.GetOp().(type) {
	case *dlmv1.Request_Open:
		verb = "any"
	case *dlmv1.Request_Acquire:
		verb, name = verbFor(op.Acquire.GetMode() == dlmv1.Mode_MODE_SHARED), op.Acquire.GetLock()
	case *dlmv1.Request_Append:
		verb, name = "append", op.Append.GetFile()
	case *dlmv1.Request_Delete:
		verb, name = "append", op.Delete.GetFile()
	case *dlmv1.Request_Revoke:
		verb, name = "revoke", op.Revoke.GetLock()
	case *dlmv1.Request_RevokeSession:
		verb = "revoke"
	case *dlmv1.Request_SetLimits, *dlmv1.Request_SetRights:
		verb = "operate"
	}
	if verb != "" {
		l.tooFast(r)
	}
	l.w.Checked("G6 rights")
	if op := r.GetSetValue(); op != nil {
		return l.mayUse(op.GetLock())
	}
	return l.Rights.allows(l.Rights.caller, verb, name)
}

// mayUse says whether the caller may do more with a lock than renew and release it.
func (l *LogChecker) mayUse(lock string) bool {
	return l.version < core.Version3 || l.Rights.allows(l.Rights.caller, "share", lock)
}

// strange says whether the caller acts for a session that is another's.
func (l *LogChecker) strange(s *LogSession) bool {
	if l.Rights.Version == 0 || s == nil || s.Ended {
		return false
	}
	text, caller := l.Rights.text, l.Rights.caller
	switch {
	case l.version < core.Version3:
		return s.who != "" && named(s.who) != named(caller) && (restricts(text) || lapsed(text, caller))
	case lapsed(text, caller):
		l.w.Checked("G6 withdrawn tokens")
		return s.who != caller
	}
	return named(s.who) != named(caller) && (restricts(text) || strings.Contains(text, " quota "))
}

// stranger judges what is answered to somebody who acts for another's session.
func (l *LogChecker) stranger(s *LogSession, r *dlmv1.Request, a *dlmv1.Answer) {
	if a.GetReason() != dlmv1.Reason_REASON_DENIED {
		l.w.Fail("G6", "position %d: %q acts for session %d, which is that of %q, and is answered %v: %v", l.Index, l.Rights.caller, s.ID, s.who, a.GetReason(), r)
	}
}

func (l *LogChecker) expectRights(op *dlmv1.SetRights) dlmv1.Reason {
	text, caller := op.GetRights().GetText(), l.Rights.caller
	free := !restricts(text) && !restricts(l.Rights.text)
	switch {
	case lapsed(text, caller), !free && !allowedBy(text, named(caller), "operate", ""):
		return dlmv1.Reason_REASON_DENIED
	case op.GetRights().GetVersion() != l.Rights.Version:
		return dlmv1.Reason_REASON_NOT_FOUND
	}
	return dlmv1.Reason_REASON_OK
}

// entitled: nobody has been granted a lock, or waits for one, in this entry who has no right to it.
func (l *LogChecker) entitled(reqs []*dlmv1.Request) {
	if l.Rights.Version == 0 || !slices.ContainsFunc(reqs, func(r *dlmv1.Request) bool { return r.GetSetRights() != nil }) {
		return
	}
	for _, k := range l.Locks {
		for _, w := range k.queue {
			l.w.Checked("G6 rights of waiters")
			if who := l.Session(w.session).who; !l.Rights.allows(who, verbFor(w.shared), k.Name) {
				l.w.Fail("G6", "position %d: (%d, %d) still waits for %q, to which %q has lost the right", l.Index, w.session, w.sequence, k.Name, who)
			}
		}
	}
}

// granted is asked for each grant: also for one that somebody has waited for.
func (l *LogChecker) granted(k *logLock, s *LogSession, h *logHold) {
	if !l.Rights.allows(s.who, verbFor(h.shared), k.Name) {
		l.w.Fail("G6", "position %d: %q is granted to session %d, and %q has no right to it", l.Index, k.Name, s.ID, s.who)
	}
}
