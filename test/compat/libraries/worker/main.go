// Command worker is what TestSecuredUpgrade runs as a fleet, with the last release's Go library. The
// other files here do the same in the other languages.
//
// It works on its share of the 12 partitions of the fleet orders, and leaves at the end of its input.
// It prints "start PARTITION" and "stop PARTITION" around each run of its work.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"

	"dlm/client"
)

func main() {
	if err := run(); !errors.Is(err, context.Canceled) {
		log.Fatal(err)
	}
}

func run() error {
	c, err := client.DialEnv()
	if err != nil {
		return err
	}
	defer c.Close()
	ctx, leave := context.WithCancel(context.Background())
	go func() {
		defer leave()
		_, _ = io.Copy(io.Discard, os.Stdin)
	}()
	return c.Divide(ctx, "orders", 12, func(ctx context.Context, partition int, _ *client.Lock) error {
		fmt.Println("start", partition)
		<-ctx.Done()
		fmt.Println("stop", partition)
		return nil
	})
}
