package memnet

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

const bufferSize = 4

func connected(t *testing.T, test func(t *testing.T, client, server net.Conn)) {
	synctest.Test(t, func(t *testing.T) {
		l := Listen(bufferSize)
		accepted := make(chan net.Conn)
		go func() {
			c, _ := l.Accept()
			accepted <- c
		}()
		client, err := l.Dial(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		test(t, client, <-accepted)
	})
}

func want(t *testing.T, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func TestDataOutlastsTheWritersClose(t *testing.T) {
	connected(t, func(t *testing.T, client, server net.Conn) {
		sent := strings.Repeat("abc", 10*bufferSize)
		go func() {
			_, _ = io.WriteString(client, sent)
			_ = client.Close()
		}()
		if got, err := io.ReadAll(server); string(got) != sent || err != nil {
			t.Errorf("read %q, %v", got, err)
		}
	})
}

func TestCloseEndsBlockedCalls(t *testing.T) {
	connected(t, func(t *testing.T, client, server net.Conn) {
		time.AfterFunc(time.Second, func() { _ = client.Close() })
		_, err := client.Read(make([]byte, 1))
		want(t, "its own read", err, net.ErrClosed)
		_, err = server.Write([]byte{1})
		want(t, "the other end's write", err, io.ErrClosedPipe)
	})
	connected(t, func(t *testing.T, client, server net.Conn) {
		time.AfterFunc(time.Second, func() { _ = client.Close() })
		_, err := server.Write(make([]byte, bufferSize+1))
		want(t, "a write to a full buffer", err, io.ErrClosedPipe)
	})
}

func TestDeadlineEndsBlockedCalls(t *testing.T) {
	connected(t, func(t *testing.T, client, _ net.Conn) {
		deadline := time.Now().Add(time.Second)
		_ = client.SetWriteDeadline(deadline)
		n, err := client.Write(make([]byte, bufferSize+1))
		want(t, "write", err, os.ErrDeadlineExceeded)
		if n != bufferSize || !time.Now().Equal(deadline) {
			t.Errorf("wrote %d bytes until %v, want %d until %v", n, time.Now(), bufferSize, deadline)
		}

		time.AfterFunc(time.Second, func() { _ = client.SetReadDeadline(time.Unix(1, 0)) })
		_, err = client.Read(make([]byte, 1))
		want(t, "read", err, os.ErrDeadlineExceeded)
	})
}

// net/http does this after each request.
func TestLiftedDeadlineFailsNoRead(t *testing.T) {
	for _, in := range []time.Duration{-time.Hour, 0, time.Second} {
		connected(t, func(t *testing.T, client, server net.Conn) {
			_ = server.SetDeadline(time.Now().Add(in))
			_ = server.SetDeadline(time.Time{})
			time.AfterFunc(time.Minute, func() { _, _ = client.Write([]byte{1}) })
			_, err := server.Read(make([]byte, 1))
			want(t, "read", err, nil)
		})
	}
}

func TestDialEndsWithoutAccept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := Listen(bufferSize)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := l.Dial(ctx)
		want(t, "an expired dial", err, context.DeadlineExceeded)

		time.AfterFunc(time.Second, func() { _ = l.Close() })
		_, err = l.Dial(t.Context())
		want(t, "a dial of a closed listener", err, net.ErrClosed)
		_, err = l.Accept()
		want(t, "accept", err, net.ErrClosed)
	})
}

// Under the race detector, this crashes if a dial or a deadline starts a timer that is already due.
func TestConcurrentDials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var dialers sync.WaitGroup
		for range 8 {
			l := Listen(bufferSize)
			dialers.Go(func() {
				for _, err := l.Accept(); err == nil; {
					_, err = l.Accept()
				}
			})
			dialers.Go(func() {
				defer l.Close()
				for range 2000 {
					c, err := l.Dial(t.Context())
					if err != nil {
						t.Error(err)
						return
					}
					_ = c.SetDeadline(time.Now())
				}
			})
		}
		dialers.Wait()
	})
}
