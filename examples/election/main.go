// Election shows leader election. Run several copies with DLM_SERVER set; one leads at a time.
package main

import (
	"context"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"dlm/client"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	// For TLS, set DLM_CA, DLM_CERT and DLM_KEY.
	c, err := client.DialEnv(client.WithSession(client.WithTTL(15 * time.Second)))
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	campaign(ctx, c)
}

// campaign leads whenever it can, until ctx is canceled.
func campaign(ctx context.Context, c *client.Client) {
	host, _ := os.Hostname()
	for ctx.Err() == nil {
		log.Print("not leading: ", c.Lead(ctx, "scheduler", work, client.Value([]byte(host))))
		select {
		case <-ctx.Done():
		case <-time.After(time.Second):
		}
	}
}

// work is the leader's job. It must return promptly when ctx is canceled.
func work(ctx context.Context, l *client.Lock) error {
	for {
		log.Print("leading with fencing token ", l.Token())
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(time.Second):
		}
	}
}
