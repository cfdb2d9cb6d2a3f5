package main

import (
	"context"
	"testing"
	"testing/synctest"

	"dlm/client"
	"dlm/dlmtest"
)

// A leader that is partitioned from the server stops working before its successor starts.
func TestPartitionedLeaderStopsFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := dlmtest.Start(t)
		events := make(chan string, 4)
		run := func(c *client.Client, id string) {
			_ = c.Lead(t.Context(), "scheduler", func(ctx context.Context, l *client.Lock) error {
				events <- id + " leads"
				defer func() { events <- id + " stops" }()
				return work(ctx, l)
			})
		}
		expect := func(want string) {
			t.Helper()
			if got := <-events; got != want {
				t.Fatalf("got %q, want %q", got, want)
			}
		}
		first := server.Client()
		go run(first, "a")
		expect("a leads")
		go run(server.Client(), "b")
		server.Cut(first)
		expect("a stops")
		expect("b leads")
	})
}
