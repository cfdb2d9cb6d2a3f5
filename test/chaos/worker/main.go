//go:build linux

// Command worker is a client process of the chaos test. Its threads lock, append, read and release, and print what they see, a line of
// JSON each (package seen), until standard input ends. It is built within the last release too, so it uses only what that has.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"dlm/client"
	"dlm/test/chaos/seen"
)

var (
	servers = flag.String("servers", "", "addresses, with commas between")
	number  = flag.Int("number", 0, "of this worker")
	threads = flag.Int("threads", 4, "sessions at work")
	ttl     = flag.Duration("ttl", 3*time.Second, "of the sessions")
	epoch   = flag.Duration("epoch", 3*time.Second, "how long a lock's name is in use: histories stay short")
	locks   = flag.Int("locks", 8, "names in use at a time")
)

// patience is for a single call.
const patience = 10 * time.Second

func main() {
	flag.Parse()
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "worker:", err)
		os.Exit(1)
	}
}

func run() error {
	c, err := client.Dial(*servers)
	if err != nil {
		return err
	}
	defer c.Close()
	over := make(chan struct{})
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		close(over)
	}()
	out := &printer{to: json.NewEncoder(os.Stdout)}
	var all sync.WaitGroup
	for i := range *threads {
		all.Go(func() { (&thread{c: c, out: out, id: *number*1000 + i}).work(over) })
	}
	all.Wait()
	return nil
}

// printer writes each line at once: what a killed worker has seen counts.
type printer struct {
	mu sync.Mutex
	to *json.Encoder
}

func (p *printer) print(e seen.Event) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.to.Encode(e) != nil {
		os.Exit(1) // nobody listens any more
	}
}

// now is the clock that all processes of a machine share.
func now() int64 {
	var t unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &t); err != nil {
		panic(err)
	}
	return t.Nano()
}

type thread struct {
	c     *client.Client
	s     *client.Session
	out   *printer
	id    int
	lines int
}

func (t *thread) work(over <-chan struct{}) {
	for {
		select {
		case <-over:
			if t.s != nil {
				ctx, cancel := context.WithTimeout(context.Background(), patience)
				defer cancel()
				_ = t.s.Close(ctx)
			}
			return
		case <-time.After(rand.N(40 * time.Millisecond)):
		}
		t.round()
	}
}

// tell prints an event that has just returned.
func (t *thread) tell(kind seen.Kind, call int64, e seen.Event) {
	e.Kind, e.Thread, e.Call, e.Return = kind, t.id, call, now()
	if t.s != nil {
		e.Session = t.s.ID()
	}
	t.out.print(e)
}

// round is one lock and what is done under it.
func (t *thread) round() {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if !t.session(ctx) {
		return
	}
	name := fmt.Sprintf("%d-%d", now()/int64(*epoch), rand.IntN(*locks))
	var opts []client.LockOption
	shared := rand.IntN(5) == 0
	if shared {
		opts = append(opts, client.Shared())
	}
	call := now()
	l, err := t.s.Lock(ctx, name, opts...)
	if err != nil {
		return
	}
	hold := seen.Event{Lock: name, Token: l.Token(), Shared: shared}
	t.tell(seen.Granted, call, hold)
	for range rand.IntN(3) {
		t.believes(l, hold)
		if shared {
			t.read(ctx, name)
		} else {
			t.write(ctx, l, hold)
		}
	}
	if rand.IntN(4) == 0 {
		t.check(ctx, hold)
	}
	t.believes(l, hold)
	call = now()
	if l.Unlock(ctx) != nil {
		return
	}
	t.tell(seen.Released, call, hold)
	if rand.IntN(4) == 0 {
		t.check(ctx, hold)
	}
}

// session opens one, if the last one has ended.
func (t *thread) session(ctx context.Context) bool {
	if t.s != nil && t.s.Context().Err() == nil {
		return true
	}
	if t.s != nil {
		t.tell(seen.Ended, now(), seen.Event{Data: fmt.Sprint(context.Cause(t.s.Context()))})
		t.s = nil
	}
	s, err := t.c.OpenSession(ctx, client.WithTTL(*ttl), client.WithLabel(fmt.Sprint("worker ", t.id)))
	if err == nil {
		t.s = s
	}
	return err == nil
}

func (t *thread) believes(l *client.Lock, hold seen.Event) {
	if call := now(); l.Held() {
		t.tell(seen.Believed, call, hold)
	}
}

func (t *thread) write(ctx context.Context, l *client.Lock, hold seen.Event) {
	t.lines++
	hold.File, hold.Data = hold.Lock, fmt.Sprintf("%d#%d\n", t.id, t.lines)
	t.tell(seen.Trying, now(), hold)
	call := now()
	offset, err := l.Append(ctx, hold.File, []byte(hold.Data))
	switch {
	case err == nil:
		hold.Offset = offset
		t.tell(seen.Appended, call, hold)
	case errors.Is(err, client.ErrStaleToken):
		t.tell(seen.Refused, call, hold)
	}
}

func (t *thread) read(ctx context.Context, file string) {
	call := now()
	switch data, err := t.c.ReadFile(ctx, file); {
	case err == nil:
		t.tell(seen.Read, call, seen.Event{File: file, Data: string(data)})
	case errors.Is(err, client.ErrNotFound):
		t.tell(seen.Missing, call, seen.Event{File: file})
	}
}

// check asks the service, which knows better than the library whether a token is current.
func (t *thread) check(ctx context.Context, hold seen.Event) {
	call := now()
	current, _, err := t.c.CheckToken(ctx, hold.Lock, hold.Token)
	switch {
	case err != nil:
	case current:
		t.tell(seen.Current, call, hold)
	default:
		t.tell(seen.Refused, call, hold)
	}
}
