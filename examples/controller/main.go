// Command controller keeps one file equal to another, and stands for any reconcile loop. Run several
// replicas: one works, and the others wait to take over.
//
//	DLM_SERVER=dlm:50051 controller DESIRED ACTUAL
package main

import (
	"bytes"
	"context"
	"errors"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"dlm/client"
	"dlm/examples/fencing"
)

const (
	election = "controllers/example"
	ttl      = 15 * time.Second // a replica that crashes is replaced after this long
	resync   = time.Second
	maxPause = 30 * time.Second
)

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: controller DESIRED ACTUAL")
	}
	// Kubernetes sends SIGTERM. The controller then resigns, and the next replica starts at once.
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	c, err := client.DialEnv(client.WithSession(client.WithTTL(ttl)))
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	pod, _ := os.Hostname()
	controller{id: pod, desired: os.Args[1], actual: os.Args[2]}.run(ctx, c)
}

type controller struct {
	id              string // what 'dlm locks' and observers show as the leader
	desired, actual string
}

// run campaigns until ctx ends. A replica that loses the election does not exit: it waits for its
// next turn, so an outage of the lock servers restarts no pod.
func (k controller) run(ctx context.Context, c *client.Client) {
	for ctx.Err() == nil {
		err := c.Lead(ctx, election, k.lead, client.Value([]byte(k.id)))
		log.Printf("%s is not leading: %v", k.id, err)
		sleep(ctx, time.Second)
	}
}

// lead reconciles until ctx is canceled, which happens before another replica can lead. It keeps no
// state from an earlier term, because others may have led in between.
func (k controller) lead(ctx context.Context, l *client.Lock) error {
	log.Printf("%s leads with token %d", k.id, l.Token())
	pause := resync
	for ctx.Err() == nil {
		switch err := k.reconcile(l.Token()); {
		case err == nil:
			pause = resync
		case errors.As(err, new(*fencing.StaleError)):
			return err // a later leader has taken over
		default:
			pause = min(2*pause, maxPause)
			log.Printf("%s retries in %v: %v", k.id, pause, err)
		}
		sleep(ctx, pause)
	}
	return context.Cause(ctx)
}

// reconcile makes the two states equal, and is safe to repeat. It reads with the fencing token too, so
// that no earlier leader can change the actual state after the comparison.
func (k controller) reconcile(token uint64) error {
	want, err := os.ReadFile(k.desired)
	if err != nil {
		return err
	}
	got, err := fencing.ReadFile(k.actual, token)
	if err == nil && bytes.Equal(got, want) {
		return nil
	}
	return fencing.WriteFile(k.actual, token, want)
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
