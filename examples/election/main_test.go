package main

import (
	"context"
	"log"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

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

// lines passes on what the program logs.
type lines chan string

func (l lines) Write(line []byte) (int, error) {
	l <- string(line)
	return len(line), nil
}

// await skips lines until one has the text.
func (l lines) await(text string) {
	for !strings.Contains(<-l, text) {
	}
}

func TestCampaignPausesAndLeadsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		logged := make(lines, 1000)
		log.SetOutput(logged)
		defer log.SetOutput(os.Stderr)
		server := dlmtest.Start(t)
		c := server.Client()
		go campaign(t.Context(), c)
		logged.await("leading with")

		server.Cut(c)
		logged.await("not leading")
		time.Sleep(time.Minute)
		server.Mend(c)
		logged.await("leading with")

		_ = c.Close() // from now on, each round fails at once
		logged.await("not leading")
		failed := time.Now()
		logged.await("not leading")
		if pause := time.Since(failed); pause < time.Second {
			t.Errorf("the next round failed after %v, want a pause of a second", pause)
		}
	})
}
