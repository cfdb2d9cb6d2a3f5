package oidc

import (
	"context"
	"encoding/binary"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dlm/test/kit/ports"
)

// twoAddresses resolves every name to 127.0.0.2 and 127.0.0.3.
var twoAddresses = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	go answerQuery(server)
	return client, nil
}}

// answerQuery answers one DNS query in the format for TCP (RFC 1035).
func answerQuery(conn net.Conn) {
	defer conn.Close()
	var size uint16
	if binary.Read(conn, binary.BigEndian, &size) != nil {
		return
	}
	query := make([]byte, size)
	if _, err := io.ReadFull(conn, query); err != nil {
		return
	}
	const header, answerCount, typeA = 12, 7, 1
	nameEnd := header
	for query[nameEnd] != 0 {
		nameEnd++
	}
	answer := append([]byte{query[0], query[1], 0x81, 0x80, 0, 1, 0, 0, 0, 0, 0, 0}, query[header:nameEnd+5]...)
	if query[nameEnd+2] == typeA {
		for _, host := range []byte{2, 3} {
			answer[answerCount]++
			answer = append(answer, 0xc0, header, 0, typeA, 0, 1, 0, 0, 0, 0, 0, 4, 127, 0, 0, host)
		}
	}
	_, _ = conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(answer))), answer...))
}

func TestSilentAddressLeavesTimeForTheNext(t *testing.T) {
	must(twoAddresses.LookupHost(t.Context(), "issuer.test")) // creates package net's channels outside the bubble
	synctest.Test(t, func(t *testing.T) {
		var tried []time.Time
		silent := func(ctx context.Context, _, _ string, _ syscall.RawConn) error {
			tried = append(tried, time.Now())
			sleep(ctx, time.Hour, nil)
			return errors.New("no answer")
		}
		transport := issuerTransport{dialer: net.Dialer{Resolver: twoAddresses, ControlContext: silent}}
		_, err := transport.dial(t.Context(), "tcp", "issuer.test:443")
		if len(tried) != 2 || tried[1].Sub(tried[0]) > fetchTimeout/4 {
			t.Errorf("tried at %v: %v", tried, err)
		}
	})
}

func TestBrokenAddressHidesNoOther(t *testing.T) {
	var working atomic.Int32
	ca, port := filepath.Join(t.TempDir(), "ca"), must(ports.Reserve()).Port
	for _, host := range []int32{2, 3} {
		serve := func(w http.ResponseWriter, _ *http.Request) {
			switch {
			case working.Load() == host:
				fmt.Fprint(w, "{}")
			case host == 2:
				panic(http.ErrAbortHandler)
			default:
				w.WriteHeader(http.StatusServiceUnavailable)
			}
		}
		listener := must(net.Listen("tcp", fmt.Sprintf("127.0.0.%d:%d", host, port)))
		server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: http.HandlerFunc(serve)}}
		server.StartTLS()
		defer server.Close()
		if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	transport := &issuerTransport{issuer: Issuer{CAFile: ca}, dialer: net.Dialer{Resolver: twoAddresses}}
	url := fmt.Sprint("https://example.com:", port) // the name in httptest's certificate
	for _, host := range []int32{3, 2, 3} {
		working.Store(host)
		for attempt := range 3 {
			if err := ci.get(t.Context(), transport, url, new(any)); err != nil && attempt > 0 {
				t.Fatalf("attempt %d, while 127.0.0.%d works: %v", attempt, host, err)
			}
		}
	}
}
