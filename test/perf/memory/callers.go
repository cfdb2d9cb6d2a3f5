package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/api/dlm/v1/dlmv1grpc"
	"dlm/wire"
)

// readLate is how long after its first request a reader takes nothing.
const readLate = 3 * time.Second

// dawdle returns once readLate has passed since its first call.
func (t *target) dawdle() {
	t.firstRead.Do(func() { time.Sleep(readLate) })
}

// direct uses no proxy, and a connection for each request.
var direct = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}

func (t *target) roundTrip(ctx context.Context, method, path string, body ...string) (*http.Response, error) {
	var parts []io.Reader
	length := 0
	for _, part := range body {
		parts = append(parts, strings.NewReader(part))
		length += len(part)
	}
	r, err := http.NewRequestWithContext(ctx, method, "http://"+t.address+path, nil)
	if err != nil {
		return nil, err
	}
	if length > 0 {
		r.Body, r.ContentLength = io.NopCloser(io.MultiReader(parts...)), int64(length)
		r.Header.Set("Content-Type", "application/json")
	}
	return direct.Do(r)
}

// request makes an HTTP request. If want is 0, any status but a server error is an answer.
func (t *target) request(ctx context.Context, method, path string, want int, body ...string) error {
	response, err := t.roundTrip(ctx, method, path, body...)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if method == http.MethodGet {
		t.dawdle()
	}
	if _, err := io.Copy(io.Discard, response.Body); err != nil {
		return err
	}
	switch got := response.StatusCode; {
	case got == http.StatusServiceUnavailable:
		return errRetry
	case got == want, want == 0 && got < http.StatusInternalServerError:
		return nil
	}
	return fmt.Errorf("%s %s: %s", method, path, response.Status)
}

func (t *target) acquireOverHTTP(ctx context.Context) error {
	response, err := t.roundTrip(ctx, http.MethodPost, "/v1/locks/http/acquire", `{"ttl":"1h"}`)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	var held struct {
		Session string
		Token   uint64
	}
	err = json.NewDecoder(response.Body).Decode(&held)
	t.handle, t.httpToken = held.Session, held.Token
	return err
}

// dialGRPC returns a connection that ends with ctx. Its window is fixed, so that what the caller does
// not read stays in the server.
func dialGRPC(ctx context.Context, address string) (dlmv1grpc.LocksClient, error) {
	cc, err := grpc.NewClient("passthrough:///"+address, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithNoProxy(), grpc.WithStaticStreamWindowSize(64<<10))
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = cc.Close() })
	return dlmv1grpc.NewLocksClient(cc), nil
}

func (t *target) acquireOverGRPC(ctx context.Context) error {
	locks, err := dialGRPC(ctx, t.address)
	if err != nil {
		return err
	}
	open := &dlmv1.Open{Key: []byte("0123456789abcdef"), TtlNanos: uint64(time.Hour)}
	a, err := locks.Call(ctx, &dlmv1.Request{Op: &dlmv1.Request_Open{Open: open}})
	if err != nil {
		return err
	}
	t.session, t.instance = a.GetSession(), a.GetInstance()
	acquire := &dlmv1.Request_Acquire{Acquire: &dlmv1.Acquire{Lock: "frames"}}
	a, err = locks.Call(ctx, &dlmv1.Request{Session: t.session, Instance: t.instance, Sequence: 1, Op: acquire})
	t.token = a.GetToken()
	return err
}

func judge(got, want dlmv1.Reason) error {
	switch got {
	case want:
		return nil
	case dlmv1.Reason_REASON_OVERLOADED, dlmv1.Reason_REASON_NOT_LEADER, dlmv1.Reason_REASON_UNAVAILABLE:
		return errRetry
	}
	return fmt.Errorf("got %v, want %v", got, want)
}

// judgeCall judges the error of a unary call.
func judgeCall(err error, want dlmv1.Reason) error {
	for _, detail := range status.Convert(err).Details() {
		if a, ok := detail.(interface{ GetReason() dlmv1.Reason }); ok {
			return judge(a.GetReason(), want)
		}
	}
	if err != nil {
		return err
	}
	return judge(dlmv1.Reason_REASON_OK, want)
}

func (t *target) call(ctx context.Context, r *dlmv1.Request, want dlmv1.Reason) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	locks, err := dialGRPC(ctx, t.address)
	if err == nil {
		_, err = locks.Call(ctx, r)
	}
	return judgeCall(err, want)
}

func (t *target) query(ctx context.Context, r *dlmv1.Read) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	locks, err := dialGRPC(ctx, t.address)
	if err == nil {
		_, err = locks.Query(ctx, r)
	}
	return judgeCall(err, dlmv1.Reason_REASON_OK)
}

type stream interface {
	Send(*dlmv1.ClientFrame) error
	Recv() (*dlmv1.ServerFrame, error)
}

// transport opens streams that end with their context.
type transport struct {
	name string
	dial func(ctx context.Context, address string) (stream, error)
}

func dialGRPCStream(ctx context.Context, address string) (stream, error) {
	locks, err := dialGRPC(ctx, address)
	if err != nil {
		return nil, err
	}
	return locks.Stream(ctx)
}

type rawStream struct{ conn *wire.Conn }

func (s rawStream) Send(f *dlmv1.ClientFrame) error { return s.conn.Send(f) }

func (s rawStream) Recv() (*dlmv1.ServerFrame, error) {
	f := &dlmv1.ServerFrame{}
	return f, s.conn.Recv(f)
}

func dialRaw(ctx context.Context, address string) (stream, error) {
	raw, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = raw.Close() })
	conn, err := wire.Begin(raw, dlmv1.MaxMessageBytes)
	return rawStream{conn}, err
}

// exchange sends a frame on a new stream, reads late, and judges the first response. A server may also
// disconnect a client that sends invalid requests and does not read.
func (t *target) exchange(ctx context.Context, over transport, f *dlmv1.ClientFrame, want dlmv1.Reason) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s, err := over.dial(ctx, t.address)
	if err != nil {
		return err
	}
	go func() { _ = s.Send(f) }() // Recv reports why it has failed
	t.dawdle()
	for {
		response, err := s.Recv()
		switch {
		case err != nil && want == dlmv1.Reason_REASON_INVALID && ctx.Err() == nil && isDisconnect(err):
			return nil
		case err != nil:
			return err
		case len(response.GetAnswers()) > 0:
			return judge(response.GetAnswers()[0].GetReason(), want)
		case len(response.GetReads()) > 0:
			return judge(response.GetReads()[0].GetReason(), want)
		}
	}
}

func isDisconnect(err error) bool {
	_, isNetwork := errors.AsType[*net.OpError](err)
	return isNetwork || errors.Is(err, io.ErrUnexpectedEOF) || status.Code(err) == codes.ResourceExhausted
}
