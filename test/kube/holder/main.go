// Command holder is the application of `make test SUITE=kube`. It holds one lock and appends under it until
// it fails or is stopped, and prints a line for each round of checks that passed.
//
// With the argument "pause" it only waits, as the first process of every pod must.
package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"dlm/client"
)

const (
	// ttl outlasts a failed upgrade and its rollback on a busy machine.
	ttl  = 4 * time.Minute
	file = "journal.log"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	if len(os.Args) > 1 && os.Args[1] == "pause" {
		<-ctx.Done()
		return
	}
	if err := run(ctx); ctx.Err() == nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) error {
	c, err := client.DialEnv()
	if err != nil {
		return err
	}
	defer c.Close()
	s, err := c.OpenSession(ctx, client.WithTTL(ttl))
	if err != nil {
		return err
	}
	return s.Do(ctx, "journal", func(ctx context.Context, lock *client.Lock) error {
		h := holder{lock: lock, token: lock.Token()}
		var longest time.Duration
		for round := 1; ; round++ {
			began := time.Now()
			if err := h.check(ctx, round); err != nil {
				return errors.Join(err, context.Cause(ctx))
			}
			longest = max(longest, time.Since(began))
			fmt.Printf("round %d cluster %x token %d bytes %d longest %.1fs\n", round, h.cluster, h.token, len(h.written), longest.Seconds())
			time.Sleep(250 * time.Millisecond)
		}
	})
}

// holder is what the cluster has told the application so far.
type holder struct {
	lock    *client.Lock
	cluster []byte
	token   uint64 // the highest
	written []byte
}

// check appends a line, takes a second lock, and compares the cluster's state with what it was told.
func (h *holder) check(ctx context.Context, round int) error {
	s := h.lock.Session()
	line := fmt.Appendf(nil, "line %d\n", round)
	if _, err := h.lock.Append(ctx, file, line); err != nil {
		return err
	}
	h.written = append(h.written, line...)
	stored, err := s.Client().ReadFile(ctx, file)
	if err != nil {
		return err
	}
	if !bytes.Equal(stored, h.written) {
		return fmt.Errorf("the file's %d bytes differ from the %d that were appended", len(stored), len(h.written))
	}

	other, err := s.Lock(ctx, "tokens")
	if err != nil {
		return err
	}
	if other.Token() <= h.token {
		return fmt.Errorf("token %d was granted after token %d", other.Token(), h.token)
	}
	h.token = other.Token()
	if err := other.Unlock(ctx); err != nil {
		return err
	}

	status, err := s.Client().Status(ctx)
	if err != nil {
		return err
	}
	if h.cluster != nil && !bytes.Equal(status.GetClusterId(), h.cluster) {
		return fmt.Errorf("cluster %x answered after cluster %x", status.GetClusterId(), h.cluster)
	}
	h.cluster = status.GetClusterId()
	return nil
}
