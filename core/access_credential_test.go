package core

import (
	"fmt"
	"strings"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core/internal/permission"
)

// signIn passes requests through the leader's checks and the log. It continues from a snapshot after
// each entry.
type signIn struct {
	*testing.T
	c        *Core
	seconds  uint64 // the date
	keys     map[string]KeyState
	sequence uint64
	operator uint64 // a session of alice
	rights   string
}

const (
	tokenExpiry = 1893456000 // 2030-01-01
	reasonOK    = dlmv1.Reason_REASON_OK
	reasonNo    = dlmv1.Reason_REASON_DENIED
	reasonRetry = dlmv1.Reason_REASON_OVERLOADED
)

var (
	firstJWT  = byJWT("@oidc:ci:job", "first", tokenExpiry)
	secondJWT = byJWT("@oidc:ci:job", "second", 2*tokenExpiry)
)

func newSignIn(t *testing.T) *signIn {
	c, _ := New(Config{})
	s := &signIn{T: t, c: c, seconds: tokenExpiry - 1, keys: map[string]KeyState{}}
	s.rights = "@all = alice ci @oidc:ci:*\n@all acquire,append,operate *\n" +
		"ci token " + TokenHash("first") + " # @expires=2030-01-01\nci token " + TokenHash("second")
	s.operator = s.open("alice", reasonOK)
	s.do("alice", s.operator, setRightsTo(0, s.rights), reasonOK)
	return s
}

func (s *signIn) credential(caller string) Credential {
	return Credential{Caller: caller, Key: s.keys[caller], UnixMillis: 1000 * s.seconds}
}

func (s *signIn) log(caller string, r *dlmv1.Request) *dlmv1.Answer {
	index := s.c.Index() + 1
	out := s.c.Replay(index, &dlmv1.Batch{
		Version: NewestVersion, Stamp: index, UnixMillis: 1000 * s.seconds,
		Requests: []*dlmv1.Request{r}, Callers: []string{caller},
	})
	err := s.c.Check()
	if err == nil {
		s.c, err = Restore(s.c.Snapshot())
	}
	if err != nil {
		s.Fatal(err)
	}
	for _, a := range out.Answers {
		if a.GetSequence() == r.GetSequence() {
			return a
		}
	}
	return nil
}

// do returns nil for an acquire that waits. A request that already has a sequence is a repeat.
func (s *signIn) do(caller string, session uint64, r *dlmv1.Request, want dlmv1.Reason) *dlmv1.Answer {
	s.Helper()
	isNew := r.Sequence == 0
	s.sequence++
	r.Session = session
	if isNew && r.GetOpen() == nil && r.GetAttach() == nil {
		r.Instance, r.Sequence = 1, s.sequence
	}
	a := s.c.Screen(s.credential(caller), r)
	if a == nil && isNew {
		a = s.c.ScreenNew(s.credential(caller), r)
	}
	if a == nil {
		a = s.log(caller, r)
	}
	if a.GetReason() != want {
		s.Fatalf("%v: %v, want %v", r, a, want)
	}
	return a
}

func (s *signIn) open(caller string, want dlmv1.Reason) uint64 {
	s.Helper()
	op := &dlmv1.Open{Key: fmt.Appendf(nil, "%016d", s.sequence)}
	return s.do(caller, 0, &dlmv1.Request{Op: &dlmv1.Request_Open{Open: op}}, want).GetSession()
}

func (s *signIn) read(caller string, r *dlmv1.Read, want dlmv1.Reason) {
	s.Helper()
	if a := s.c.ScreenRead(s.credential(caller), r); a.GetReason() != want {
		s.Errorf("%v: %v, want %v", r, a, want)
	}
}

func (s *signIn) renewal() *dlmv1.Request {
	return &dlmv1.Request{Op: &dlmv1.Request_KeepAlive{KeepAlive: &dlmv1.KeepAlive{}}}
}

func (s *signIn) takeover() *dlmv1.Request {
	return &dlmv1.Request{Op: &dlmv1.Request_Attach{Attach: &dlmv1.Attach{Key: []byte("another instance"), Replaces: 1}}}
}

func TestOnlyNewWorkStops(t *testing.T) {
	expire := func(s *signIn) { s.seconds++ }
	for name, row := range map[string]struct {
		token, other          string
		fault                 func(*signIn)
		newWork, otherSession dlmv1.Reason
	}{
		"expired JWT":          {firstJWT, secondJWT, expire, reasonNo, reasonNo},
		"expired access token": {byToken("ci", "first"), byToken("ci", "second"), expire, reasonNo, reasonNo},
		"no date":              {firstJWT, secondJWT, func(s *signIn) { s.seconds = 0 }, reasonNo, reasonNo},
		"missing key":          {firstJWT, secondJWT, func(s *signIn) { s.keys[firstJWT] = KeyMissing }, reasonRetry, reasonOK},
		"retired key":          {firstJWT, secondJWT, func(s *signIn) { s.keys[firstJWT] = KeyRefused }, reasonRetry, reasonNo},
		"former audience":      {firstJWT, secondJWT, func(s *signIn) { s.keys[firstJWT] = KeyForeign }, reasonRetry, reasonNo},
	} {
		t.Run(name, func(t *testing.T) {
			s, me := newSignIn(t), row.token
			acquire := func(op *dlmv1.Acquire) *dlmv1.Request { return &dlmv1.Request{Op: &dlmv1.Request_Acquire{Acquire: op}} }
			release := func(lock string, token uint64) *dlmv1.Request {
				return &dlmv1.Request{Op: &dlmv1.Request_Release{Release: &dlmv1.Release{Lock: lock, Token: token}}}
			}
			write := func(lock string, token uint64) *dlmv1.Request {
				op := &dlmv1.Append{File: lock, Lock: lock, Token: token, Data: []byte("x")}
				return &dlmv1.Request{Op: &dlmv1.Request_Append{Append: op}}
			}
			mine, others := s.open(me, reasonOK), s.open(row.other, reasonOK)
			s.do(row.other, others, write("b", s.do(row.other, others, acquireOf("b"), reasonOK).GetToken()), reasonOK)
			blocking, queued := s.do("alice", s.operator, acquireOf("a"), reasonOK).GetToken(), acquireOf("a")
			s.do(me, mine, queued, reasonOK)

			row.fault(s)
			if s.c.MayQueueAgain(s.credential(me), mine) {
				t.Error("its acquire may be abandoned")
			}
			s.do("alice", s.operator, setRightsTo(1, s.rights+"\n"), reasonOK)
			s.do(me, mine, s.renewal(), reasonOK)
			s.do(me, mine, queued, reasonOK)
			if row.newWork == reasonNo {
				s.do(me, mine, acquireOf("a"), dlmv1.Reason_REASON_ALREADY_WAITING)
			}
			s.do("alice", s.operator, release("a", blocking), reasonOK)
			token := s.do(me, mine, queued, reasonOK).GetToken()
			s.do(me, mine, write("a", token), reasonOK)
			for lock, want := range map[string]dlmv1.Reason{"a": reasonOK, "b": row.newWork} {
				s.read(me, &dlmv1.Read{Op: &dlmv1.Read_GetLock{GetLock: &dlmv1.GetLock{Lock: lock}}}, want)
				s.read(me, &dlmv1.Read{Op: &dlmv1.Read_ReadFile{ReadFile: &dlmv1.ReadFile{File: lock}}}, want)
			}
			s.read(me, &dlmv1.Read{Op: &dlmv1.Read_GetRights{GetRights: &dlmv1.GetRights{Verb: "operate"}}}, row.newWork)
			token = s.do(me, mine, acquire(&dlmv1.Acquire{Lock: "a", Replaces: token, Mode: dlmv1.Mode_MODE_SHARED}), reasonOK).GetToken()

			s.open(me, row.newWork)
			for _, r := range []*dlmv1.Request{
				acquireOf("c"), acquire(&dlmv1.Acquire{Lock: "c", Also: []string{"d"}}), acquire(&dlmv1.Acquire{Lock: "a", Replaces: token}),
				setRightsTo(2, s.rights),
				{Op: &dlmv1.Request_Revoke{Revoke: &dlmv1.Revoke{Lock: "b"}}},
			} {
				a := s.do(me, mine, r, row.newWork)
				if final := row.newWork == reasonNo; final != (a.GetIndex() != 0) || final != (a.GetLimit() == tokenExpiry) {
					t.Errorf("%v: %v", r, a)
				}
			}
			for _, r := range []*dlmv1.Request{s.renewal(), s.takeover()} {
				if a := s.do(me, others, r, row.otherSession); a.GetReason() == reasonNo && a.GetIndex() != 0 {
					t.Errorf("the session's own token could still send this, but the refusal is final: %v", a)
				}
			}
			s.do(me, mine, release("a", token), reasonOK)
			s.do(me, mine, s.takeover(), reasonOK)
			revoke := &dlmv1.Request{Op: &dlmv1.Request_RevokeSession{RevokeSession: &dlmv1.RevokeSession{Session: mine}}}
			s.do("alice", s.operator, revoke, reasonOK)
		})
	}
}

func TestTokenExpiresBeforeItsEntry(t *testing.T) {
	s := newSignIn(t)
	session := s.open(secondJWT, reasonOK)
	s.seconds++
	renewal, takeover := s.renewal(), s.takeover()
	renewal.Session, renewal.Instance, renewal.Sequence, takeover.Session = session, 1, 1, session
	for _, r := range []*dlmv1.Request{renewal, takeover} {
		if a := s.log(firstJWT, r); a.GetReason() != reasonNo || s.c.Remembered(permission.TokenIDOf(secondJWT)) != secondJWT {
			t.Errorf("%v: %v", r, a)
		}
	}
}

func TestStrangersStayOutOfTheLog(t *testing.T) {
	s := newSignIn(t)
	closed, open := s.open(firstJWT, reasonOK), s.open(secondJWT, reasonOK)
	s.do(firstJWT, closed, &dlmv1.Request{Op: &dlmv1.Request_Close{Close: &dlmv1.Close{}}}, reasonOK)
	s.seconds++
	before := s.c.Index()
	for _, caller := range []string{firstJWT, byJWT("@oidc:other:job", "stranger", 2*tokenExpiry)} {
		s.open(caller, reasonNo)
		for session, want := range map[uint64]dlmv1.Reason{
			0: reasonNo, s.operator: reasonNo, open: reasonNo, open + 1: reasonNo, closed: dlmv1.Reason_REASON_SESSION_CLOSED,
		} {
			s.do(caller, session, s.renewal(), want)
			s.do(caller, session, s.takeover(), want)
		}
		s.read(caller, &dlmv1.Read{Op: &dlmv1.Read_GetStatus{GetStatus: &dlmv1.GetStatus{}}}, reasonNo)
	}
	if s.c.Index() != before {
		t.Errorf("%d requests were logged", s.c.Index()-before)
	}

	// A subject that has lost its permissions keeps its session, also with its next token.
	s.do("alice", s.operator, setRightsTo(1, "alice operate"), reasonOK)
	s.do(byJWT("@oidc:ci:job", "third", 2*tokenExpiry), open, s.renewal(), reasonOK)
	if s.c.Remembered(permission.TokenIDOf(secondJWT)) != "" {
		t.Error("the replaced token is still remembered")
	}
}

func TestOperatorCannotBackdateItsToken(t *testing.T) {
	s, me := newSignIn(t), byToken("ci", "first")
	session := s.open(me, reasonOK)
	s.do(me, session, setRightsTo(1, strings.Replace(s.rights, "=2030", "=2020", 1)), reasonNo)
	s.do(me, session, setRightsTo(1, strings.Replace(s.rights, "=2030", "=2031", 1)), reasonOK)
}

// Before Version7 the date is a comment like any other.
func TestExpiryByVersion(t *testing.T) {
	for date, invalid := range map[string]bool{
		"2020-01-31": false, "2020-01-31T12:00:00+01:00\r": false,
		"soon": true, " 2020-01-31": true, "1970-01-01": true, "2020-01-31 @expires=2040-01-31": true,
	} {
		text := "ci token " + TokenHash("x") + " # made today @expires=" + date
		if err := CheckRights(text); (err != nil) != invalid {
			t.Errorf("%q: %v", date, err)
		}
		c, _ := New(Config{})
		p := &people{T: t, c: c, sessions: map[string]uint64{}, version: Version6}
		p.open("alice")
		p.expect(p.ask("alice", "alice", setRightsTo(0, text)), reasonOK)
		before := p.open(byToken("ci", "x"))
		p.version = Version7
		if after := p.open(byToken("ci", "x")); before != reasonOK || (after == reasonOK) != invalid {
			t.Errorf("%q: %v before the upgrade, and %v after it", date, before, after)
		}
	}
}
