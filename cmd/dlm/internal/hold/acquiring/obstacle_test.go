package acquiring

import (
	"context"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/core"
)

const drawnSlots = 4

var (
	drawnInventory = []*dlmv1.ChangePool_Slot{
		{Name: "p", Attributes: "a=1"}, {Name: "q", Attributes: "a=1,b=1"}, {Name: "r", Attributes: "b=1"}, {Name: "s"},
	}
	drawnSelectors = []string{"", "a=1", "b=1", "a!=1", "name=q", "name!=q"}
)

// table is a lock table in a drawn state. Each request takes a nanosecond.
type table struct {
	*rand.Rand
	core      *core.Core
	sequences map[uint64]uint64
	names     []string
	kind      string // of all its locks: plain, semaphore, pool or named
}

func newTable(t *testing.T, seed uint64, kind string) *table {
	c, err := core.New(core.Config{})
	if err != nil {
		t.Fatal(err)
	}
	x := &table{rand.New(rand.NewPCG(seed, 0)), c, map[uint64]uint64{}, []string{"a", "b", "c"}, kind}
	for _, name := range x.names {
		x.changePool(&dlmv1.ChangePool{Pool: name, Kind: dlmv1.ChangePool_KIND_SET_SIZE, Size: drawnSlots})
		if kind == "named" {
			x.changePool(&dlmv1.ChangePool{Pool: name, Kind: dlmv1.ChangePool_KIND_APPLY, Inventory: drawnInventory})
		}
	}
	return x
}

func (x *table) GetLock(ctx context.Context, name string) (client.LockInfo, error) {
	return x.read(&dlmv1.GetLock{Lock: name}), ctx.Err()
}

func (x *table) ExplainLock(ctx context.Context, name string, session uint64) (client.LockInfo, error) {
	return x.read(&dlmv1.GetLock{Lock: name, Explain: true, ExplainSession: session}), ctx.Err()
}

func (x *table) GetPool(ctx context.Context, name string) (client.PoolInfo, error) {
	a := x.core.Read(&dlmv1.Read{Op: &dlmv1.Read_ListPools{ListPools: &dlmv1.ListPools{Pool: name}}})
	return client.PoolInfo{PoolInfo: a.GetPools()[0]}, ctx.Err()
}

func (x *table) read(op *dlmv1.GetLock) client.LockInfo {
	a := x.core.Read(&dlmv1.Read{Op: &dlmv1.Read_GetLock{GetLock: op}})
	return client.LockInfo{LockInfo: a.GetLock(), Stamp: x.core.Now()}
}

func (x *table) apply(r *dlmv1.Request) []*dlmv1.Answer {
	if r.Session != 0 {
		x.sequences[r.Session]++
		r.Instance, r.Sequence = 1, x.sequences[r.Session]
	}
	index := x.core.Index() + 1
	return x.core.Replay(index, &dlmv1.Batch{Version: core.NewestVersion, Stamp: index, Requests: []*dlmv1.Request{r}}).Answers
}

var labels = regexp.MustCompile(`job\d+`)

func (x *table) open() uint64 {
	op := &dlmv1.Open{Key: fmt.Appendf(nil, "%016d", x.core.Index()), Label: fmt.Sprint("job", x.core.Index())}
	return x.apply(&dlmv1.Request{Op: &dlmv1.Request_Open{Open: op}})[0].Session
}

func (x *table) changePool(op *dlmv1.ChangePool) {
	if x.kind == "pool" || x.kind == "named" {
		x.apply(&dlmv1.Request{Session: x.open(), Op: &dlmv1.Request_ChangePool{ChangePool: op}})
	}
}

// acquire reports whether the request was queued.
func (x *table) acquire(r Request) bool {
	f := r.Flags
	op := &dlmv1.Acquire{
		Lock: r.Names[0], Also: r.Names[1:], Replaces: r.Replaces, Selector: f.Selector,
		Permits: f.Permits, Pool: f.Pool, Weight: f.Weight, LockDelayNanos: uint64(f.LockDelay),
	}
	if f.Shared || f.TakesSlots() {
		op.Mode = dlmv1.Mode_MODE_SHARED
	}
	return len(x.apply(&dlmv1.Request{Session: r.Session, Op: &dlmv1.Request_Acquire{Acquire: op}})) == 0
}

func (x *table) drawHold() (string, *dlmv1.Holder) {
	l := x.read(&dlmv1.GetLock{Lock: x.names[x.IntN(len(x.names))]})
	if len(l.Holders) == 0 {
		return l.Lock, nil
	}
	return l.Lock, l.Holders[x.IntN(len(l.Holders))]
}

func (x *table) drawRequest() Request {
	if name, h := x.drawHold(); h != nil && x.IntN(6) == 0 {
		return Request{Session: h.Session, Names: []string{name}, Flags: &Flags{}, Replaces: h.Token}
	}
	f := &Flags{LockDelay: time.Duration(x.IntN(2)) * time.Second}
	switch weight := max(1, x.Uint64N(4)); {
	case x.IntN(4) == 0:
	case x.kind == "plain":
		f.Shared = true
	case x.kind == "semaphore" || x.IntN(3) == 0:
		f.Permits, f.Weight = drawnSlots-1, weight
	default:
		f.Pool, f.Weight = true, weight
	}
	r := Request{Session: x.open(), Flags: f}
	for _, i := range x.Perm(len(x.names))[:max(1, x.IntN(4))] {
		r.Names = append(r.Names, x.names[i])
	}
	if x.kind == "named" && f.Pool && len(r.Names) == 1 {
		f.Selector = drawnSelectors[x.IntN(len(drawnSelectors))]
	}
	return r
}

func (x *table) step() {
	name, h := x.drawHold()
	switch n := x.IntN(12); {
	case n == 0 && h != nil:
		op := &dlmv1.Revoke{Lock: name, Token: h.Token, Now: x.IntN(3) > 0}
		x.apply(&dlmv1.Request{Session: x.open(), Op: &dlmv1.Request_Revoke{Revoke: op}})
	case n <= 2 && h != nil:
		op := &dlmv1.Release{Lock: name, Token: h.Token, Ending: &dlmv1.Ending{KeepNanos: x.Uint64N(2) * 1e9}}
		x.apply(&dlmv1.Request{Session: h.Session, Op: &dlmv1.Request_Release{Release: op}})
	case n == 3:
		for slot := range 1 + x.Uint64N(2*drawnSlots) {
			x.changePool(&dlmv1.ChangePool{Pool: name, Kind: dlmv1.ChangePool_KIND_DISABLE, Slot: slot})
		}
	case n == 4 || n == 5:
		x.changePool(&dlmv1.ChangePool{Pool: name, Kind: dlmv1.ChangePool_KIND_ENABLE, Slot: x.Uint64N(drawnSlots)})
	default:
		x.acquire(x.drawRequest())
	}
}

// explained returns the server's obstacles of a session's queued acquire.
func (x *table) explained(name string, session uint64) []*dlmv1.Obstacle {
	all := x.read(&dlmv1.GetLock{Lock: name, Explain: true, ExplainSession: session}).Explanations
	if len(all) == 0 {
		return nil
	}
	return all[0].Obstacles
}

// culprits returns the labels that the server names in an obstacle, and in those of the waiters ahead.
func (x *table) culprits(o *dlmv1.Obstacle) (all []string) {
	for _, h := range o.Holders {
		all = append(all, h.Label)
	}
	if o.Behind != nil {
		all = append(all, o.Behind.Label)
		for _, further := range x.explained(o.Lock, o.Behind.Session) {
			all = append(all, x.culprits(further)...)
		}
	}
	return all
}

// The server's explanation of a queued acquire is the reference: while it waits, and after it has left.
// An acquire that leaves at once stands for a try.
func TestNoMessageBlamesABystander(t *testing.T) {
	var messages []string
	for seed := range uint64(10_000) {
		kind := "named"
		if seed < 6000 {
			kind = []string{"plain", "semaphore", "pool"}[seed%3]
		}
		x := newTable(t, seed, kind)
		for range x.IntN(12) {
			x.step()
		}
		r := x.drawRequest()
		if !x.acquire(r) {
			continue
		}
		began, sequence := x.core.Now(), x.sequences[r.Session]
		for range x.IntN(2) * x.IntN(8) {
			x.step()
		}
		want, culprits := map[string]*dlmv1.Obstacle{}, map[string][]string{}
		for _, o := range x.explained(r.Names[0], r.Session) {
			want[o.Lock], culprits[o.Lock] = o, x.culprits(o)
		}
		if len(want) == 0 || x.sequences[r.Session] != sequence { // it has been granted or rejected
			continue
		}
		check := func(waited uint64, describe func(obstacle) string) {
			o, err := r.findObstacle(t.Context(), x, time.Duration(waited))
			text, lock := describe(o), o.lock.GetLock()
			if err != nil || !o.exists() || want[lock] == nil {
				t.Fatalf("seed %d: %q of lock %q (%v), but the obstacles are %v", seed, text, lock, err, want)
			}
			named := labels.FindAllString(text, -1)
			if slices.ContainsFunc(named, func(label string) bool { return !slices.Contains(culprits[lock], label) }) {
				t.Fatalf("seed %d: %q, but the culprits are %v", seed, text, culprits[lock])
			}
			if len(named) < leastNamed(want[lock]) {
				t.Fatalf("seed %d: %q leaves out a cause in %v", seed, text, want[lock])
			}
			messages = append(messages, text)
		}
		check(0, func(o obstacle) string {
			wantBlockerOnScreen(t, o)
			return o.waitReason(withoutSpans)
		})
		x.apply(&dlmv1.Request{Session: r.Session, Op: &dlmv1.Request_Cancel{Cancel: &dlmv1.Cancel{Sequence: sequence}}})
		check(x.core.Now()-began, r.describeRefusal)
	}
	all := strings.Join(messages, "\n")
	for _, kind := range []string{
		"is held by", "was revoked", "is kept", "lock-delay", "paused", "the request needs", "which needs 1 more slot in service",
		"locks at once", "upgrades", "waits for", "too few slots", "an older waiter claims", "slots with a=1", "on slot q",
	} {
		if !strings.Contains(all, kind) {
			t.Errorf("no drawn message says %q", kind)
		}
	}
}

// wantBlockerOnScreen checks that a terminal of 80 columns shows the first party that a wait names.
func wantBlockerOnScreen(t *testing.T, o obstacle) {
	const columns = 79
	for _, name := range []string{"nightly-report", strings.Repeat("long/", 20)} {
		line := waitStatus{name: name, obstacle: o}.terminalLine(59*time.Minute, columns)
		if at := labels.FindStringIndex(line); at != nil && at[1] > columns {
			t.Fatalf("the terminal cuts off the blocker: %s", line)
		}
	}
}

// leastNamed returns how many parties a message about an obstacle must name.
func leastNamed(o *dlmv1.Obstacle) int {
	switch {
	case o.MissingSlots > 0 || o.DelayedUntil != 0:
		return 0
	case o.OnlyBehind && len(o.Holders) > 0:
		return 2
	}
	return 1
}

func TestHolderBehindAChainOfWaitersIsNamed(t *testing.T) {
	x := newTable(t, 0, "plain")
	var r Request
	for _, names := range [][]string{{"a"}, {"a", "b"}, {"b", "c"}, {"c"}} {
		r = Request{Session: x.open(), Names: names, Flags: &Flags{}}
		x.acquire(r)
	}
	o, err := r.findObstacle(t.Context(), x, 0)
	holder := x.read(&dlmv1.GetLock{Lock: "a"}).Holders[0].Label
	if text := o.waitReason(withoutSpans); !strings.Contains(text, `for "a", held by `+holder) {
		t.Errorf("%q (%v) does not name %s", text, err, holder)
	}
}

func TestReadersBehindATimedOutWriterAreNotCounted(t *testing.T) {
	l := client.LockInfo{LockInfo: &dlmv1.LockInfo{}, Stamp: 30}
	for _, granted := range []uint64{1, 2, 28, 29} {
		l.Holders = append(l.Holders, &dlmv1.Holder{Token: granted, Granted: granted, Mode: dlmv1.Mode_MODE_SHARED})
	}
	if text := obstacleAt(l, &dlmv1.Waiter{Since: 10}).refusal(); !strings.HasSuffix(text, " and 1 more") {
		t.Errorf("got %q", text)
	}
}
