package core

import (
	"encoding/binary"
	"fmt"
	"strings"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
)

// crowd is a table with many of everything, which is not checked after each entry.
type crowd struct {
	t   *testing.T
	c   *Core
	seq map[uint64]uint64
}

func newCrowd(t *testing.T) *crowd {
	c, err := New(Config{})
	if err != nil {
		t.Fatal(err)
	}
	return &crowd{t: t, c: c, seq: map[uint64]uint64{}}
}

func (x *crowd) apply(r *dlmv1.Request) *dlmv1.Answer {
	out := x.c.Apply(x.c.index+1, x.c.now+1, []*dlmv1.Request{r})
	for _, a := range out.Answers {
		if a.Session == r.Session && a.Sequence == r.Sequence || r.Sequence == 0 {
			if a.Reason != ok {
				x.t.Fatal(a)
			}
			return a
		}
	}
	return nil
}

func keyOf(n int) []byte { return binary.BigEndian.AppendUint64(make([]byte, 8), uint64(n)) }

func (x *crowd) open(n int, label string) uint64 {
	return x.apply(&dlmv1.Request{Op: &dlmv1.Request_Open{Open: &dlmv1.Open{Key: keyOf(n), Label: label, TtlNanos: 3600 * second}}}).Session
}

func (x *crowd) do(s uint64, r *dlmv1.Request) *dlmv1.Answer {
	x.seq[s]++
	r.Session, r.Instance, r.Sequence, r.Watermark = s, 1, x.seq[s], x.seq[s]
	return x.apply(r)
}

func (x *crowd) acquire(s uint64, op *dlmv1.Acquire) *dlmv1.Answer {
	return x.do(s, &dlmv1.Request{Op: &dlmv1.Request_Acquire{Acquire: op}})
}

// held lets one session hold n locks.
func (x *crowd) held(n int) (session uint64) {
	s := x.open(1, "")
	for i := range n {
		x.acquire(s, exclusive(fmt.Sprintf("l/%07d", i*7919%n)))
	}
	if err := x.c.Check(); err != nil {
		x.t.Fatal(err)
	}
	return s
}

// read also says at how many records the core looked.
func (x *crowd) read(op any) (a *dlmv1.ReadAnswer, seen int) {
	r := &dlmv1.Read{}
	switch op := op.(type) {
	case *dlmv1.GetLock:
		r.Op = &dlmv1.Read_GetLock{GetLock: op}
	case *dlmv1.ListLocks:
		r.Op = &dlmv1.Read_ListLocks{ListLocks: op}
	case *dlmv1.ListHolds:
		r.Op = &dlmv1.Read_ListHolds{ListHolds: op}
	case *dlmv1.CheckToken:
		r.Op = &dlmv1.Read_CheckToken{CheckToken: op}
	}
	before := x.c.scanned
	a = x.c.Read(r)
	if size := a.SizeVT(); a.Reason != ok || size > 4<<20-64<<10 {
		x.t.Fatalf("an answer of %d bytes: %v %s", size, a.Reason, a.Detail)
	}
	return a, int(x.c.scanned - before)
}

// A page looks at as many locks as it shows and at a bounded number of new ones, however many there are.
func TestPagesDoNotVisitEverything(t *testing.T) {
	for _, n := range []int{5_000, 50_000} {
		x := newCrowd(t)
		x.held(n)
		shown, after := 0, ""
		for more := true; more; {
			a, seen := x.read(&dlmv1.ListLocks{After: after, Limit: 500})
			if seen > maxRecent+2*502 {
				t.Fatalf("of %d locks a page of %d looks at %d", n, len(a.Locks), seen)
			}
			shown, after, more = shown+len(a.Locks), a.Locks[len(a.Locks)-1].Lock, a.More
		}
		if shown != n {
			t.Fatalf("%d of %d locks were shown", shown, n)
		}
	}
}

// Locks that come and go are never brought into order.
func TestPairsDoNotSettle(t *testing.T) {
	x := newCrowd(t)
	s := x.open(1, "")
	for i := range 3 * maxRecent {
		a := x.acquire(s, exclusive(fmt.Sprint(i)))
		x.do(s, &dlmv1.Request{Op: &dlmv1.Request_Release{Release: &dlmv1.Release{Lock: fmt.Sprint(i), Token: a.Token}}})
	}
	if names := &x.c.locks.names; names.sorted.First("") != nil || names.recent != 0 {
		t.Fatalf("the index has %v, and %d fresh locks", names.sorted.First(""), names.recent)
	}
}

// Together the pages tell of every holder and every waiter, and each looks at those that it tells of.
func TestOneLockInPages(t *testing.T) {
	x := newCrowd(t)
	const holding, waiting = 1200, 20_000
	for i := range holding {
		x.acquire(x.open(i, ""), &dlmv1.Acquire{Lock: "l", Mode: dlmv1.Mode_MODE_SHARED, Value: make([]byte, 4096)})
	}
	for i := range waiting {
		x.acquire(x.open(holding+i, strings.Repeat("w", 200)), exclusive("l"))
	}
	read := &dlmv1.GetLock{Lock: "l"}
	holders, waiters, pages := map[uint64]bool{}, map[uint64]bool{}, 0
	for more := true; more; pages++ {
		a, seen := x.read(read)
		l := a.Lock
		if seen > len(l.Holders)+len(l.Waiters)+2 {
			t.Fatalf("a page of %d and %d looks at %d", len(l.Holders), len(l.Waiters), seen)
		}
		for _, h := range l.Holders {
			holders[h.Token] = true
		}
		for _, w := range l.Waiters {
			waiters[w.Session] = true
		}
		more = l.More
		switch n, m := len(l.Waiters), len(l.Holders); {
		case n > 0:
			read = &dlmv1.GetLock{Lock: "l", AfterWaiter: l.Waiters[n-1]}
		case m > 0:
			read = &dlmv1.GetLock{Lock: "l", AfterHolder: l.Holders[m-1]}
		}
	}
	if len(holders) != holding || len(waiters) != waiting || pages < 3 {
		t.Fatalf("%d holders and %d waiters in %d pages", len(holders), len(waiters), pages)
	}
	if a, _ := x.read(&dlmv1.CheckToken{Lock: "l", Token: 1 << 60}); !a.Lock.More {
		t.Fatal("the answer to a check names everybody")
	}
}

// What a page ended with may have gone when the next one is asked for.
func TestPagesOfALockWhoseLastItemHasGone(t *testing.T) {
	x := newCrowd(t)
	var sessions []uint64
	for i := range 6 {
		s := x.open(i, "")
		sessions = append(sessions, s)
		op := exclusive("l")
		if i < 3 {
			op.Mode = dlmv1.Mode_MODE_SHARED
		}
		x.acquire(s, op)
	}
	all, _ := x.read(&dlmv1.GetLock{Lock: "l"})
	for _, i := range []int{1, 4} {
		x.do(sessions[i], &dlmv1.Request{Op: &dlmv1.Request_Close{Close: &dlmv1.Close{}}})
	}
	a, _ := x.read(&dlmv1.GetLock{Lock: "l", AfterHolder: all.Lock.Holders[1]})
	if l := a.Lock; len(l.Holders) != 1 || l.Holders[0].Session != sessions[2] || len(l.Waiters) != 2 {
		t.Fatalf("got %v", l)
	}
	a, _ = x.read(&dlmv1.GetLock{Lock: "l", AfterWaiter: all.Lock.Waiters[1]})
	if l := a.Lock; len(l.Holders) != 0 || len(l.Waiters) != 1 || l.Waiters[0].Session != sessions[5] {
		t.Fatalf("got %v", l)
	}
}

// An attach names as many holds as fit, and ListHolds the others.
func TestHoldsInPages(t *testing.T) {
	const n = 20_000
	x := newCrowd(t)
	s := x.held(n)
	a := x.apply(&dlmv1.Request{Session: s, Op: &dlmv1.Request_Attach{Attach: &dlmv1.Attach{Key: keyOf(1)}}})
	if size := a.SizeVT(); size > 1<<20 || !a.MoreHolds {
		t.Fatalf("the answer has %d bytes and %d holds, more: %v", size, len(a.Holds), a.MoreHolds)
	}
	tokens := map[uint64]bool{}
	holds, more := a.Holds, true
	for {
		for _, h := range holds {
			tokens[h.Token] = true
		}
		if !more {
			break
		}
		r, seen := x.read(&dlmv1.ListHolds{Session: s, After: holds[len(holds)-1]})
		if holds, more = r.Holds, r.More; seen > len(holds)+2 {
			t.Fatalf("a page of %d looks at %d holds", len(holds), seen)
		}
	}
	if len(tokens) != n {
		t.Fatalf("%d of %d holds were named", len(tokens), n)
	}
}

// No limit allows an append that no message can carry. What an older log allowed stays as it is.
func TestAppendsFitIntoAMessage(t *testing.T) {
	x := newCrowd(t)
	s := x.open(1, "")
	set := func(bytes uint64) *dlmv1.Request {
		return &dlmv1.Request{Session: s, Instance: 1, Sequence: 1, Watermark: 1, Op: &dlmv1.Request_SetLimits{
			SetLimits: &dlmv1.SetLimits{Limits: &dlmv1.Limits{AppendBytes: bytes}},
		}}
	}
	if a := x.c.Validate(set(dlmv1.MaxAppendBytes)); a != nil {
		t.Fatal(a)
	}
	if a := x.c.Validate(set(64 << 20)); a.GetReason() != dlmv1.Reason_REASON_INVALID || a.GetLimit() != dlmv1.MaxAppendBytes {
		t.Fatalf("got %v", a)
	}
	x.apply(set(64 << 20))
	if got := x.c.Limits().GetAppendBytes(); got != 64<<20 {
		t.Fatalf("an entry of an older log sets the limit to %d", got)
	}
	if c, err := New(Config{Limits: &dlmv1.Limits{AppendBytes: 64 << 20}}); err != nil || c.Limits().GetAppendBytes() != dlmv1.MaxAppendBytes {
		t.Fatalf("a new cluster: %v", err)
	}
}
