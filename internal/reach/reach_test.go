package reach

import (
	"context"
	"errors"
	"net"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// hosts is a Network in which a name lists its hosts, and each host behaves as it is called.
type hosts struct{ open map[string]bool }

type conn struct {
	net.Conn
	hosts
	address string
}

func (c conn) Close() error {
	delete(c.open, c.address)
	return nil
}

func (hosts) LookupHost(_ context.Context, name string) ([]string, error) {
	return strings.Split(name, "."), nil
}

func (h hosts) DialContext(ctx context.Context, _, address string) (net.Conn, error) {
	switch address {
	case "dead:1":
		<-ctx.Done()
		return nil, errors.New("dead:1 is silent")
	case "closed:1":
		return nil, syscall.ECONNREFUSED
	case "slow:1":
		time.Sleep(time.Second) // and does not notice that it has lost
	}
	h.open[address] = true
	return conn{hosts: h, address: address}, nil
}

func TestDial(t *testing.T) {
	for _, c := range []struct {
		name string
		turn int
		want string
		took time.Duration
	}{
		{"good.dead", 0, "good:1", 0},
		{"good.dead", 1, "good:1", stagger},
		{"closed.closed.good", 0, "good:1", 0},
		{"dead.dead.good", 0, "good:1", 2 * stagger},
		{"slow.dead", 0, "slow:1", time.Second},
		{"slow.good", 0, "good:1", time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			h, began := hosts{map[string]bool{}}, time.Now()
			got, err := Routes{Network: h}.Dial(t.Context(), c.name+":1", c.turn)
			if err != nil || got.(conn).address != c.want || time.Since(began) != c.took || len(h.open) != 1 {
				t.Errorf("%+v: got %v, %v after %v, and %v are open", c, got, err, time.Since(began), h.open)
			}
		})
	}
}

func TestFailureNamesEveryRoute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := Routes{Network: hosts{}}.Dial(ctx, "dead.closed:1", 0)
		if !errors.Is(err, syscall.ECONNREFUSED) || !strings.Contains(err.Error(), "dead:1 is silent") {
			t.Errorf("got %v", err)
		}
	})
}
