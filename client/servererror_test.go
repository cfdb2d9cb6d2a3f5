package client

import (
	"context"
	"crypto/tls"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"dlm/test/kit/ports"
)

// failingGRPC starts a gRPC server that fails every call with a code.
func failingGRPC(t *testing.T, code codes.Code) string {
	ln, err := ports.Listen()
	if err != nil {
		t.Fatal(err)
	}
	s := grpc.NewServer(grpc.UnknownServiceHandler(func(any, grpc.ServerStream) error {
		return status.Error(code, "the reason")
	}))
	go func() { _ = s.Serve(ln) }()
	t.Cleanup(s.Stop)
	return "passthrough:///" + ln.Addr().String()
}

// untrustedTLS starts a server with a certificate of no known CA, which accepts these protocols.
func untrustedTLS(t *testing.T, protocols ...string) string {
	s := httptest.NewUnstartedServer(http.NotFoundHandler())
	s.TLS, s.Config.ErrorLog = &tls.Config{NextProtos: protocols}, log.New(io.Discard, "", 0)
	s.StartTLS()
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

// wantCauses repeats a call with more time until it has found out about every server.
func wantCauses(t *testing.T, want map[string]Cause, call func(context.Context, *Client) error, opts ...Option) {
	t.Helper()
	var addresses []string
	for address := range want {
		addresses = append(addresses, address)
	}
	c, err := Dial(strings.Join(addresses, ","), opts...)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for limit := 200 * time.Millisecond; ; limit *= 2 {
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		err := call(ctx, c)
		cancel()
		got := map[string]Cause{}
		for _, e := range ServerErrors(err) {
			got[e.Address] = e.Cause()
			if strings.Contains(e.Detail(), "desc = ") || strings.Contains(e.Detail(), "dial unix") {
				t.Errorf("%s: the detail has internals: %s", e.Address, e.Detail())
			}
		}
		if reflect.DeepEqual(got, want) {
			return
		}
		if limit > 20*time.Second {
			t.Fatalf("causes %v, want %v: %v", got, want, err)
		}
	}
}

func TestEachServerHasATypedCause(t *testing.T) {
	web := httptest.NewServer(http.NotFoundHandler())
	defer web.Close()
	plain, untrusted, picky := web.Listener.Addr().String(), untrustedTLS(t, "dlm", "h2"), untrustedTLS(t, "other")
	dead := "unix:" + filepath.Join(t.TempDir(), "absent")

	ask := func(ctx context.Context, c *Client) error {
		_, err := c.Status(ctx)
		return err
	}
	wantCauses(t, map[string]Cause{
		plain: CauseHTTP, dead: CauseUnreachable,
		failingGRPC(t, codes.Unavailable): CauseNotReady, failingGRPC(t, codes.ResourceExhausted): CauseFull,
	}, ask)
	wantCauses(t, map[string]Cause{
		plain: CauseCredentials, untrusted: CauseServerCertificate, picky: CauseTLSVersion,
		"passthrough:///" + plain: CauseCredentials, "passthrough:///" + untrusted: CauseServerCertificate,
	}, ask, WithTLS("", "", ""))

	backup := func(ctx context.Context, c *Client) error { return c.Backup(ctx, io.Discard, 0) }
	wantCauses(t, map[string]Cause{dead: CauseUnreachable}, backup)
	wantCauses(t, map[string]Cause{failingGRPC(t, codes.Unavailable): CauseNotReady}, backup)
}
