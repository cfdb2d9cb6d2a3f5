package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"dlm/client"
)

// example runs a server and opens two sessions, as two programs would.
func example() (ctx context.Context, c *client.Client, one, two *client.Session, done func()) {
	addr, stop := startServer()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	c, err := client.Dial(addr)
	if err != nil {
		log.Fatal(err)
	}
	for _, s := range []**client.Session{&one, &two} {
		if *s, err = c.OpenSession(ctx); err != nil {
			log.Fatal(err)
		}
	}
	return ctx, c, one, two, func() {
		_ = c.Close()
		cancel()
		stop()
	}
}

func ExamplePermits() {
	ctx, _, s, other, done := example()
	defer done()

	// The semaphore has 4 permits, shared by all clients. This hold takes 3 of them.
	l, err := s.Lock(ctx, "builds", client.Permits(4), client.Weight(3))
	if err != nil {
		log.Fatal(err)
	}
	defer l.Unlock(ctx)

	_, err = other.TryLock(ctx, "builds", client.Permits(4), client.Weight(2))
	fmt.Println("two more:", errors.Is(err, client.ErrNotAcquired))
	_, err = other.TryLock(ctx, "builds", client.Permits(8))
	fmt.Println("another number:", errors.Is(err, client.ErrPermits))
	_, err = other.TryLock(ctx, "builds", client.Permits(4))
	fmt.Println("one more:", err)
	// Output:
	// two more: true
	// another number: true
	// one more: <nil>
}

func ExampleSession_Lead() {
	ctx, c, one, two, done := example()
	defer done()

	// Every instance of the program campaigns, and one of them becomes the leader.
	lead := func(s *client.Session, address string) error {
		return s.Lead(ctx, "scheduler", func(ctx context.Context, l *client.Lock) error {
			// ctx is cancelled early enough to stop before the next leader starts.
			return schedule(ctx, l.Token())
		}, client.Value([]byte(address)))
	}
	for i, s := range []*client.Session{one, two} {
		go lead(s, fmt.Sprintf("10.0.0.%d:80", i+1))
	}

	// Any client can observe the election to find the leader.
	seen := 0
	for l, err := range c.Observe(ctx, "scheduler") {
		if err != nil {
			log.Fatal(err)
		}
		if l.Token == 0 {
			continue // there is no leader at the moment
		}
		fmt.Println("a leader at", string(l.Value[:7])+"x:80")
		if seen++; seen == 2 {
			break
		}
	}
	// Output:
	// a leader at 10.0.0.x:80
	// a leader at 10.0.0.x:80
}

// schedule works as the leader for a while and then resigns.
func schedule(ctx context.Context, _ uint64) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(100 * time.Millisecond):
		return nil // resigns
	}
}

func ExampleLock_HandOver() {
	ctx, c, one, two, done := example()
	defer done()

	l, err := one.Lock(ctx, "scheduler")
	if err != nil {
		log.Fatal(err)
	}
	waiting := make(chan *client.Lock)
	go func() {
		next, _ := two.Lock(ctx, "scheduler")
		waiting <- next
	}()
	for news, err := range c.Watch(ctx, "scheduler", 0) {
		if err != nil {
			log.Fatal(err)
		}
		if len(news.Locks[0].GetWaiters()) > 0 {
			break
		}
	}
	token, err := l.HandOver(ctx, two.ID())
	fmt.Println(err, token == (<-waiting).Token())
	// Output: <nil> true
}

func ExampleSession_LockAll() {
	ctx, c, one, two, done := example()
	defer done()

	// Both sessions lock the same two accounts, in opposite order.
	transfers := make(chan error)
	transfer := func(s *client.Session, from, to string) {
		locks, err := s.LockAll(ctx, []string{from, to})
		for _, l := range locks {
			defer l.Unlock(ctx)
		}
		transfers <- err
	}
	go transfer(one, "accounts/7", "accounts/3")
	go transfer(two, "accounts/3", "accounts/7")
	fmt.Println(<-transfers, <-transfers)

	// Sessions that acquire locks one at a time can deadlock. FindDeadlock detects that.
	_, _ = one.Lock(ctx, "a")
	_, _ = two.Lock(ctx, "b")
	stop, cancel := context.WithCancel(ctx)
	defer cancel()
	go one.Lock(stop, "b")
	go two.Lock(stop, "a")
	for {
		circle, err := c.FindDeadlock(ctx)
		if err != nil {
			log.Fatal(err)
		}
		if circle != nil {
			fmt.Println("sessions that wait for each other:", len(circle))
			break
		}
		time.Sleep(10 * time.Millisecond)
	}
	// Output:
	// <nil> <nil>
	// sessions that wait for each other: 2
}

func ExampleLock_Upgrade() {
	ctx, _, s, other, done := example()
	defer done()

	// Readers share the lock. A reader that needs to write upgrades, so that no other writer gets
	// in between.
	l, err := s.Lock(ctx, "catalogue", client.Shared())
	if err != nil {
		log.Fatal(err)
	}
	err = l.Upgrade(ctx) // waits for the other readers to release
	if errors.Is(err, client.ErrUpgrade) {
		// Another reader is already upgrading. Release and queue; the data may change meanwhile.
		if err = l.Unlock(ctx); err == nil {
			l, err = s.Lock(ctx, "catalogue")
		}
	}
	if err != nil {
		log.Fatal(err) // do not write without the exclusive lock
	}
	fmt.Println("shared:", l.Shared())

	// The write is done. Other readers may now join, and no writer can get in between.
	err = l.Downgrade(ctx)
	_, also := other.TryLock(ctx, "catalogue", client.Shared())
	fmt.Println(err, "shared:", l.Shared(), also)
	// Output:
	// shared: false
	// <nil> shared: true <nil>
}

func ExampleReentrant() {
	ctx, _, s, other, done := example()
	defer done()

	// save locks for itself, whether or not its caller already holds the lock.
	save := func() error {
		l, err := s.Lock(ctx, "catalogue", client.Reentrant())
		if err != nil {
			return err
		}
		return l.Unlock(ctx)
	}
	l, err := s.Lock(ctx, "catalogue", client.Reentrant())
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(save(), l.Held())
	fmt.Println(l.Unlock(ctx), l.Held())
	_, err = other.TryLock(ctx, "catalogue")
	fmt.Println(err)
	// Output:
	// <nil> true
	// <nil> false
	// <nil>
}
