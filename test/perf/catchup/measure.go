package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"dlm/client"
	"dlm/test/kit/rig"
)

const members = 3

// servers generates load through a client that knows all members.
type servers struct {
	o options
	c *client.Client
}

func measure(ctx context.Context, o options) (err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, o.most, errors.New("it takes too long"))
	defer cancel()
	if err := os.MkdirAll(o.dir, 0o755); err != nil {
		return err
	}
	dir, err := os.MkdirTemp(o.dir, "catchup-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	cluster, err := rig.NewCluster(o.server, dir, members)
	if err != nil {
		return err
	}
	defer cluster.Close()
	if err := cluster.StartAll(); err != nil {
		return err
	}
	leader, err := cluster.WaitHealthy(ctx)
	if err != nil {
		return err
	}
	c, err := client.Dial(strings.Join(cluster.Addresses, ","))
	if err != nil {
		return err
	}
	defer c.Close()
	s := &servers{o: o, c: c}
	away := members - 1
	if away == leader {
		away--
	}
	if err := cluster.Stop(away); err != nil {
		return err
	}
	began := time.Now()
	if err := s.write(ctx); err != nil {
		return err
	}
	fmt.Printf("a member misses %d log entries and %d MiB of files, which took %v to write\n", o.entries, o.mib, time.Since(began).Round(time.Second))

	l, err := s.load(ctx)
	if err != nil {
		return err
	}
	defer l.end()
	if err := sleep(ctx, o.calm); err != nil {
		return err
	}
	before := l.take()
	began = time.Now()
	if err := cluster.Start(away); err != nil {
		return err
	}
	if _, err := cluster.WaitHealthy(ctx); err != nil {
		return err
	}
	took := time.Since(began)
	during := l.take()
	fmt.Printf("it has caught up after %v\n", took.Round(10*time.Millisecond))
	fmt.Printf("%-24s %10s %10s %10s %10s\n", "a lock and its release", "times", "median", "p99", "longest")
	show("while it was away", before)
	show("while it caught up", during)
	if l.failed() != nil {
		return fmt.Errorf("a client got an error meanwhile: %w", l.failed())
	}
	return nil
}

// index is where the leader's log ends.
func (s *servers) index(ctx context.Context) (uint64, error) {
	all, err := s.c.Members(ctx)
	for _, m := range all {
		if m.GetLeads() {
			return m.GetIndex(), nil
		}
	}
	return 0, errors.Join(errors.New("nobody leads"), err)
}

// write appends to files, and then takes locks until there are enough entries.
func (s *servers) write(ctx context.Context) error {
	first, err := s.index(ctx)
	if err != nil {
		return err
	}
	session, err := s.c.OpenSession(ctx)
	if err != nil {
		return err
	}
	const perFile = 64
	data := make([]byte, 1<<20-1<<10) // an append may have a MiB
	for i := range s.o.mib {
		name := "catchup-" + strconv.Itoa(i/perFile)
		for j := range data {
			data[j] = byte(i + j*j>>3)
		}
		if err := session.Do(ctx, name, func(ctx context.Context, l *client.Lock) error {
			_, err := l.Append(ctx, name, data)
			return err
		}); err != nil {
			return err
		}
	}
	// Few callers: requests that arrive together share an entry.
	more, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	enough := errors.New("enough")
	var writers sync.WaitGroup
	for i := range 4 {
		writers.Go(func() {
			for more.Err() == nil {
				if l, err := session.Lock(more, "fill-"+strconv.Itoa(i)); err == nil {
					_ = l.Unlock(ctx)
				}
			}
		})
	}
	defer writers.Wait()
	for {
		if now, err := s.index(ctx); err == nil && now >= first+s.o.entries {
			cancel(enough)
			return nil
		}
		if err := sleep(ctx, 100*time.Millisecond); err != nil {
			cancel(err)
			return err
		}
	}
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
