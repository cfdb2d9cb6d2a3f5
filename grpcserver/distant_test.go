package grpcserver

import (
	"bytes"
	"context"
	"net"
	"runtime/debug"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"dlm/client"
)

// copyDelayed carries one direction of a link of unlimited rate.
func copyDelayed(to, from net.Conn, delay time.Duration) {
	type packet struct {
		data []byte
		due  time.Time
	}
	inFlight := make(chan packet, 1<<14)
	defer close(inFlight)
	go func() {
		defer to.Close()
		for p := range inFlight {
			time.Sleep(time.Until(p.due))
			_, _ = to.Write(p.data)
		}
	}()
	for b := make([]byte, 64<<10); ; {
		n, err := from.Read(b)
		if err != nil {
			return
		}
		inFlight <- packet{bytes.Clone(b[:n]), time.Now().Add(delay)}
	}
}

func TestDistantWriterKeepsItsLock(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(1 << 30))
	for rtt, size := range map[time.Duration]int{150 * time.Millisecond: 128 << 10, time.Second: 600 << 10} {
		t.Run(rtt.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { appendFromAfar(t, rtt, size) })
		})
	}
}

func appendFromAfar(t *testing.T, rtt time.Duration, size int) {
	s := startInMemory(t, Options{Dir: t.TempDir()})
	defer time.Sleep(time.Minute)
	defer s.stop()
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		server, err := s.dial(ctx, address)
		if err != nil {
			return nil, err
		}
		near, far := net.Pipe()
		go copyDelayed(server, far, rtt/2)
		go copyDelayed(far, server, rtt/2)
		return near, nil
	}
	c, err := client.Dial("passthrough:///server",
		client.WithDialOptions(grpc.WithContextDialer(dial)),
		client.WithClock(s.opts.Clock),
		client.WithSession(client.WithTTL(10*time.Second)))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	l, err := c.Lock(timeout(t), "export")
	if err != nil {
		t.Fatal(err)
	}
	began, data := time.Now(), make([]byte, size)
	var writers sync.WaitGroup
	for range 32 {
		writers.Go(func() {
			for range 1 << 20 / size {
				_, _ = l.Append(t.Context(), "export", data)
			}
		})
	}
	writers.Wait()
	t.Logf("the appends have taken %d round trips", time.Since(began)/rtt)
	if err := l.Err(); err != nil {
		t.Error(err)
	}
}
