package grpcserver

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding/gzip"

	dlmv1 "dlm/api/dlm/v1"
)

// uploadBytes is the size of the uploads in these tests.
const uploadBytes = 1 << 20

// link carries what a client sends at some rate, and stalls after some bytes.
type link struct {
	net.Conn
	rate   int // bytes per second; 0 = unlimited
	left   int
	closed chan struct{}
	close  func()
}

func (l *link) Write(b []byte) (n int, err error) {
	for n < len(b) && err == nil {
		if l.left <= 0 {
			<-l.closed
			return n, net.ErrClosed
		}
		piece := b[n:min(len(b), n+4096)]
		if l.rate > 0 {
			time.Sleep(time.Duration(len(piece)) * time.Second / time.Duration(l.rate))
		}
		_, err = l.Conn.Write(piece)
		n, l.left = n+len(piece), l.left-len(piece)
	}
	return n, err
}

func (l *link) Close() error {
	l.close()
	return l.Conn.Close()
}

// warnings counts the log lines about the budgets.
type warnings struct{ atomic.Int64 }

func (w *warnings) Write(line []byte) (int, error) {
	w.Add(int64(bytes.Count(line, []byte("bypass the memory budgets"))))
	return len(line), nil
}

// budgetWorld is a server in virtual time.
type budgetWorld struct {
	*running
	session, token uint64 // of the lock "a"
	sequence       atomic.Uint64
	held           said // the lock "http"
	ctx            context.Context
	log            *warnings
	clients        sync.WaitGroup
}

func inBudgetWorld(t *testing.T, share int, f func(t *testing.T, w *budgetWorld)) {
	synctest.Test(t, func(t *testing.T) {
		l := pipes{make(chan net.Conn), make(chan struct{})}
		ctx, cancel := context.WithCancel(t.Context())
		log := &warnings{}
		w := &budgetWorld{running: startOn(t, Options{Dir: t.TempDir(), budgetBytes: share, Logger: slog.New(slog.NewTextHandler(log, nil))}, l, l.dial), ctx: ctx, log: log}
		defer w.stop()
		defer time.Sleep(10 * time.Second) // gRPC's last words take time on a slow link
		defer w.clients.Wait()
		defer cancel()
		w.running = w.through(0, 1<<40)
		c, cc := w.connect()
		defer cc.Close()
		w.session = must(t, c, open("a", time.Hour)).GetSession()
		w.token = must(t, c, acquire(w.session, w.sequence.Add(1), "a", nil)).GetToken()
		w.held = w.httpUser().must("/v1/locks/http/acquire", fields{"ttl": "1h"})
		f(t, w)
	})
}

// through returns the server as it is reached over links of a rate, which stall after some bytes.
func (w *budgetWorld) through(rate, stallAfter int) *running {
	r, dial := *w.running, w.dial
	r.dial = func(ctx context.Context, address string) (net.Conn, error) {
		c, err := dial(ctx, address)
		if err != nil {
			return nil, err
		}
		l := &link{Conn: c, rate: rate, left: stallAfter, closed: make(chan struct{})}
		l.close = sync.OnceFunc(func() { close(l.closed) })
		context.AfterFunc(w.ctx, func() { _ = l.Close() })
		return l, nil
	}
	return &r
}

func (w *budgetWorld) request(op *dlmv1.Request) *dlmv1.Request {
	op.Session, op.Instance, op.Sequence, op.Watermark = w.session, 1, w.sequence.Add(1), 1
	return op
}

func (w *budgetWorld) upload() *dlmv1.Request {
	op := &dlmv1.Append{File: "f", Lock: "a", Token: w.token, Data: make([]byte, uploadBytes)}
	return w.request(&dlmv1.Request{Op: &dlmv1.Request_Append{Append: op}})
}

// streamTo opens a stream without a deadline.
func (w *budgetWorld) streamTo(r *running, overGRPC bool) (clientStream, error) {
	if !overGRPC {
		b := r.bare()
		return b, b.raw.SetDeadline(time.Time{})
	}
	c, cc := r.connect()
	context.AfterFunc(w.ctx, func() { _ = cc.Close() })
	return c.Stream(w.ctx)
}

// An uploader appends uploadBytes. On a stream it retries as the Go client does.
type uploader func(w *budgetWorld, r *running) error

func streamUploader(overGRPC bool) uploader {
	return func(w *budgetWorld, r *running) error {
		st, err := w.streamTo(r, overGRPC)
		frame := &dlmv1.ClientFrame{Requests: []*dlmv1.Request{w.upload()}}
		for err == nil {
			var f *dlmv1.ServerFrame
			if f, err = st.Recv(); err != nil { // first the hello
				break
			}
			if a := f.GetAnswers(); len(a) > 0 && a[0].GetReason() != dlmv1.Reason_REASON_OVERLOADED {
				return reasonOrNil(a[0])
			}
			time.Sleep(time.Second)
			err = st.Send(frame)
		}
		return err
	}
}

func reasonOrNil(a *dlmv1.Answer) error {
	if a.GetReason() != dlmv1.Reason_REASON_OK {
		return fmt.Errorf("got %v", a)
	}
	return nil
}

var uploaders = map[string]uploader{
	"raw TCP":     streamUploader(false),
	"gRPC stream": streamUploader(true),
	"gRPC call": func(w *budgetWorld, r *running) error {
		c, cc := r.connect()
		defer cc.Close()
		_, err := c.Call(w.ctx, w.upload())
		return err
	},
	"HTTP": func(w *budgetWorld, r *running) error {
		body := fields{"session": w.held.Session, "token": w.held.Token, "lock": "http", "text": strings.Repeat("x", uploadBytes)}
		s, err := r.httpUser().ask(w.ctx, http.MethodPost, "/v1/files/g/append", body)
		if err == nil && s.Status != http.StatusOK {
			err = fmt.Errorf("got %d %s", s.Status, s.body)
		}
		return err
	},
}

// tinyShare is too small for an upload to grow, so each takes a whole budget.
const tinyShare = 128 << 10

func TestUploadWaitsForASlowOne(t *testing.T) {
	for name, upload := range uploaders {
		t.Run(name, func(t *testing.T) {
			inBudgetWorld(t, tinyShare, func(t *testing.T, w *budgetWorld) {
				const rate = 32 << 10
				began, slow := time.Now(), make(chan error, 1)
				w.clients.Go(func() { slow <- upload(w, w.through(rate, 1<<40)) })
				time.Sleep(5 * time.Second)
				if err := upload(w, w.running); err != nil {
					t.Errorf("the upload that waited: %v", err)
				}
				if took := time.Since(began); took < uploadBytes/rate*time.Second {
					t.Errorf("two uploads were in memory at once: the second was done after %v", took)
				}
				if err := <-slow; err != nil {
					t.Errorf("the slow upload: %v", err)
				}
			})
		})
	}
}

func TestStalledUploadIsEvicted(t *testing.T) {
	for name, upload := range uploaders {
		t.Run(name, func(t *testing.T) {
			inBudgetWorld(t, tinyShare, func(t *testing.T, w *budgetWorld) {
				began := time.Now()
				w.clients.Go(func() { _ = upload(w, w.through(0, 2*tinyShare)) })
				time.Sleep(2 * time.Second)
				err := upload(w, w.running)
				if took := time.Since(began); err != nil || took < 5*time.Second || took > 16*time.Second {
					t.Errorf("the next upload has ended after %v, with the error %v", took, err)
				}
			})
		})
	}
}

// While the budgets are full, renewals go on: also behind an upload on the same stream, and in a large batch.
func TestUploadsDelayNoRenewal(t *testing.T) {
	inBudgetWorld(t, tinyShare, func(t *testing.T, w *budgetWorld) {
		for _, upload := range uploaders {
			w.clients.Go(func() { _ = upload(w, w.through(32<<10, 1<<40)) })
		}
		time.Sleep(6 * time.Second)
		for _, tr := range transports {
			st, began := tr.over(w.running), time.Now()
			renewal := w.request(&dlmv1.Request{Op: &dlmv1.Request_KeepAlive{KeepAlive: &dlmv1.KeepAlive{}}})
			want := map[uint64]dlmv1.Reason{renewal.GetSequence(): dlmv1.Reason_REASON_OK}
			for range 4 {
				upload := w.upload()
				want[upload.GetSequence()] = dlmv1.Reason_REASON_OVERLOADED
				st.send(upload)
			}
			st.send(renewal)
			for answered := 0; answered < len(want); {
				for _, a := range st.recv().GetAnswers() {
					answered++
					if reason, ok := want[a.GetSequence()]; !ok || a.GetReason() != reason {
						t.Errorf("%s: got %v", tr.name, a)
					}
				}
			}
			if took := time.Since(began); took > 400*time.Millisecond {
				t.Errorf("%s: the renewal has taken %v", tr.name, took)
			}
			st.leave()
		}
		u := w.httpUser()
		session := u.must("/v1/sessions", fields{}).Session
		var renewals []fields
		for i := range 256 {
			renewals = append(renewals, fields{"op": "renew", "session": session, "sequence": i + 1, "lock": strings.Repeat("x", 100)})
		}
		began := time.Now()
		u.must("/v1/batch", fields{"client": "0123456789abcdef", "requests": renewals})
		if took := time.Since(began); took > 150*time.Millisecond {
			t.Errorf("the batch has taken %v", took)
		}
	})
}

// Readers that take nothing get a budget's worth of responses, and then are evicted.
func TestUnreadResponsesAreLimited(t *testing.T) {
	const piece = 256 << 10
	read := &dlmv1.Read{Id: 5, Op: &dlmv1.Read_ReadFile{ReadFile: &dlmv1.ReadFile{File: "f", Bytes: piece}}}
	// A reader asks, and returns a function that reads and reports whether it got the data.
	type reader func(t *testing.T, w *budgetWorld) (take func() bool)
	onStream := func(overGRPC bool) reader {
		return func(t *testing.T, w *budgetWorld) func() bool {
			st, err := w.streamTo(w.running, overGRPC)
			if err != nil {
				t.Fatal(err)
			}
			greeted(t, st)
			_ = st.Send(&dlmv1.ClientFrame{Reads: []*dlmv1.Read{read}})
			return func() bool {
				f, err := st.Recv()
				if err != nil || f.GetReads()[0].GetId() != 5 {
					t.Fatalf("got %.100v and the error %v", f, err)
				}
				return len(f.GetReads()[0].GetData()) == piece
			}
		}
	}
	overHTTP := func(t *testing.T, w *budgetWorld) func() bool {
		c := w.dialRaw()
		_, _ = io.WriteString(c, "GET /v1/files/f HTTP/1.0\r\n\r\n")
		return func() bool {
			all, _ := io.ReadAll(c)
			return bytes.Count(all, []byte{0}) == uploadBytes
		}
	}
	for name, ask := range map[string]reader{"raw TCP": onStream(false), "gRPC": onStream(true), "HTTP": overHTTP} {
		t.Run(name, func(t *testing.T) {
			inBudgetWorld(t, uploadBytes, func(t *testing.T, w *budgetWorld) {
				if err := uploaders["gRPC call"](w, w.running); err != nil {
					t.Fatal(err)
				}
				for range 10 {
					if !ask(t, w)() {
						t.Fatal("a response that was read has kept its reservation")
					}
					synctest.Wait()
				}
				began := time.Now()
				for range 3 { // a fourth does not fit, because of the rest of the response
					ask(t, w)
					synctest.Wait()
				}
				for !ask(t, w)() {
					time.Sleep(time.Second)
				}
				if took := time.Since(began); took < 5*time.Second || took > 11*time.Second {
					t.Errorf("the next reader got its data after %v", took)
				}
			})
		})
	}
}

// A program that embeds the server may have added compression. gRPC then reads the messages itself.
func TestCompressedMessages(t *testing.T) {
	inBudgetWorld(t, uploadBytes, func(t *testing.T, w *budgetWorld) {
		c, cc := w.connect()
		defer cc.Close()
		if w.log.Load() != 0 {
			t.Error("plain calls bypass the budgets")
		}
		if _, err := c.Call(w.ctx, w.upload(), grpc.UseCompressor(gzip.Name)); err != nil {
			t.Error(err)
		}
		compressed, err := c.Stream(w.ctx, grpc.UseCompressor(gzip.Name))
		if err != nil {
			t.Fatal(err)
		}
		st := greeted(t, compressed)
		st.send(w.upload())
		if err := reasonOrNil(st.answer()); err != nil {
			t.Error(err)
		}
		if n := w.log.Load(); n != 1 {
			t.Errorf("the server has warned %d times", n)
		}
	})
}
