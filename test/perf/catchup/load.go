package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"
)

// load is clients that take locks at fixed times, each its own, and how long that took. A time counts from when the lock was due: what waits
// because something before it was late is late too.
type load struct {
	cancel  context.CancelFunc
	clients sync.WaitGroup

	mu   sync.Mutex
	took []time.Duration
	err  error
}

func (s *servers) load(ctx context.Context) (*load, error) {
	ctx, cancel := context.WithCancel(ctx)
	l := &load{cancel: cancel}
	for i := range s.o.clients {
		session, err := s.c.OpenSession(ctx)
		if err != nil {
			l.end()
			return nil, err
		}
		l.clients.Go(func() {
			due := time.Now().Add(s.o.pace * time.Duration(i) / time.Duration(s.o.clients))
			for ; sleep(ctx, time.Until(due)) == nil; due = due.Add(s.o.pace) {
				lock, err := session.Lock(ctx, "load-"+strconv.Itoa(i))
				if err == nil {
					err = lock.Unlock(ctx)
				}
				if ctx.Err() == nil {
					l.note(time.Since(due), err)
				}
			}
		})
	}
	return l, nil
}

func (l *load) note(took time.Duration, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.took = append(l.took, took); err != nil {
		l.err = err
	}
}

// take gives the times since the last call.
func (l *load) take() []time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	took := l.took
	l.took = nil
	return took
}

func (l *load) failed() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

func (l *load) end() {
	l.cancel()
	l.clients.Wait()
}

func show(what string, took []time.Duration) {
	if len(took) == 0 {
		return
	}
	slices.Sort(took)
	at := func(share float64) string {
		return fmt.Sprintf("%.2f ms", took[int(share*float64(len(took)-1))].Seconds()*1000)
	}
	fmt.Printf("%-24s %10d %10s %10s %10s\n", what, len(took), at(0.5), at(0.99), at(1))
}
