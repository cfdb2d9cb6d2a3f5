package grpcserver

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/grpcserver/internal/forward"
	"dlm/grpcserver/internal/outbox"
	"dlm/test/kit/ports"
	"dlm/test/kit/testsize"
	"dlm/wal/osfs"
	"dlm/wal/vfs"
)

// saysWhy requires that a server which does not serve says so to everybody who asks, with words of the reason.
func saysWhy(t *testing.T, s *Server, address, reason string) {
	t.Helper()
	for _, path := range []string{"/v1/status", "/v1/locks"} {
		a, err := http.Get("http://" + address + path)
		if err != nil {
			t.Errorf("%s is not answered: %v", path, err)
			continue
		}
		body, err := io.ReadAll(a.Body)
		_ = a.Body.Close()
		if err != nil || a.StatusCode != http.StatusServiceUnavailable || !strings.Contains(string(body), reason) {
			t.Errorf("%s: %d %s, %v", path, a.StatusCode, body, err)
		}
	}
	cc, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer cc.Close()
	var said metadata.MD
	h, err := healthpb.NewHealthClient(cc).Check(timeout(t), &healthpb.HealthCheckRequest{}, grpc.Trailer(&said))
	if err != nil || h.GetStatus() != healthpb.HealthCheckResponse_NOT_SERVING || !strings.Contains(strings.Join(said.Get(HealthWhy), ""), reason) {
		t.Errorf("health: %v, %v, %v", h, said, err)
	}
	c, err := client.Dial(address)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	err = errorSaying(t, 2*forward.ElectionTime, reason, func(ctx context.Context) error {
		_, err := c.Status(ctx)
		return err
	})
	if err == nil || !strings.Contains(err.Error(), reason) {
		t.Errorf("a client of the library: %v", err)
	}
	var a Admin
	a.Show(s)
	w := httptest.NewRecorder()
	a.pages().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://localhost/readyz", nil))
	if w.Code != http.StatusServiceUnavailable || !strings.Contains(w.Body.String(), reason) {
		t.Errorf("/readyz: %d %s", w.Code, w.Body)
	}
}

// errorSaying returns the error of a call that the client retries until its timeout. The timeout
// doubles while the error lacks the server's reason, which may arrive late on a busy machine.
func errorSaying(t *testing.T, patience time.Duration, reason string, call func(context.Context) error) error {
	for ; ; patience *= 2 {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		err := call(ctx)
		cancel()
		if err == nil || strings.Contains(err.Error(), reason) || patience > 20*time.Second {
			return err
		}
	}
}

// abort ends members without a hand-over.
func abort(members []*comrade) {
	for _, m := range members {
		m.server().inbox.put(event{kind: eventAbort, err: context.Canceled})
		<-m.ended
	}
}

// The last of three members answers whoever asks it, also him who asked while it still led.
func TestMissingLeaderIsReported(t *testing.T) {
	testsize.Slow(t)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	all := startGroup(ctx, t)
	abort(all[1:])
	last := all[0]
	a, err := http.Get("http://" + last.address + "/v1/status")
	if err != nil || a.StatusCode != http.StatusServiceUnavailable {
		t.Errorf("a request from before it knew: %v, %v", a, err)
	}
	saysWhy(t, last.server(), last.address, "knows no leader")
	for !strings.Contains(last.server().why().Error(), "start or reconnect") {
		if ctx.Err() != nil {
			t.Fatalf("no advice: %v", last.server().why())
		}
		time.Sleep(10 * time.Millisecond)
	}
	var page strings.Builder
	last.server().writeStatus(ctx, &page)
	for _, want := range []string{"disk: ok", last.address + " is running", all[1].address + " does not answer", all[2].address + " does not answer"} {
		if !strings.Contains(page.String(), want) {
			t.Errorf("no %q in its status:\n%s", want, &page)
		}
	}
	all[1].again()
	for !last.server().Ready() {
		if ctx.Err() != nil {
			t.Fatal("two of three do not serve")
		}
		time.Sleep(10 * time.Millisecond)
	}
	if a, err := http.Get("http://" + last.address + "/v1/status"); err != nil || a.StatusCode != http.StatusOK {
		t.Errorf("two of three run: %v, %v", a, err)
	}
}

// witness is a call that looks at the server at the instant of its answer.
type witness struct {
	*outbox.Reply
	look func()
}

func (w witness) Deliver(f *dlmv1.ServerFrame, size int64) bool {
	w.look()
	return w.Reply.Deliver(f, size)
}

// A client that learns of lost leadership reconnects at once. The listener must not admit it to
// the former leader.
func TestListenerLearnsOfLostLeadershipFirst(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	all, resume := startStableGroup(ctx, t)
	abort(all[1:])
	s := all[0].server()
	var letsIn bool
	w := witness{outbox.NewReply(), func() { letsIn = s.router.View().Leads || s.Ready() }}
	open := &dlmv1.Request{Op: &dlmv1.Request_Open{Open: &dlmv1.Open{Key: []byte("0123456789abcdef")}}}
	s.inbox.put(event{kind: eventCall, conn: s.lastConn.Add(1), peer: w, frame: &dlmv1.ClientFrame{Requests: []*dlmv1.Request{open}}})
	resume()
	select {
	case f := <-w.Frame:
		if why := f.GetAnswers()[0].GetReason(); why != dlmv1.Reason_REASON_NOT_LEADER || letsIn {
			t.Errorf("the answer is %v; the door lets clients in meanwhile: %v", why, letsIn)
		}
	case <-ctx.Done():
		t.Fatal("a server without a majority does not answer")
	}
}

// fullFS has no room for what is written to the log while it is full.
type fullFS struct {
	vfs.FS
	full atomic.Bool
}

type fullFile struct {
	vfs.File
	fs *fullFS
}

func (f *fullFS) wrap(file vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return fullFile{file, f}, nil
}

func (f *fullFS) Create(name string) (vfs.File, error) { return f.wrap(f.FS.Create(name)) }
func (f *fullFS) Open(name string) (vfs.File, error)   { return f.wrap(f.FS.Open(name)) }

func (f fullFile) WriteSynced(p []byte, off int64) error {
	if f.fs.full.Load() {
		return vfs.ErrNoSpace
	}
	return f.File.WriteSynced(p, off)
}

// A server that cannot begin on a full disk says so, and begins when there is room.
func TestFullDiskIsReported(t *testing.T) {
	testsize.Slow(t)
	l, err := ports.Listen()
	if err != nil {
		t.Fatal(err)
	}
	disk := &fullFS{FS: osfs.New()}
	s, err := Open(Options{Dir: t.TempDir(), FS: disk, Listener: l, SegmentBytes: 64 << 10})
	if err != nil {
		t.Fatal(err)
	}
	disk.full.Store(true)
	served := make(chan error, 1)
	go func() { served <- s.Serve() }()
	for !s.noRoom.Load() {
		time.Sleep(time.Millisecond)
	}
	saysWhy(t, s, l.Addr().String(), "the disk is full")
	disk.full.Store(false)
	<-s.Serving()
	s.Stop()
	if err := <-served; err != nil {
		t.Error(err)
	}
}
