// Command holder is the Go application of `make test SUITE=oidc`. It prints its fencing token, holds the
// lock $LOCK until its input ends, and takes a second lock before it releases the first.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"time"

	"dlm/client"
)

func main() {
	if err := run(context.Background(), os.Getenv("LOCK")); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, name string) error {
	c, err := client.DialEnv()
	if err != nil {
		return err
	}
	defer c.Close()
	s, err := c.OpenSession(ctx, client.WithTTL(30*time.Second))
	if err != nil {
		return err
	}
	return s.Do(ctx, name, func(ctx context.Context, lock *client.Lock) error {
		fmt.Println(lock.Token())
		if _, err := io.Copy(io.Discard, os.Stdin); err != nil {
			return err
		}
		second, err := s.Lock(ctx, name+"-second")
		if err != nil {
			return err
		}
		return second.Unlock(ctx)
	})
}
