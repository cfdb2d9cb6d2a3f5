package grpcserver

import (
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/api/dlm/v1/dlmv1grpc"
	"dlm/client"
	"dlm/internal/certs"
)

// goneCalls makes calls that end at different moments: before the server has seen the request, while it works on it, and after its answer.
func goneCalls(t *testing.T, c dlmv1grpc.LocksClient, n int, next func(i int) *dlmv1.Request) {
	t.Helper()
	for i := range n {
		ctx, cancel := context.WithTimeout(t.Context(), time.Duration(100+i%20*50)*time.Microsecond)
		_, _ = c.Call(ctx, next(i))
		cancel()
	}
}

// held says whether a token is still that of its lock's holder, once the server has dealt with the calls that have gone.
func held(t *testing.T, c dlmv1grpc.LocksClient, lock string, token uint64) bool {
	t.Helper()
	time.Sleep(20 * time.Millisecond)
	got, err := c.Query(timeout(t), &dlmv1.Read{Op: &dlmv1.Read_CheckToken{CheckToken: &dlmv1.CheckToken{Lock: lock, Token: token}}})
	if err != nil {
		t.Fatal(err)
	}
	return got.GetCurrent()
}

// TestOtherClientCannotAbandon: Bob may only read public/*, and calls for Alice's acquire in the name of her session.
func TestOtherClientCannotAbandon(t *testing.T) {
	dir := authority(t)
	ca := filepath.Join(dir, "ca.crt")
	r := start(t, Options{Dir: t.TempDir(), TLS: serverTLS(t, dir)})
	defer r.stop()
	address := r.opts.Listener.Addr().String()
	a, b := issue(t, dir, certs.Request{Name: "alice"}), issue(t, dir, certs.Request{Name: "bob"})
	alice, err := client.Dial(address, client.WithTLS(ca, a.Cert, a.Key))
	if err != nil {
		t.Fatal(err)
	}
	defer alice.Close()
	if err := alice.SetRights(timeout(t), 0, "alice operate\nalice acquire *\nbob read public/*\n"); err != nil {
		t.Fatal(err)
	}
	s, err := alice.OpenSession(timeout(t))
	if err != nil {
		t.Fatal(err)
	}
	l, err := s.Lock(timeout(t), "leader")
	if err != nil {
		t.Fatal(err)
	}

	cfg := inMemory(t, dir)
	pair, err := certs.Open(certs.Files{CA: ca, Cert: b.Cert, Key: b.Key}, nil)
	if err != nil {
		t.Fatal(err)
	}
	cfg.Certificates = append(cfg.Certificates[:0], *pair.Now().Own)
	cc, err := grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(credentials.NewTLS(cfg)))
	if err != nil {
		t.Fatal(err)
	}
	defer cc.Close()
	goneCalls(t, dlmv1grpc.NewLocksClient(cc), 200, func(i int) *dlmv1.Request {
		r := acquire(s.ID(), uint64(1+i/20), "leader", nil) // sequences are small numbers
		r.GetAcquire().CancelWithCall = true
		return r
	})
	time.Sleep(20 * time.Millisecond)
	if got, err := alice.GetLock(timeout(t), "leader"); err != nil || len(got.GetHolders()) != 1 || l.Err() != nil {
		t.Errorf("after Bob's calls the lock is %v, %v, and Alice hears %v", got, err, l.Err())
	}
}

// TestCopyDoesNotAbandon: the first call was granted the lock and answered. A proxy that hedges or tries again cancels further ones.
func TestCopyDoesNotAbandon(t *testing.T) {
	r := start(t, Options{Dir: t.TempDir()})
	defer r.stop()
	c, cc := r.connect()
	defer cc.Close()
	o := must(t, c, open("a", time.Hour))
	q := acquire(o.GetSession(), 1, "x", nil)
	q.GetAcquire().CancelWithCall = true
	token := must(t, c, q).GetToken()
	goneCalls(t, c, 200, func(int) *dlmv1.Request { return q })
	if !held(t, c, "x", token) {
		t.Error("the lock was given back while its result was known")
	}

	// The client has its answer, and says so: the server forgets the result, and answers a copy by the hold.
	must(t, c, &dlmv1.Request{Session: o.GetSession(), Instance: 1, Sequence: 2, Watermark: 2, Op: &dlmv1.Request_KeepAlive{KeepAlive: &dlmv1.KeepAlive{}}})
	if again := must(t, c, q).GetToken(); again != token {
		t.Fatalf("a copy is told token %d, not %d", again, token)
	}
	goneCalls(t, c, 200, func(int) *dlmv1.Request { return q })
	if !held(t, c, "x", token) {
		t.Error("the lock was given back once its result was forgotten")
	}
}

// TestCanceledCallLeavesNoHold: whenever a call ends, either it brings the grant or the lock is free again.
func TestCanceledCallLeavesNoHold(t *testing.T) {
	r := start(t, Options{Dir: t.TempDir()})
	defer r.stop()
	c, cc := r.connect()
	defer cc.Close()
	o := must(t, c, open("a", time.Hour))
	told := map[string]uint64{}
	for i := range 200 {
		ctx, cancel := context.WithTimeout(t.Context(), time.Duration(i*5)*time.Microsecond)
		lock := fmt.Sprint("lock ", i)
		q := acquire(o.GetSession(), uint64(1+i), lock, nil)
		q.GetAcquire().CancelWithCall = true
		if a, err := (service{Server: r.Server}).Call(ctx, q); err == nil {
			told[lock] = a.GetToken()
		}
		cancel()
	}
	for began := time.Now(); ; time.Sleep(time.Millisecond) { // the server gives back what nobody was told of a little later
		got, err := c.Query(timeout(t), &dlmv1.Read{Op: &dlmv1.Read_ListHolds{ListHolds: &dlmv1.ListHolds{Session: o.GetSession()}}})
		if err != nil {
			t.Fatal(err)
		}
		holds := map[string]uint64{}
		for _, h := range got.GetHolds() {
			holds[h.GetLock()] = h.GetToken()
		}
		if maps.Equal(holds, told) {
			return
		}
		if time.Since(began) > time.Minute {
			t.Fatalf("held are %v, and callers were told of %v", holds, told)
		}
	}
}
