package numbering

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
)

const (
	accepted   = dlmv1.Reason_REASON_OK
	overloaded = dlmv1.Reason_REASON_OVERLOADED
	diskFull   = dlmv1.Reason_REASON_DISK_FULL
	tooOld     = dlmv1.Reason_REASON_TOO_OLD
	windowFull = dlmv1.Reason_REASON_WINDOW_FULL
	revoked    = dlmv1.Reason_REASON_SESSION_REVOKED
)

// rejected is an answer that is not OK.
type rejected struct{ *dlmv1.Answer }

func (r rejected) Error() string { return fmt.Sprint(r.GetReason(), ": ", r.GetDetail()) }

func answerOf(err error) *dlmv1.Answer {
	r, _ := errors.AsType[rejected](err)
	return r.Answer
}

func undecided(err error) bool {
	if a := answerOf(err); a != nil {
		return a.GetReason() == overloaded || a.GetReason() == windowFull
	}
	return err != nil
}

// table is the real lock table behind a leader, with one session.
type table struct {
	t       rapid.TB
	numbers *Numbers
	session Session
	// arrive, if set, sees each request first, and may delay it.
	arrive func(*dlmv1.Request)
	// admit, if set, may refuse a new request before the log.
	admit func(*dlmv1.Request) dlmv1.Reason

	mu      sync.Mutex
	core    *core.Core
	calls   int
	highest uint64 // of the session's logged numbers
	locks   int
}

func newTable(t rapid.TB, window uint64) *table {
	c, err := core.New(core.Config{Limits: &dlmv1.Limits{Window: window}})
	if err != nil {
		t.Fatal(err)
	}
	x := &table{t: t, core: c}
	x.numbers = New(Options{
		Call: x.call, Clock: func() time.Duration { return 0 },
		AnswerOf: answerOf, Undecided: undecided, NotLeader: errors.New("not the leader"),
	})
	var a *dlmv1.Answer
	x.session, a = x.open(1)
	x.numbers.Opened(x.session, a, x.numbers.Epoch(), 0)
	return x
}

func (x *table) open(key byte) (Session, *dlmv1.Answer) {
	s := Session{Key: [16]byte{key}}
	a := x.apply(&dlmv1.Request{Op: &dlmv1.Request_Open{Open: &dlmv1.Open{Key: s.Key[:]}}})
	s.ID, s.Instance = a.GetSession(), a.GetInstance()
	return s, a
}

func (x *table) apply(r *dlmv1.Request) *dlmv1.Answer {
	return x.core.Apply(x.core.Index()+1, x.core.Now()+1, []*dlmv1.Request{r}).Answers[0]
}

func (x *table) call(_ context.Context, r *dlmv1.Request) (*dlmv1.Answer, error) {
	if x.arrive != nil {
		x.arrive(r)
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.calls++
	a := x.answer(proto.CloneOf(r))
	if a.GetReason() != accepted {
		return nil, rejected{a}
	}
	return a, nil
}

// answer takes the steps of a leader's front end.
func (x *table) answer(r *dlmv1.Request) *dlmv1.Answer {
	if a, _ := x.core.Lookup(r); a != nil {
		return a
	}
	if a := x.core.Validate(r); a != nil {
		return a
	}
	if x.admit != nil {
		if why := x.admit(r); why != accepted {
			return &dlmv1.Answer{Reason: why}
		}
	}
	x.highest = max(x.highest, r.GetSequence())
	return x.apply(r)
}

// revoke revokes the session from another one.
func (x *table) revoke() {
	by, _ := x.open(2)
	op := &dlmv1.Request_RevokeSession{RevokeSession: &dlmv1.RevokeSession{Session: x.session.ID}}
	if a := x.apply(&dlmv1.Request{Session: by.ID, Instance: by.Instance, Sequence: 1, Op: op}); a.GetReason() != accepted {
		x.t.Fatal(rejected{a})
	}
}

// acquire returns a request for a lock that no other request names.
func (x *table) acquire() *dlmv1.Request {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.locks++
	return &dlmv1.Request{Op: &dlmv1.Request_Acquire{Acquire: &dlmv1.Acquire{Lock: fmt.Sprint("l", x.locks)}}}
}

// send makes a request that must succeed. n is the caller's number, or 0.
func (x *table) send(r *dlmv1.Request, n uint64) *dlmv1.Answer {
	a, err := x.numbers.SendOnce(context.Background(), x.session, r, n)
	if err != nil {
		x.t.Errorf("%v under %d fails: %v", r, n, err)
	}
	return a
}

// offer returns an offer that must succeed.
func (x *table) offer() uint64 {
	n, err := x.numbers.Offer(context.Background(), x.session)
	if err != nil {
		x.t.Errorf("no offer: %v", err)
	}
	return n
}

// drawUnsent draws numbers for requests that do not reach the lock table.
func (x *table) drawUnsent(count int) (drawn []uint64) {
	for range count {
		n, _, err := x.numbers.next(context.Background(), x.session)
		if err != nil {
			x.t.Fatal(err)
		}
		drawn = append(drawn, n)
	}
	return drawn
}
