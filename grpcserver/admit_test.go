package grpcserver

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"dlm/api/dlm/v1/dlmv1grpc"
	"dlm/grpcserver/internal/transport"
	"dlm/test/kit/ports"
	"dlm/test/kit/testsize"
	"dlm/wal/osfs"
	"dlm/wire"
)

// While the directory is recovered health is answered, and whoever wants locks hears why he gets none.
func TestHealthDuringRecovery(t *testing.T) {
	testsize.Slow(t)
	checkLeaks(t)
	l, err := ports.Listen()
	if err != nil {
		t.Fatal(err)
	}
	disk := &faultyFS{FS: osfs.New()}
	release := disk.holdSyncs()
	opened := make(chan *Server)
	go func() {
		s, err := Open(Options{Dir: t.TempDir(), FS: disk, Listener: l, SegmentBytes: 64 << 10})
		if err != nil {
			t.Error(err)
		}
		opened <- s
	}()
	cc, err := grpc.NewClient(l.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer cc.Close()
	says := func(want healthpb.HealthCheckResponse_ServingStatus) {
		t.Helper()
		got, err := healthpb.NewHealthClient(cc).Check(timeout(t), &healthpb.HealthCheckRequest{})
		if err != nil || got.GetStatus() != want {
			t.Errorf("health says %v, %v; want %v", got.GetStatus(), err, want)
		}
	}
	says(healthpb.HealthCheckResponse_NOT_SERVING)
	locks := dlmv1grpc.NewLocksClient(cc)
	if _, err := locks.Call(timeout(t), open("a", 0)); status.Code(err) != codes.Unavailable {
		t.Errorf("a call ended with %v", err)
	}
	if st, err := locks.Stream(timeout(t)); err != nil || status.Code(lastWord(st)) != codes.Unavailable {
		t.Errorf("a stream was not ended: %v", err)
	}
	raw, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer raw.Close()
	bare, err := wire.Begin(raw, maxMessageBytes)
	if err != nil {
		t.Fatal(err)
	}
	if err := lastWord(bareClient{bare, raw}); status.Code(err) != codes.Unavailable {
		t.Errorf("a bare stream ended with %v", err)
	}
	recovered, asked := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(asked)
		for {
			r := httptest.NewRequest(http.MethodGet, "http://locks.example/", nil)
			r.RequestURI, r.URL.Host, r.Close = "", l.Addr().String(), true
			a, err := http.DefaultClient.Do(r)
			if err != nil || a.StatusCode != http.StatusMisdirectedRequest {
				t.Errorf("a request for another host: %v, %v", a, err)
				return
			}
			_ = a.Body.Close()
			select {
			case <-recovered:
				return
			default:
			}
		}
	}()
	release()
	s := <-opened
	close(recovered)
	<-asked
	served := make(chan error, 1)
	go func() { served <- s.Serve() }()
	// A call waits until it is served, but for no longer than admitPatience.
	began := time.Now()
	if _, err := locks.Call(timeout(t), open("a", 0)); err != nil && time.Since(began) < admitPatience {
		t.Errorf("a call did not wait for the server: %v", err)
	}
	<-s.Serving()
	must(t, locks, open("b", 0))
	says(healthpb.HealthCheckResponse_SERVING)
	s.Stop()
	if err := <-served; err != nil {
		t.Error(err)
	}
}

// The listener of an Open that fails is still its owner's.
func TestFailedOpenLeavesTheListener(t *testing.T) {
	checkLeaks(t)
	l, err := ports.Listen()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	s := start(t, Options{Dir: dir})
	if _, err := Open(Options{Dir: dir, Listener: l}); !errors.Is(err, osfs.ErrLocked) {
		t.Fatalf("got %v", err)
	}
	s.stop()
	other := startOn(t, Options{Dir: filepath.Join(dir, "other")}, l, func(ctx context.Context, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "tcp", l.Addr().String())
	})
	overBare(other).leave()
	other.stop()
	if err := l.Close(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("the stop has not closed the listener: %v", err)
	}
}

// TestStartFailsWhileMemberCalls: whoever claims to be a member waits until this server knows who it is, which it never will.
func TestStartFailsWhileMemberCalls(t *testing.T) {
	checkLeaks(t)
	l, err := ports.Listen()
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	damaged := errors.New("damaged")
	opening, opened := make(chan struct{}), make(chan error, 1)
	go func() {
		_, err := Open(Options{Listener: l, Dir: t.TempDir(), Lock: func(string) (func() error, error) {
			<-opening
			return nil, damaged
		}})
		opened <- err
	}()
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Write([]byte(transport.PeerPreface)); err != nil {
		t.Fatal(err)
	}
	time.Sleep(50 * time.Millisecond) // the server has read that
	close(opening)
	select {
	case err := <-opened:
		if !errors.Is(err, damaged) {
			t.Errorf("the start ends with %v", err)
		}
	case <-time.After(time.Minute):
		t.Fatal("the start has failed, and does not end")
	}
}
