package model

import (
	"testing"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/sim/internal/observe"
)

const (
	currentToken   = "new\x00aa"
	withdrawnToken = "new\x00bb"
	expiredToken   = "new\x00cc"
)

// renamedSession returns a log whose session 1 belongs to "old", and from index 5 on to "new".
func renamedSession(t *testing.T) (*complaints, *Denials) {
	w := &complaints{t: t}
	l := testLog(w)
	l.version = core.NewestVersion
	l.Rights.change(1, "old acquire a\nnew acquire a b*\nnew token aa\nnew token bb withdrawn\n"+
		"new token cc # @expires=1970-01-01T00:00:01Z\n")
	l.Sessions = []*Session{{ID: 1, openedAt: 1, owners: textHistory{{1, "old"}, {5, currentToken}}}}
	return w, NewDenials(l)
}

func TestDenialsRejectsWrongAnswers(t *testing.T) {
	const denied, granted = dlmv1.Reason_REASON_DENIED, dlmv1.Reason_REASON_OK
	for _, c := range []struct {
		name, caller   string
		applied, index uint64
		reason         dlmv1.Reason
		want           string
	}{
		{"another name", "old", 6, 7, denied, ""},
		{"the owner, by a server that is behind", "new", 4, 4, denied, ""},
		{"the owner of a renamed session", "new", 6, 7, denied, "G4"},
		{"a withdrawn token", withdrawnToken, 6, 0, denied, ""},
		{"a withdrawn token of another name", withdrawnToken, 4, 4, denied, ""},
		{"a withdrawn token, for good", withdrawnToken, 6, 7, denied, "G4"},
		{"an expired token", expiredToken, 6, 0, denied, ""},
		{"a valid token", currentToken, 6, 0, denied, "G4"},
		{"a result for the owner", currentToken, 6, 7, granted, ""},
		{"a result for another name", "old", 6, 7, granted, "G6"},
	} {
		w, d := renamedSession(t)
		on := observe.Connection{ID: 1, Caller: c.caller, Applied: c.applied, Date: 2000}
		d.Arrived(on, &dlmv1.ClientFrame{Requests: []*dlmv1.Request{{Session: 1, Sequence: 3}}})
		excused := d.Sent(on, &dlmv1.Answer{Session: 1, Sequence: 3, Index: c.index, Reason: c.reason})
		if c.want == "" && len(w.got) > 0 || c.want != "" && !w.first(c.want) {
			t.Errorf("%s: complains %q, want %q", c.name, w.got, c.want)
		}
		if want := c.reason == denied && c.want == ""; excused != want {
			t.Errorf("%s: excused is %v", c.name, excused)
		}
	}
}

func TestDenialsRejectsTheWrongConnection(t *testing.T) {
	w, d := renamedSession(t)
	frame := &dlmv1.ClientFrame{Requests: []*dlmv1.Request{{Session: 1, Sequence: 3}}}
	owner := observe.Connection{ID: 2, Caller: "new", Applied: 6}
	d.Arrived(observe.Connection{ID: 1, Caller: "old", Applied: 6}, frame)
	d.Arrived(owner, frame)
	d.Sent(owner, &dlmv1.Answer{Session: 1, Sequence: 3, Index: 7, Reason: dlmv1.Reason_REASON_DENIED})
	w.requireFirst("gives no reason for it")
}

func TestDenialsRejectsWrongReads(t *testing.T) {
	get := func(lock string) *dlmv1.Read {
		return &dlmv1.Read{Op: &dlmv1.Read_GetLock{GetLock: &dlmv1.GetLock{Lock: lock}}}
	}
	watch := func(prefix string) *dlmv1.Read {
		return &dlmv1.Read{Op: &dlmv1.Read_WatchLocks{WatchLocks: &dlmv1.WatchLocks{Prefix: prefix}}}
	}
	holds := &dlmv1.Read{Op: &dlmv1.Read_ListHolds{ListHolds: &dlmv1.ListHolds{Session: 1}}}
	for _, c := range []struct {
		caller string
		read   *dlmv1.Read
		may    bool
	}{
		{currentToken, get("a"), true},
		{currentToken, get("c"), false},
		{withdrawnToken, get("a"), false},
		{expiredToken, get("a"), false},
		{currentToken, watch("a"), false},
		{currentToken, watch("b"), true},
		{currentToken, holds, true},
		{"old", holds, false},
	} {
		for _, reason := range []dlmv1.Reason{dlmv1.Reason_REASON_OK, dlmv1.Reason_REASON_DENIED} {
			w, d := renamedSession(t)
			on := observe.Connection{Caller: c.caller, Applied: 6, Date: 2000}
			d.Arrived(on, &dlmv1.ClientFrame{Reads: []*dlmv1.Read{c.read}})
			d.SentRead(on, &dlmv1.ReadAnswer{Index: 6, Reason: reason})
			if wrong := c.may != (reason == dlmv1.Reason_REASON_OK); w.first("G6") != wrong {
				t.Errorf("%v is answered %v to %q: complains %q", c.read, reason, c.caller, w.got)
			}
		}
	}
}
