package oidc

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
)

const (
	// dialTimeout is divided among a name's addresses, so that a silent one leaves time for the others.
	// A fetch dials twice: for the discovery document, and for the keys.
	dialTimeout = fetchTimeout / 2
	// maxFailed bounds the failed addresses that a transport remembers.
	maxFailed = 16
)

// issuerTransport is the default transport to an issuer. An address may accept connections although
// its server is frozen or broken, so the transport prefers those at which no request has failed.
type issuerTransport struct {
	issuer Issuer
	dialer net.Dialer
	proxy  func(*http.Request) (*url.URL, error)

	mu     sync.Mutex
	failed []string // IP:PORT, newest first
}

func (i Issuer) newTransport() *issuerTransport {
	return &issuerTransport{issuer: i, proxy: http.ProxyFromEnvironment}
}

func (t *issuerTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	roots, err := t.issuer.roots()
	if err != nil {
		return nil, err
	}
	var reached atomic.Value
	dial := func(ctx context.Context, network, host string) (net.Conn, error) {
		conn, err := t.dial(ctx, network, host)
		if err == nil {
			reached.Store(conn.RemoteAddr().String())
		}
		return conn, err
	}
	transport := &http.Transport{
		Proxy: t.proxy, DialContext: dial, DisableKeepAlives: true,
		TLSClientConfig: &tls.Config{RootCAs: roots}, TLSHandshakeTimeout: fetchTimeout,
	}
	response, err := transport.RoundTrip(request)
	served := err == nil && response.StatusCode == http.StatusOK
	if address, connected := reached.Load().(string); connected && !served {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.failed = remember(t.failed, address, maxFailed)
	}
	return response, err
}

// dial connects to an address of the host at which no request has failed. Only if it reaches none does
// it try the failed addresses again.
func (t *issuerTransport) dial(ctx context.Context, network, host string) (net.Conn, error) {
	dialer := t.dialer
	dialer.Timeout = dialTimeout
	var skipped atomic.Bool
	selective := dialer
	selective.Control = func(_, address string, _ syscall.RawConn) error {
		t.mu.Lock()
		defer t.mu.Unlock()
		if !slices.Contains(t.failed, address) {
			return nil
		}
		skipped.Store(true)
		return errors.New("a request to this address has failed")
	}
	conn, err := selective.DialContext(ctx, network, host)
	if err == nil || !skipped.Load() {
		return conn, err
	}
	t.mu.Lock()
	t.failed = nil
	t.mu.Unlock()
	return dialer.DialContext(ctx, network, host)
}
