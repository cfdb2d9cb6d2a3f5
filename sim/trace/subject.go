package trace

import (
	"slices"
	"strconv"
	"strings"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/sim/internal/model"
)

// tagMentions adds the subjects that the text of a failure names: `token 7`, `session 7`, `client 7`,
// `position 7`, `(session, sequence)`, and quoted locks and files. Checkers must use these forms.
func (e *Event) tagMentions(text string, t *Tracer) {
	for _, n := range mentions(text) {
		switch n.word {
		case "token", "tokens":
			addTo(&e.Tokens, n.number)
			e.Causes = append(e.Causes, t.tokenEvents(n.number)...)
		case "session", "sessions":
			addTo(&e.Sessions, n.number)
		case "client":
			if e.Client < 0 {
				e.Client = int(n.number)
			}
		case "position":
			e.Index = n.number
			e.Causes = append(e.Causes, t.entries[n.number].event)
		case "(":
			addTo(&e.Sessions, n.number)
			k := requestKey{session: n.number, sequence: n.second}
			e.Causes = append(e.Causes, t.answers[k], t.requests[k])
		case `"`:
			addTo(&e.Locks, n.text)
		}
	}
	for _, id := range slices.Clone(e.Causes) {
		if c := t.rec.Event(id); c != nil && len(e.Locks) == 0 && c.Kind == KindGrant {
			addTo(&e.Locks, c.Locks...)
		}
	}
}

// tokenEvents returns the newest event of each claim on a token, and the token's grant.
func (t *Tracer) tokenEvents(token uint64) (ids []uint64) {
	for _, b := range t.claims {
		if b.Token == token {
			ids = append(ids, b.event)
		}
	}
	return append(ids, t.grants[token])
}

// mention is something that a text names.
type mention struct {
	word           string
	number, second uint64
	text           string
}

// mentions finds the subjects in a text. A keyword precedes its number.
func mentions(text string) (found []mention) {
	fields := strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(" ,\n:;", r) })
	for i, f := range fields {
		if f[0] == '"' && len(f) > 2 {
			if q, _, ok := strings.Cut(f[1:], `"`); ok {
				found = append(found, mention{word: `"`, text: q})
			}
		}
		if f[0] == '(' && i+1 < len(fields) {
			a, errA := strconv.ParseUint(f[1:], 10, 64)
			b, errB := strconv.ParseUint(strings.TrimRight(fields[i+1], ".)"), 10, 64)
			if errA == nil && errB == nil {
				found = append(found, mention{word: "(", number: a, second: b})
			}
		}
		if i+1 == len(fields) {
			break
		}
		word := strings.TrimLeft(f, "(")
		if n, err := strconv.ParseUint(strings.TrimRight(fields[i+1], ".)"), 10, 64); err == nil {
			switch word {
			case "token", "tokens", "session", "sessions", "client", "position":
				found = append(found, mention{word: word, number: n})
			}
		}
	}
	return found
}

// tagRequest adds a request's sessions, locks and tokens to the event.
func (e *Event) tagRequest(r *dlmv1.Request) {
	addTo(&e.Sessions, r.GetSession())
	switch op := r.GetOp().(type) {
	case *dlmv1.Request_Acquire:
		for _, name := range model.LocksOf(op.Acquire) {
			addTo(&e.Locks, name)
		}
		addTo(&e.Tokens, op.Acquire.GetReplaces())
	case *dlmv1.Request_Release:
		addTo(&e.Locks, op.Release.GetLock())
		addTo(&e.Tokens, op.Release.GetToken())
	case *dlmv1.Request_Renew:
		addTo(&e.Locks, op.Renew.GetLock())
		addTo(&e.Tokens, op.Renew.GetToken())
	case *dlmv1.Request_Revoke:
		addTo(&e.Locks, op.Revoke.GetLock())
		addTo(&e.Tokens, op.Revoke.GetToken())
	case *dlmv1.Request_RevokeSession:
		addTo(&e.Sessions, op.RevokeSession.GetSession())
	case *dlmv1.Request_Append:
		addTo(&e.Locks, op.Append.GetLock())
		addTo(&e.Tokens, op.Append.GetToken())
	case *dlmv1.Request_Delete:
		addTo(&e.Locks, op.Delete.GetLock())
		addTo(&e.Tokens, op.Delete.GetToken())
	}
}

// tagAnswer adds a response's session, locks and tokens to the event.
func (e *Event) tagAnswer(a *dlmv1.Answer) {
	addTo(&e.Sessions, a.GetSession())
	addTo(&e.Tokens, a.GetToken())
	for _, h := range a.GetHolds() {
		addTo(&e.Locks, h.GetLock())
		addTo(&e.Tokens, h.GetToken())
	}
	for _, l := range a.GetLosses() {
		addTo(&e.Locks, l.GetLock())
		addTo(&e.Tokens, l.GetToken())
	}
}

// tagRead adds a read's lock and token to the event.
func (e *Event) tagRead(r *dlmv1.Read) {
	switch op := r.GetOp().(type) {
	case *dlmv1.Read_GetLock:
		addTo(&e.Locks, op.GetLock.GetLock())
	case *dlmv1.Read_CheckToken:
		addTo(&e.Locks, op.CheckToken.GetLock())
		addTo(&e.Tokens, op.CheckToken.GetToken())
	}
}

// addTo appends the non-zero values that a list does not contain yet.
func addTo[T comparable](list *[]T, more ...T) {
	var zero T
	for _, x := range more {
		if x != zero && !slices.Contains(*list, x) {
			*list = append(*list, x)
		}
	}
}
