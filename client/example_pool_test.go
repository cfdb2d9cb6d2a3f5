package client_test

import (
	"fmt"
	"log"

	"dlm/client"
)

func ExamplePool() {
	ctx, c, s, _, done := example()
	defer done()

	// An operator defines the pool, and takes a broken GPU out of service.
	if _, err := c.SetPoolSize(ctx, "gpus", 4); err != nil {
		log.Fatal(err)
	}
	if _, err := c.DisableSlot(ctx, "gpus", 1, "the fan is broken"); err != nil {
		log.Fatal(err)
	}

	// A job needs to know neither.
	l, err := s.Lock(ctx, "gpus", client.Pool(), client.Weight(2))
	if err != nil {
		log.Fatal(err)
	}
	defer l.Unlock(ctx)
	fmt.Println("training on", l.Slots())
	// Output: training on [0 2]
}
