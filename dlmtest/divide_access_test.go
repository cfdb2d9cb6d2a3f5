package dlmtest_test

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"dlm/client"
	"dlm/grpcserver"
	"dlm/test/kit/ports"
)

// expiryLog records whether a line has mentioned an expired token, and whether that was refused a session.
type expiryLog struct{ seen, refusedOpen atomic.Bool }

func (l *expiryLog) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "expired at") {
		l.seen.Store(true)
		if strings.Contains(string(line), "open session") {
			l.refusedOpen.Store(true)
		}
	}
	return len(line), nil
}

// A new token cures an expired one, so the work goes on meanwhile. Nothing cures a missing permission.
// Without TLS, a server takes tokens only over loopback, so this test runs in real time.
func TestDivideOutlastsAnExpiredTokenButNotADenial(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	await := func(done func() bool) {
		t.Helper()
		for ; !done(); time.Sleep(10 * time.Millisecond) {
			check(ctx.Err())
		}
	}
	var daysAhead atomic.Int32
	date := func() time.Time { return time.Now().AddDate(0, 0, int(daysAhead.Load())) }
	listener, err := ports.Listen()
	check(err)
	server, err := grpcserver.Open(grpcserver.Options{Listener: listener, Dir: t.TempDir(), Date: date, SegmentBytes: 1 << 20})
	check(err)
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve() })
	t.Cleanup(serving.Wait)
	t.Cleanup(server.Stop)
	dial := func(options ...client.Option) *client.Client {
		c, err := client.Dial(listener.Addr().String(), options...)
		check(err)
		t.Cleanup(func() { _ = c.Close() })
		return c
	}

	admin := dial(quiet())
	expiring, err := admin.NewExpiringToken(ctx, "ann", date().Add(time.Hour))
	check(err)
	lasting, err := admin.NewToken(ctx, "ann")
	check(err)
	var token atomic.Pointer[string]
	token.Store(&expiring)
	var log expiryLog
	ann := dial(client.WithLogger(slog.New(slog.NewTextHandler(&log, nil))),
		client.WithToken(func() (string, error) { return *token.Load(), nil }))
	first, second := joinFleet(t, ann, 4), joinFleet(t, admin, 4)
	await(func() bool { return second.running.Load() == 2 })

	daysAhead.Store(1)
	second.leave()
	await(func() bool { return log.seen.Load() || len(first.ended) > 0 })
	wantCounts(t, []*fleetWorker{first}, 2)

	session, err := ann.Session(ctx)
	check(err)
	check(admin.RevokeSession(ctx, session.ID()))
	await(func() bool { return log.refusedOpen.Load() || len(first.ended) > 0 })
	if len(first.ended) > 0 {
		t.Fatalf("without a session, Divide returns %v", <-first.ended)
	}

	token.Store(&lasting)
	await(func() bool { return first.running.Load() == 4 })

	rights, err := admin.Rights(ctx)
	check(err)
	check(admin.SetRights(ctx, rights.GetVersion(), rights.GetText()+"ann operate\nann acquire other/*\n"))
	joinFleet(t, ann, 4).wantEnd(t, client.ErrDenied)
}
