package client

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestHTTPSAddresses(t *testing.T) {
	o := options{addrs: []string{"a:1", "https://b:2/", "HTTPS://c", "https://[::1]"}}
	if err := o.useHTTPS(); err != nil || !slices.Equal(o.addrs, []string{"a:1", "b:2", "c:443", "[::1]:443"}) {
		t.Fatalf("%q, %v", o.addrs, err)
	}
	if c := o.security.tlsConfig("a"); c.RootCAs != nil || c.ServerName != "a" || c.InsecureSkipVerify {
		t.Errorf("it does not verify the host against the system's CAs: %+v", c)
	}
	o = options{addrs: []string{"https://b:2"}}
	WithTLSConfig(&tls.Config{ServerName: "mine"})(&o)
	if err := o.useHTTPS(); err != nil || o.security.tlsConfig("b").ServerName != "mine" {
		t.Errorf("the application's settings are lost: %v", err)
	}
	for _, bad := range []string{"https://", "https://b:2/v1", "https://me@b:2"} {
		if err := (&options{addrs: []string{bad}}).useHTTPS(); !errors.Is(err, ErrInvalid) {
			t.Errorf("%s: %v", bad, err)
		}
	}
}

// A proxy that terminates TLS knows only the protocols of HTTP.
func TestProxyRefusesTheHandshake(t *testing.T) {
	proxy := httptest.NewUnstartedServer(nil)
	proxy.Config.ErrorLog = log.New(io.Discard, "", 0)
	proxy.StartTLS()
	defer proxy.Close()
	c, err := Dial(proxy.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if _, err := c.OpenSession(ctx); !errors.Is(err, ErrUnauthenticated) || !strings.Contains(err.Error(), "dns:///") {
		t.Errorf("got %v", err)
	}
}
