package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"dlm/client"
	"dlm/dlmtest"
	"dlm/examples/fencing"
)

// Each replica wants its own name in the file, so the file shows which one works.
func TestReplicasTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, dir := dlmtest.Start(t), t.TempDir()
		actual := filepath.Join(dir, "actual")
		var running sync.WaitGroup
		defer running.Wait()
		start := func(id string) (cut, heal, stop func()) {
			k := controller{id: id, desired: filepath.Join(dir, id), actual: actual}
			if err := os.WriteFile(k.desired, []byte(id), 0o644); err != nil {
				t.Fatal(err)
			}
			c := server.Client(client.WithSession(client.WithTTL(ttl)))
			ctx, stop := context.WithCancel(t.Context())
			running.Go(func() { k.run(ctx, c) })
			return func() { server.Cut(c) }, func() { server.Mend(c) }, stop
		}
		expect := func(after time.Duration, want string) {
			t.Helper()
			time.Sleep(after)
			synctest.Wait()
			if got, err := os.ReadFile(actual); string(got) != want {
				t.Errorf("the file has %q (%v), want %q", got, err, want)
			}
		}

		cutA, healA, stopA := start("a")
		defer stopA()
		expect(resync, "a")
		_, _, stopB := start("b")
		defer stopB()
		if err := os.Remove(actual); err != nil {
			t.Fatal(err)
		}
		expect(2*ttl, "a")

		cutA()
		expect(ttl+2*resync, "b")
		if err := fencing.WriteFile(actual, 1, nil); !errors.As(err, new(*fencing.StaleError)) {
			t.Errorf("a write with an old token: %v", err)
		}

		healA()
		expect(4*ttl, "b")
		stopB()
		expect(resync, "a")
	})
}
