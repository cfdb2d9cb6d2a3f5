package grpcserver

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"dlm/client"
	"dlm/test/kit/rig"
)

func listenForTest(t *testing.T) net.Listener {
	t.Helper()
	l, err := rig.Listen()
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// openAndServe runs a server until the test ends. The channel is closed once its directory is open.
func openAndServe(t *testing.T, o Options) <-chan struct{} {
	opened, ended := make(chan struct{}), make(chan struct{})
	t.Cleanup(func() { <-ended })
	go func() {
		defer close(ended)
		defer o.Listener.Close()
		s, err := OpenContext(t.Context(), o)
		if err != nil {
			return
		}
		close(opened)
		defer context.AfterFunc(t.Context(), s.Stop)()
		_ = s.Serve()
	}()
	return opened
}

func TestBootstrapRefusesASharedAddress(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	listeners := []net.Listener{listenForTest(t), listenForTest(t), listenForTest(t)}
	var all []string
	for _, l := range listeners {
		all = append(all, l.Addr().String())
	}
	for i, advertise := range []string{all[0], all[1], all[1]} {
		openAndServe(t, Options{Dir: t.TempDir(), Listener: listeners[i], Advertise: advertise, Join: all})
	}
	c, err := client.Dial(all[0])
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for {
		_, err := c.Bootstrap(ctx, "test", 0)
		if !errors.Is(err, client.ErrRefused) {
			t.Fatalf("the bootstrap is not refused: %v", err)
		}
		if strings.Contains(err.Error(), "both advertise "+all[1]) {
			return
		}
	}
}

func TestSharedAddressNeedsTheOverride(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	first := listenForTest(t)
	address := first.Addr().String()
	<-openAndServe(t, Options{Dir: t.TempDir(), Listener: first})
	o := Options{Advertise: address, Join: []string{address}}

	var log lines
	o.Dir, o.Listener, o.Logger = t.TempDir(), listenForTest(t), slog.New(slog.NewTextHandler(&log, nil))
	joined := openAndServe(t, o)
	for len(log.with("--allow-shared-address")) == 0 {
		select {
		case <-joined:
			t.Fatal("it joins at another member's address")
		case <-ctx.Done():
			t.Fatal("it does not say why it waits")
		case <-time.After(10 * time.Millisecond):
		}
	}

	o.Dir, o.Listener, o.AllowSharedAddress = t.TempDir(), listenForTest(t), true
	select {
	case <-openAndServe(t, o):
	case <-ctx.Done():
		t.Fatal("the override has no effect")
	}
}

func TestBootstrapAloneRefusesATakenAddress(t *testing.T) {
	running, l := startMember(t), listenForTest(t)
	openAndServe(t, Options{Dir: t.TempDir(), Listener: l, Advertise: running.address, PeerSecret: running.o.PeerSecret})
	c, err := client.Dial(l.Addr().String())
	check(t, err)
	defer c.Close()
	<-running.server().Serving()
	if _, err := c.Bootstrap(timeout(t), "test", 0); !errors.Is(err, client.ErrRefused) || !strings.Contains(err.Error(), running.address) {
		t.Errorf("the bootstrap is not refused: %v", err)
	}
}
