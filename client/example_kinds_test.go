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

	// At most 4 at a time, of all programs; this one counts for 3.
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

	// Every copy of the program does this; one of them leads.
	lead := func(s *client.Session, address string) error {
		return s.Lead(ctx, "scheduler", func(ctx context.Context, l *client.Lock) error {
			// ctx ends in time to stop before another one leads.
			return schedule(ctx, l.Token())
		}, client.Value([]byte(address)))
	}
	for i, s := range []*client.Session{one, two} {
		go lead(s, fmt.Sprintf("10.0.0.%d:80", i+1))
	}

	// Whoever wants to talk to the leader, wherever.
	seen := 0
	for l, err := range c.Observe(ctx, "scheduler") {
		if err != nil {
			log.Fatal(err)
		}
		if l.Token == 0 {
			continue // nobody leads just now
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

// schedule works until the second that began to has become the leader.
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

	// Both want the same two accounts, in another order.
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

	// Those who take one lock after the other by themselves may wait for each other for ever. Who asks is told.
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

	// Readers go together. Who finds that something has to be written wants the lock alone, without anybody in between.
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
		log.Fatal(err) // nothing may be written
	}
	fmt.Println("shared:", l.Shared())

	// Written. Others may read along from here on, and nobody can have written in between.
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

	// save takes the lock for itself, whether its caller has it or not.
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
