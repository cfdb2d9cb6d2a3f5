package dlmtest_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"dlm/client"
	"dlm/dlmtest"
)

// fleetWorker is a call of Divide that counts its running work.
type fleetWorker struct {
	running atomic.Int64
	leave   context.CancelFunc
	ended   chan error
}

func joinFleet(t *testing.T, c *client.Client, n int) *fleetWorker {
	return joinFleetNamed(t, c, "orders", n)
}

func joinFleetNamed(t *testing.T, c *client.Client, name string, n int) *fleetWorker {
	ctx, leave := context.WithCancel(t.Context())
	w := &fleetWorker{leave: leave, ended: make(chan error, 1)}
	var call sync.WaitGroup
	t.Cleanup(call.Wait)
	call.Go(func() {
		w.ended <- c.Divide(ctx, name, n, func(ctx context.Context, _ int, _ *client.Lock) error {
			w.running.Add(1)
			defer w.running.Add(-1)
			<-ctx.Done()
			return context.Cause(ctx)
		})
	})
	time.Sleep(time.Second)
	return w
}

func wantCounts(t *testing.T, workers []*fleetWorker, want ...int64) {
	t.Helper()
	var got []int64
	for _, w := range workers {
		got = append(got, w.running.Load())
	}
	if !slices.Equal(got, want) {
		t.Fatalf("the workers have %v partitions, want %v", got, want)
	}
}

func (w *fleetWorker) wantEnd(t *testing.T, want error) {
	t.Helper()
	if err := <-w.ended; !errors.Is(err, want) || w.running.Load() != 0 {
		t.Fatalf("Divide returns %v with %d partitions running, want %v and none", err, w.running.Load(), want)
	}
}

func quiet() client.Option { return client.WithLogger(slog.New(slog.DiscardHandler)) }

func TestFleetFollowsJoinsLeavesAndLosses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := dlmtest.Start(t)
		shared, unlucky := server.Client(quiet()), server.Client(quiet())
		workers := []*fleetWorker{joinFleet(t, unlucky, 8), joinFleet(t, shared, 8), joinFleet(t, shared, 8)}
		wantCounts(t, workers, 3, 3, 2)

		server.Cut(unlucky)
		time.Sleep(31 * time.Second)
		wantCounts(t, workers, 0, 4, 4)
		server.Mend(unlucky)
		time.Sleep(10 * time.Second)
		wantCounts(t, workers, 2, 3, 3)

		session, err := shared.Session(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		server.Expire(session)
		time.Sleep(10 * time.Second)
		workers[1].leave()
		workers[1].wantEnd(t, context.Canceled)
		time.Sleep(time.Second)
		wantCounts(t, workers, 4, 0, 4)

		for _, lock := range []string{"orders/partitions", "orders/members"} {
			server.Revoke(lock, "a test")
			synctest.Wait()
			wantCounts(t, workers, 0, 0, 0)
			time.Sleep(3 * time.Second)
			wantCounts(t, workers, 4, 0, 4)
		}
	})
}

// The fleets share a session and partition numbers. No event in one may reach the other.
func TestFleetsOfOneClientAreIndependent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := dlmtest.Start(t)
		c := server.Client(quiet())
		workers := []*fleetWorker{joinFleetNamed(t, c, "orders", 4), joinFleetNamed(t, c, "mail", 3)}
		wantCounts(t, workers, 4, 3)

		workers = append(workers, joinFleetNamed(t, server.Client(quiet()), "orders", 4))
		wantCounts(t, workers, 2, 3, 2)

		server.Revoke("mail/partitions", "a test")
		synctest.Wait()
		wantCounts(t, workers, 2, 0, 2)
		time.Sleep(3 * time.Second)
		wantCounts(t, workers, 2, 3, 2)

		workers[0].leave()
		workers[0].wantEnd(t, context.Canceled)
		time.Sleep(time.Second)
		wantCounts(t, workers, 0, 3, 4)
	})
}

func TestTwoCallsOfOneClientDoNotOverlap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := dlmtest.Start(t)
		c := server.Client(quiet())
		first, leave := context.WithCancel(t.Context())
		second, stop := context.WithCancel(t.Context())
		slow, finish := context.WithCancel(t.Context())
		var calls sync.WaitGroup
		defer calls.Wait()
		defer stop()
		defer finish()
		var starts atomic.Int64
		for _, ctx := range []context.Context{first, second} {
			calls.Go(func() {
				_ = c.Divide(ctx, "orders", 1, func(ctx context.Context, _ int, _ *client.Lock) error {
					starts.Add(1)
					<-ctx.Done()
					<-slow.Done()
					return nil
				})
			})
			time.Sleep(time.Second)
		}
		server.Revoke("orders/partitions", "a test")
		time.Sleep(time.Second)
		leave()
		time.Sleep(2 * time.Minute)
		if n := starts.Load(); n != 1 {
			t.Errorf("%d works run at once", n)
		}
		finish()
		time.Sleep(2 * time.Second)
		if n := starts.Load(); n != 2 {
			t.Errorf("the partition has started %d times, want 2", n)
		}
	})
}

func TestRevokedWorkDelaysOnlyItsOwnPartition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := dlmtest.Start(t)
		c := server.Client(quiet())
		ctx, leave := context.WithCancel(t.Context())
		slow, finish := context.WithCancel(t.Context())
		var call sync.WaitGroup
		defer call.Wait()
		defer leave()
		defer finish()
		var starts [2]atomic.Int64
		call.Go(func() {
			_ = c.Divide(ctx, "orders", 2, func(ctx context.Context, partition int, _ *client.Lock) error {
				starts[partition].Add(1)
				<-ctx.Done()
				if partition == 0 {
					<-slow.Done()
				}
				return nil
			})
		})
		wantStarts := func(want ...int64) {
			t.Helper()
			time.Sleep(2 * time.Second)
			if got := []int64{starts[0].Load(), starts[1].Load()}; !slices.Equal(got, want) {
				t.Fatalf("the partitions have started %v times, want %v", got, want)
			}
		}
		holders := func() (valid, revoked int) {
			info, err := c.GetLock(ctx, "orders/partitions")
			if err != nil {
				t.Fatal(err)
			}
			for _, h := range info.GetHolders() {
				if h.GetRevoked() {
					revoked++
				}
			}
			return len(info.GetHolders()) - revoked, revoked
		}
		wantStarts(1, 1)
		server.Revoke("orders/partitions", "a test")
		wantStarts(1, 2)

		// When the revoked hold's lease ends, the server refuses the session's waiting acquires.
		for _, revoked := holders(); revoked > 0; _, revoked = holders() {
			time.Sleep(100 * time.Millisecond)
		}
		time.Sleep(100 * time.Millisecond)
		if valid, _ := holders(); valid != 2 {
			t.Fatalf("the worker holds %d partitions after that refusal, want 2", valid)
		}
		wantStarts(1, 2)
		finish()
		wantStarts(2, 2)
	})
}

func TestDivideEndsWithWhatRepeatingCannotCure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := dlmtest.Start(t)
		c := server.Client(quiet())
		first := joinFleet(t, c, 4)
		joinFleet(t, server.Client(), 5).wantEnd(t, client.ErrPermits)
		joinFleet(t, c, 5).wantEnd(t, client.ErrPermits)
		wantCounts(t, []*fleetWorker{first}, 4)

		_ = c.Close()
		first.wantEnd(t, client.ErrClosed)
		joinFleet(t, c, 4).wantEnd(t, client.ErrClosed)
	})
}

func TestDivideRejectsBadArguments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dlmtest.Start(t).Client()
		work := func(context.Context, int, *client.Lock) error { return nil }
		longest := strings.Repeat("x", 255-len("/members")) // too long only for the partitions
		for says, err := range map[string]error{
			"the name is empty": c.Divide(t.Context(), "", 1, work),
			"got 0 partitions":  c.Divide(t.Context(), "orders", 0, work),
			"got -1 partitions": c.Divide(t.Context(), "orders", -1, work),
			"function is nil":   c.Divide(t.Context(), "orders", 1, nil),
			"..":                c.Divide(t.Context(), "a/..", 1, work),
			"255":               c.Divide(t.Context(), longest, 1, work),
		} {
			if !errors.Is(err, client.ErrInvalid) || !strings.Contains(err.Error(), says) {
				t.Errorf("got %v, want ErrInvalid with %q", err, says)
			}
		}
	})
}

func TestLeavingDoesNotWaitForAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := dlmtest.Start(t)
		w := joinFleet(t, server.Client(quiet()), 4)
		server.Cut()
		began := time.Now()
		w.leave()
		synctest.Wait()
		wantCounts(t, []*fleetWorker{w}, 0)
		w.wantEnd(t, context.Canceled)
		if took := time.Since(began); took > time.Second {
			t.Errorf("Divide returns after %v, want a second at most", took)
		}
	})
}

// Without WithLogger, the errors of the work go to the default logger. Its cancellation is no error.
func TestFailedWorkIsLoggedAndRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var logged strings.Builder
		defer slog.SetDefault(slog.Default())
		slog.SetDefault(slog.New(slog.NewTextHandler(&logged, nil)))
		ctx, leave := context.WithCancel(t.Context())
		var tokens []uint64
		began := time.Now()
		_ = dlmtest.Start(t).Client().Divide(ctx, "orders", 1, func(ctx context.Context, _ int, l *client.Lock) error {
			switch tokens = append(tokens, l.Token()); len(tokens) {
			case 1:
				return errors.New("the database is down")
			case 2:
				return nil
			}
			leave()
			return ctx.Err()
		})
		if len(tokens) != 3 || len(slices.Compact(tokens)) != 1 || time.Since(began) < 2*time.Second {
			t.Errorf("the work had the tokens %v in %v, want one token three times, a second apart", tokens, time.Since(began))
		}
		const want = `fleet=orders partition=0 why="the database is down"`
		if strings.Count(logged.String(), "\n") != 1 || !strings.Contains(logged.String(), want) {
			t.Errorf("the log is %q, want one line with %q", &logged, want)
		}
	})
}
