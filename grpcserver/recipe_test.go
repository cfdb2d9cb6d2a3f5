package grpcserver

import (
	"context"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
	"google.golang.org/grpc/status"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/api/dlm/v1/dlmv1grpc"
	"dlm/test/kit/testsize"
)

// recipe is the minimal client of service.proto, with the generated stubs only. Its TTL outlasts the
// test, so a lock that it leaves behind is noticed.
type recipe struct {
	c                 dlmv1grpc.LocksClient
	session, instance uint64
	sequence          atomic.Uint64
}

func openRecipe(ctx context.Context, c dlmv1grpc.LocksClient, letter string) *recipe {
	r := &recipe{c: c}
	a := r.decide(ctx, open(letter, time.Hour))
	r.session, r.instance = a.GetSession(), a.GetInstance()
	return r
}

func (r *recipe) next(q *dlmv1.Request) *dlmv1.Request {
	q.Session, q.Instance, q.Sequence = r.session, r.instance, r.sequence.Add(1)
	return q
}

// try makes one call. It returns nil if that is undecided.
func (r *recipe) try(ctx context.Context, q *dlmv1.Request) *dlmv1.Answer {
	a, err := r.c.Call(ctx, q)
	for _, d := range status.Convert(err).Details() {
		a, _ = d.(*dlmv1.Answer)
	}
	undecided := []dlmv1.Reason{dlmv1.Reason_REASON_NOT_LEADER, dlmv1.Reason_REASON_UNAVAILABLE, dlmv1.Reason_REASON_OVERLOADED}
	if slices.Contains(undecided, a.GetReason()) {
		return nil
	}
	return a
}

// decide repeats a request until it is decided. It returns nil if ctx ends first.
func (r *recipe) decide(ctx context.Context, q *dlmv1.Request) *dlmv1.Answer {
	for patience := 200 * time.Millisecond; ctx.Err() == nil; patience += 50 * time.Millisecond {
		call, cancel := context.WithTimeout(ctx, patience)
		a := r.try(call, q)
		cancel()
		if a != nil {
			return a
		}
		time.Sleep(10 * time.Millisecond)
	}
	return nil
}

func (r *recipe) call(ctx context.Context, q *dlmv1.Request) *dlmv1.Answer {
	return r.decide(ctx, r.next(q))
}

// frozenConn stays open but carries nothing once frozen is set, like one to a stopped process.
type frozenConn struct {
	net.Conn
	frozen *atomic.Bool
	closed context.Context
	close  func()
}

func (c frozenConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.frozen.Load() {
		<-c.closed.Done()
		return 0, net.ErrClosed
	}
	return n, err
}

func (c frozenConn) Write(b []byte) (int, error) {
	if c.frozen.Load() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func (c frozenConn) Close() error {
	c.close()
	return c.Conn.Close()
}

// recipeChannel has the settings of docs/client.md. frozen applies to the first member.
func recipeChannel(t *testing.T, members []*comrade, frozen *atomic.Bool) dlmv1grpc.LocksClient {
	t.Helper()
	var all resolver.State
	for _, m := range members {
		all.Addresses = append(all.Addresses, resolver.Address{Addr: m.address})
	}
	names := manual.NewBuilderWithScheme("members")
	names.InitialState(all)
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err != nil || address != members[0].address {
			return c, err
		}
		closed, close := context.WithCancel(context.Background())
		return frozenConn{c, frozen, closed, close}, nil
	}
	cc, err := grpc.NewClient("members:///", grpc.WithResolvers(names), grpc.WithContextDialer(dial),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultServiceConfig(`{"loadBalancingConfig": [{"round_robin": {}}]}`),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 5 * time.Second}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cc.Close() })
	return dlmv1grpc.NewLocksClient(cc)
}

// Whatever happens to the leader, a waiter of the recipe keeps its place, and one that gives up leaves
// nothing behind. Nor does an acquire with cancel_with_call, whose call ends with the leader.
func TestRecipeSurvivesFailover(t *testing.T) {
	testsize.Slow(t)
	for name, fail := range map[string]func(*comrade, *atomic.Bool){
		"stopped": func(m *comrade, _ *atomic.Bool) { m.stop() },
		"crashed": func(m *comrade, _ *atomic.Bool) { abort([]*comrade{m}) },
		"frozen": func(m *comrade, frozen *atomic.Bool) {
			frozen.Store(true)
			abort([]*comrade{m})
		},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			members, resume := startStableGroup(ctx, t)
			frozen := new(atomic.Bool)
			c := recipeChannel(t, members, frozen)
			holder, once := openRecipe(ctx, c, "a"), openRecipe(ctx, c, "b")
			quitter, waiter := openRecipe(ctx, c, "c"), openRecipe(ctx, c, "d")
			first := holder.call(ctx, lockCall("l")).GetToken()
			queued := func(want int) {
				t.Helper()
				for ctx.Err() == nil {
					if a, _ := c.Query(ctx, getLock("l")); len(a.GetLock().GetWaiters()) == want {
						return
					}
					time.Sleep(5 * time.Millisecond)
				}
				t.Fatalf("the lock does not get %d waiters", want)
			}

			withCall := lockCall("l")
			withCall.GetAcquire().CancelWithCall = true
			go once.try(ctx, once.next(withCall))
			queued(1)
			givenUp := quitter.next(lockCall("l"))
			go quitter.try(ctx, givenUp)
			queued(2)
			granted := make(chan *dlmv1.Answer, 1)
			go func() { granted <- waiter.call(ctx, lockCall("l")) }()
			queued(3)

			resume()
			fail(members[0], frozen)
			for _, q := range []*dlmv1.Request{keepAliveCall(), unlockCall("l", first)} {
				if a := holder.call(ctx, q); a == nil || a.GetReason() != dlmv1.Reason_REASON_OK {
					t.Fatalf("%v is answered %v", q, a)
				}
			}
			giveUp := &dlmv1.Request{Op: &dlmv1.Request_Cancel{Cancel: &dlmv1.Cancel{Sequence: givenUp.GetSequence()}}}
			token := quitter.call(ctx, giveUp).GetToken()
			if token != first+1 {
				t.Fatalf("the first waiter with a caller has token %d, want %d", token, first+1)
			}
			quitter.call(ctx, unlockCall("l", token))
			if a := <-granted; a.GetToken() != first+2 {
				t.Errorf("the last waiter is answered %v, want token %d", a, first+2)
			}
		})
	}
}
