package client_test

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"dlm/client"
	"dlm/grpcserver"
	"dlm/test/kit/ports"
)

// Two servers that were bootstrapped separately are two clusters, and would grant the same lock
// twice.
func TestTwoClusters(t *testing.T) {
	a, b := listen(t, "tcp", "127.0.0.1:0"), listen(t, "tcp", "127.0.0.1:0")
	serveOn(t, a, grpcserver.Options{})
	stop := serveOn(t, b, grpcserver.Options{})
	both := a.Addr().String() + "," + b.Addr().String()
	for range 5 {
		_, err := dial(t, both).OpenSession(minute(t))
		if !errors.Is(err, client.ErrCluster) || !strings.Contains(err.Error(), a.Addr().String()) || !strings.Contains(err.Error(), b.Addr().String()) {
			t.Fatalf("%v, want an error that names both servers", err)
		}
	}
	stop()
	lockOnce(t, dial(t, both)) // with one of them down it is one cluster
}

// The second cluster appears while the client holds a lock in the first.
func TestSecondClusterAppears(t *testing.T) {
	a, b := listen(t, "tcp", "127.0.0.1:0"), listen(t, "tcp", "127.0.0.1:0")
	serveOn(t, a, grpcserver.Options{})
	address := b.Addr().String()
	b.Close()
	s, err := dial(t, a.Addr().String()+","+address, client.WithBackoff(time.Millisecond, 5*time.Millisecond)).OpenSession(minute(t))
	if err != nil {
		t.Fatal(err)
	}
	l, err := s.Lock(minute(t), "a")
	if err != nil {
		t.Fatal(err)
	}
	if b, err = ports.ListenAgain(address); err != nil {
		t.Fatal(err)
	}
	serveOn(t, b, grpcserver.Options{})
	select {
	case <-l.Context().Done():
	case <-minute(t).Done():
		t.Fatal("the lock is held beside another cluster")
	}
	if err := l.Err(); !errors.Is(err, client.ErrLost) || !errors.Is(err, client.ErrCluster) || !strings.Contains(err.Error(), address) {
		t.Errorf("lost for %v, want the two clusters", err)
	}
}

// The new cluster's log has passed the saved position, and its lock was taken before that.
func TestWatchListsAllInAnotherCluster(t *testing.T) {
	first := func(c *client.Client, after uint64) client.News {
		for news, err := range c.Watch(minute(t), "", after) {
			if err != nil {
				t.Fatal(err)
			}
			return news
		}
		panic("the watch has ended without an error")
	}
	start := func() *client.Client {
		l := listen(t, "tcp", "127.0.0.1:0")
		serveOn(t, l, grpcserver.Options{})
		return dial(t, l.Addr().String())
	}
	old, next := start(), start()
	first(next, 0) // a server keeps history only once it is watched
	if _, err := next.Lock(minute(t), "early"); err != nil {
		t.Fatal(err)
	}
	for range 5 {
		lockOnce(t, old)
	}
	for range 10 {
		lockOnce(t, next)
	}
	if news := first(next, first(old, 0).Position); !news.All || len(news.Locks) != 1 {
		t.Errorf("got %+v, want a complete listing with one lock", news)
	}
}

// The new cluster's log has passed the observer's position, and the lock has not changed in it.
func TestObserverStartsOverInAnotherCluster(t *testing.T) {
	for _, waiting := range []bool{true, false} { // whether a read is pending when the cluster changes
		old, next := listen(t, "tcp", "127.0.0.1:0"), listen(t, "tcp", "127.0.0.1:0")
		stop := serveOn(t, old, grpcserver.Options{})
		serveOn(t, next, grpcserver.Options{})
		other := dial(t, next.Addr().String())
		for _, err := range other.Watch(minute(t), "", 0) { // a server keeps history only once it is watched
			if err != nil {
				t.Fatal(err)
			}
			break
		}
		for range 10 {
			lockOnce(t, other)
		}
		s, err := dial(t, old.Addr().String()).OpenSession(minute(t))
		if err == nil {
			_, err = s.Lock(minute(t), "primary")
		}
		if err != nil {
			t.Fatal(err)
		}
		route := &switchedNetwork{}
		route.address.Store(old.Addr().String())
		c := dial(t, "127.0.0.1:1", client.WithNetwork(route))
		restore := func() {
			route.address.Store(next.Addr().String())
			stop()
		}
		var restoring sync.WaitGroup
		for leader, err := range c.Observe(minute(t), "primary") {
			if err != nil {
				t.Fatalf("waiting %t: %v", waiting, err)
			}
			if leader.Token == 0 {
				break
			}
			if waiting {
				restoring.Go(restore)
				continue
			}
			restore()
			lockOnce(t, c)
		}
		restoring.Wait()
	}
}

// switchedNetwork connects every address to the one that is stored.
type switchedNetwork struct {
	net.Resolver
	address atomic.Value
}

func (n *switchedNetwork) DialContext(ctx context.Context, network, _ string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, network, n.address.Load().(string))
}
