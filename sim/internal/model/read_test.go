package model

import (
	"testing"

	dlmv1 "dlm/api/dlm/v1"
)

// These are the reasons of ReadError that TestLogRejectsWrongReads lacks. Session 1 holds "a" under token
// 10 at index 2. At index 3 the hold is revoked at once.
func TestLogRejectsWrongListings(t *testing.T) {
	var (
		getLock  = &dlmv1.Read{Op: &dlmv1.Read_GetLock{GetLock: &dlmv1.GetLock{Lock: "a"}}}
		files    = &dlmv1.Read{Op: &dlmv1.Read_ListFiles{ListFiles: &dlmv1.ListFiles{}}}
		history  = &dlmv1.Read{Op: &dlmv1.Read_ListHistory{ListHistory: &dlmv1.ListHistory{}}}
		nextPage = &dlmv1.Read{Op: &dlmv1.Read_ListHistory{ListHistory: &dlmv1.ListHistory{After: 1}}}
		watch    = &dlmv1.Read{Op: &dlmv1.Read_WatchLocks{WatchLocks: &dlmv1.WatchLocks{Lock: "a", After: 1}}}
	)
	record := func(token uint64) []*dlmv1.EndedHold { return []*dlmv1.EndedHold{{Number: 1, Lock: "a", Token: token}} }
	for _, c := range []struct {
		want string
		read *dlmv1.Read
		a    *dlmv1.ReadAnswer
	}{
		{`no lock "a" but`, getLock, &dlmv1.ReadAnswer{Index: 2, Reason: dlmv1.Reason_REASON_NOT_FOUND}},
		{`a file "f" that is not there`, files, &dlmv1.ReadAnswer{Index: 2, Files: []*dlmv1.FileInfo{{File: "f"}}}},
		{"0 ended holds in a page", history, &dlmv1.ReadAnswer{Index: 3, More: true}},
		{"number 1 after number 1", nextPage, &dlmv1.ReadAnswer{Index: 3, History: record(10)}},
		{"no record of token 10", history, &dlmv1.ReadAnswer{Index: 3}},
		{"token 11 that does not belong", history, &dlmv1.ReadAnswer{Index: 3, History: record(11)}},
		{"the end of token 10 as", history, &dlmv1.ReadAnswer{Index: 3, History: record(10)}},
		{"the log says: session 1 holds it", watch, &dlmv1.ReadAnswer{Index: 2, Resume: 2, Locks: []*dlmv1.LockInfo{{Lock: "a"}}}},
		{"to go on after position 3", watch, &dlmv1.ReadAnswer{Index: 2, Resume: 3}},
		{"nothing of the one lock", watch, &dlmv1.ReadAnswer{Index: 2, Resume: 2, Anew: true}},
		{"which has changed after position 1", watch, &dlmv1.ReadAnswer{Index: 2, Resume: 2}},
	} {
		w := &complaints{t: t}
		l := testLog(w)
		l.enter(1, at(1, opening(1), opening(2)))
		l.enter(2, granted())
		l.enter(3, at(3, ask(2, 1, revoke("a", true), &dlmv1.Answer{Losses: lost(10)})))
		l.Read(c.read, c.a, 0)
		w.requireFirst(c.want)
	}
}
