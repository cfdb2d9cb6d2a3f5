package dlmtest_test

import (
	"context"
	"errors"
	"fmt"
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

// background runs a call until the test ends.
func background(t *testing.T, call func(context.Context) error) {
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { _ = call(t.Context()) })
	time.Sleep(time.Second)
}

func wantState(t *testing.T, c *client.Client, want client.WorkerState, partitions ...client.PartitionState) {
	t.Helper()
	status := c.WorkerStatus("orders")
	var got []client.PartitionState
	for _, p := range status.Partitions {
		got = append(got, p.State)
	}
	if status.State != want || !slices.Equal(got, partitions) {
		t.Fatalf("the worker is %s (%v) with %v, want %s with %v", status.State, status.Err, got, want, partitions)
	}
}

func wantValues(t *testing.T, c *client.Client, want ...string) {
	t.Helper()
	info, err := c.GetLock(t.Context(), "orders/partitions")
	var got []string
	for _, h := range info.GetHolders() {
		got = append(got, string(h.GetValue()))
	}
	slices.Sort(got)
	if err != nil || !slices.Equal(got, want) {
		t.Fatalf("the partitions have the values %q (%v), want %q", got, err, want)
	}
}

type safeLog struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *safeLog) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(line)
}

func (l *safeLog) count(text string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return strings.Count(l.text.String(), text)
}

func TestWorkerKnowsAndLogsItsState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := dlmtest.Start(t)
		var log safeLog
		c, spare := server.Client(client.WithLogger(slog.New(slog.NewTextHandler(&log, nil)))), server.Client(quiet())
		wantState(t, c, client.WorkerStopped)

		server.Cut(c)
		w := joinFleet(t, c, 1)
		wantState(t, c, client.WorkerCutOff)
		time.Sleep(90 * time.Second)
		server.Mend(c)
		time.Sleep(15 * time.Second)
		wantState(t, c, client.WorkerJoined, client.PartitionRunning)
		if log.count("cannot reach the cluster") != 2 || log.count("has reached the cluster") != 1 {
			t.Errorf("want two warnings and the end of the outage in the log:\n%s", &log.text)
		}

		joinFleet(t, spare, 1)
		time.Sleep(time.Second)
		wantState(t, spare, client.WorkerStandingBy)
		server.Cut()
		time.Sleep(20 * time.Second)
		if c.WorkerStatus("orders").Ready() || spare.WorkerStatus("orders").Ready() {
			t.Errorf("in an outage, the workers are %+v and %+v", c.WorkerStatus("orders"), spare.WorkerStatus("orders"))
		}
		w.leave()
		w.wantEnd(t, context.Canceled)
		wantState(t, c, client.WorkerStopped)
	})
}

func TestPanicIsAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dlmtest.Start(t).Client(quiet())
		var broken atomic.Int64 // the number of partitions whose work panics
		broken.Store(2)
		background(t, func(ctx context.Context) error {
			return c.Divide(ctx, "orders", 2, func(ctx context.Context, partition int, _ *client.Lock) error {
				if int64(partition) < broken.Load() {
					panic("a poison message")
				}
				<-ctx.Done()
				return nil
			})
		})
		wantState(t, c, client.WorkerJoined, client.PartitionFailing, client.PartitionFailing)
		wantValues(t, c, "", "")
		time.Sleep(time.Minute)
		wantState(t, c, client.WorkerUnwell, client.PartitionFailing, client.PartitionFailing)
		wantValues(t, c, "failing", "failing")

		broken.Store(1)
		time.Sleep(time.Minute)
		wantState(t, c, client.WorkerJoined, client.PartitionFailing, client.PartitionRunning)
		wantValues(t, c, "", "failing")
		text := c.WorkerStatus("orders").Partitions[0].LastError.Error()
		if !strings.Contains(text, "a poison message") || !strings.Contains(text, "divide_health_test.go") {
			t.Errorf("the error lacks the panic's value or its stack: %s", text)
		}
	})
}

// stubborn is a worker with one partition, whose work returns only when the test ends.
type stubborn struct {
	ctx   context.Context
	lock  *client.Lock
	leave context.CancelFunc
}

func startStubborn(t *testing.T, c *client.Client) *stubborn {
	s := &stubborn{}
	started := make(chan struct{})
	background(t, func(ctx context.Context) error {
		ctx, s.leave = context.WithCancel(ctx)
		return c.Divide(ctx, "orders", 1, func(ctx context.Context, _ int, l *client.Lock) error {
			s.ctx, s.lock = ctx, l
			close(started)
			<-t.Context().Done()
			return nil
		})
	})
	<-started
	return s
}

func (s *stubborn) wantAbort(t *testing.T, want error) {
	t.Helper()
	synctest.Wait()
	cause := context.Cause(s.lock.Context())
	if s.ctx.Err() == nil || !errors.Is(cause, want) || !errors.Is(s.lock.Err(), want) || s.lock.Held() != (want == nil) {
		t.Fatalf("the contexts have %v and %v, and the lock has %v, want a stop and %v", s.ctx.Err(), cause, s.lock.Err(), want)
	}
}

func TestPlannedStopAbortsAfterTheGrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := dlmtest.Start(t).Client(quiet(), client.WithMoveGrace(20*time.Second))
		s := startStubborn(t, c)
		s.leave()
		time.Sleep(20*time.Second - time.Millisecond)
		s.wantAbort(t, nil)
		wantState(t, c, client.WorkerStopped, client.PartitionStopping)
		time.Sleep(time.Millisecond)
		s.wantAbort(t, client.ErrMoved)

		time.Sleep(time.Hour)
		wantState(t, c, client.WorkerStopped, client.PartitionHung)
		wantValues(t, c, "hung") // and it is still held
	})
}

func TestLossEndsTheGrace(t *testing.T) {
	for want, lose := range map[error]func(*dlmtest.Server){
		client.ErrRevoked: func(s *dlmtest.Server) { s.Revoke("orders/partitions", "a test") },
		client.ErrLeadEnds: func(s *dlmtest.Server) {
			s.Cut()
			time.Sleep(25 * time.Second)
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			server := dlmtest.Start(t)
			s := startStubborn(t, server.Client(quiet(), client.WithMoveGrace(time.Hour)))
			s.leave()
			s.wantAbort(t, nil)
			lose(server)
			s.wantAbort(t, want)
		})
	}
}

func TestPoolFleetFollowsItsInventory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const pool = "orders/partitions"
		c := dlmtest.Start(t).Client(quiet())
		var regions sync.Map
		divide := func(ctx context.Context) error {
			return c.DividePool(ctx, "orders", func(ctx context.Context, slot client.Slot, _ *client.Lock) error {
				regions.Store(slot.Name, slot.Attributes["region"])
				defer regions.Delete(slot.Name)
				<-ctx.Done()
				return nil
			})
		}
		err := divide(t.Context())
		if !errors.Is(err, client.ErrNotFound) || !strings.Contains(err.Error(), "dlm pools") {
			t.Fatalf("without a pool, the call returns %v", err)
		}
		wantAfter := func(err error, want ...string) {
			t.Helper()
			time.Sleep(time.Second)
			var got []string
			for name, region := range regions.Range {
				got = append(got, fmt.Sprint(name, "/", region))
			}
			slices.Sort(got)
			if err != nil || !slices.Equal(got, want) {
				t.Fatalf("the work runs on %v (%v), want %v", got, err, want)
			}
		}
		merge := func(name, region string) error {
			slots := []client.SlotSpec{{Name: name, Attributes: map[string]string{"region": region}}}
			_, err := c.ApplyInventory(t.Context(), pool, slots, client.PoolMerge())
			return err
		}

		wantAfter(merge("acme", "eu"))
		background(t, divide)
		background(t, divide) // a second worker in the same session
		wantAfter(merge("bolt", "us"), "acme/eu", "bolt/us")
		_, err = c.DisableSlots(t.Context(), pool, []string{"acme", "bolt"}, "a move")
		wantAfter(err)
		wantState(t, c, client.WorkerStandingBy)
		wantAfter(merge("acme", "asia"))
		wantAfter(c.EnableSlots(t.Context(), pool, []string{"acme"}), "acme/asia")
		joinFleet(t, c, 2).wantEnd(t, client.ErrPermits)
	})
}
