// Command job is what TestSecuredUpgrade runs with the last release's Go library. The other files
// here do the same in the other languages.
//
// It holds the lock jobs/NAME and the slot NAME of the pool phones. It appends each line of its input
// to the file NAME.log, and replies with the slot's token. It fails if it has lost either hold.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	"dlm/client"
)

func main() {
	if err := run(context.Background(), os.Args[1]); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, name string) error {
	c, err := client.DialEnv()
	if err != nil {
		return err
	}
	defer c.Close()
	lock, err := c.Lock(ctx, "jobs/"+name)
	if err != nil {
		return err
	}
	phone, err := c.Lock(ctx, "phones", client.Select("name="+name))
	if err != nil {
		return err
	}
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		if _, err := lock.Append(ctx, name+".log", []byte(input.Text()+",")); err != nil {
			return err
		}
		if err := phone.Err(); err != nil {
			return err
		}
		fmt.Println(phone.Token())
	}
	return errors.Join(phone.MarkClean(), phone.Unlock(ctx), lock.Unlock(ctx))
}
