package ports

import (
	"errors"
	"net"
	"syscall"
	"testing"
	"time"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// With Linux's default range, dozens of these listeners would get a port that was merely closed.
func TestClosedPortIsNotGivenAway(t *testing.T) {
	reserved := map[string]bool{}
	for range 200 {
		l := must(Listen())
		reserved[l.Addr().String()] = true
		l.Close()
	}
	if len(reserved) != 200 {
		t.Errorf("200 listeners got %d addresses", len(reserved))
	}
	for range 2000 {
		l := must(net.Listen("tcp", "127.0.0.1:0"))
		l.Close()
		if reserved[l.Addr().String()] {
			t.Fatalf("another listener got %s", l.Addr())
		}
	}
}

func TestRefusesBetweenServers(t *testing.T) {
	address := must(Reserve()).String()
	for range 3 {
		if _, err := net.Dial("tcp", address); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Fatalf("without a server: got %v, want a refusal", err)
		}
		l := must(net.Listen("tcp", address))
		c := must(net.Dial("tcp", address))
		must(l.Accept()).Close()
		c.Close()
		l.Close()
	}
}

func TestListenAgainOutlastsAnInheritedSocket(t *testing.T) {
	l := must(Listen())
	inherited := must(l.(*net.TCPListener).File())
	l.Close()
	time.AfterFunc(20*time.Millisecond, func() { inherited.Close() })
	again, err := ListenAgain(l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	again.Close()
}

func TestConfinedReachesOnlyItsAddresses(t *testing.T) {
	own, foreign := must(Listen()), must(Listen())
	defer own.Close()
	defer foreign.Close()
	network := Confined{own.Addr().String()}
	must(network.DialContext(t.Context(), "tcp", own.Addr().String())).Close()
	if _, err := network.DialContext(t.Context(), "tcp", foreign.Addr().String()); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("an address that is not listed: got %v, want a refusal", err)
	}
}
