package web

import (
	"context"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	dlmv1 "dlm/api/dlm/v1"
)

// TestReads covers the Host check, the query and HEAD.
func TestReads(t *testing.T) {
	for _, c := range []struct {
		method, url string
		status      int
	}{
		{get, "http://evil.example/v1/locks", 421},
		{get, "http://evil.example/", 421},
		{http.MethodHead, "http://evil.example/v1/locks", 421},
		{get, "https://certified.example/v1/locks", 200},
		{get, "http://localhost/v1/locks?prefix=a%3Bb", 200},
		{get, "http://localhost/v1/locks?prefix=a;b", 400},
		{get, "http://localhost/v1/locks?prefix=100%", 400},
		{get, "http://localhost/v1/locks?prefix=%ff", 400},
		{get, "http://localhost/v1/locks?limit=null", 400},
		{http.MethodHead, "http://localhost/v1/status", 200},
		{http.MethodHead, "http://localhost/v1/files/f", 200},
		{http.MethodHead, "http://localhost/v1/watch", 200}, // and it ends
		{http.MethodHead, "http://localhost/v1/sessions/close", 405},
	} {
		r := httptest.NewRequest(c.method, c.url, nil)
		r.Header.Set("Content-Type", "application/json") // a page can set it on a GET too
		if w := serve(&deaf{}, r); w.Code != c.status {
			t.Errorf("%s %s: %d %s, want %d", c.method, c.url, w.Code, w.Body, c.status)
		}
	}
}

func TestNullIsUnset(t *testing.T) {
	for _, e := range endpoints {
		for _, f := range fields(e.in) {
			in := reflect.New(e.in)
			if err := decode([]byte(`{"`+nameOf(f)+`": null}`), in.Interface()); err != nil || !in.Elem().IsZero() {
				t.Errorf("%s with a null %s: %+v, %v", e.operation, nameOf(f), in.Elem(), err)
			}
		}
	}
}

// leaderless is a server that cannot answer reads.
type leaderless struct{ Calls }

func (leaderless) Query(context.Context, *dlmv1.Read) (*dlmv1.ReadAnswer, error) {
	return nil, status.Error(codes.Unavailable, "no leader")
}

// TestWatchInOutage: an EventSource gives up on any status but 200, so only a mistake gets one.
func TestWatchInOutage(t *testing.T) {
	for _, c := range []struct {
		path, accept string
		status       int
	}{
		{"/v1/watch", eventStream, 200},
		{"/v1/watch", "*/*", 503},
		{"/v1/watch?prefx=a", eventStream, 400},
		{"/v1/locks", eventStream, 503},
	} {
		r := httptest.NewRequest(get, "http://localhost"+c.path, nil)
		r.Header.Set("Accept", c.accept)
		w := serve(leaderless{}, r)
		if w.Code != c.status || (w.Header().Get("Content-Type") == eventStream) != (c.status == 200) || strings.Contains(w.Body.String(), "data:") {
			t.Errorf("%s as %s: %d %v %s, want %d", c.path, c.accept, w.Code, w.Header(), w.Body, c.status)
		}
	}
}
