package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// takeTurn waits until no other command on this machine has taken the session over. They would fence each other off. Who has a socket of
// that name has the turn, and gives it back when it ends, however that happens. Where that is not to be had, the turn is not waited for.
func takeTurn(ctx context.Context, server string, session uint64) (done func()) {
	ctx, cancel := context.WithTimeout(ctx, mostTurn)
	defer cancel()
	name := fmt.Sprintf("@dlm-turn-%x", sha256.Sum256(fmt.Appendf(nil, "%d %s %d", os.Geteuid(), server, session)))
	for ctx.Err() == nil {
		ln, err := net.Listen("unix", name)
		if err == nil {
			return func() { _ = ln.Close() }
		}
		if !errors.Is(err, unix.EADDRINUSE) {
			break
		}
		conn, err := net.Dial("unix", name)
		if err != nil { // it was given back just now
			time.Sleep(time.Millisecond)
			continue
		}
		ours := sameUserOrRoot(conn)
		if ours {
			stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
			_, _ = conn.Read(make([]byte, 1)) // ends with the listener
			stop()
		}
		_ = conn.Close()
		if !ours {
			break
		}
	}
	return func() {}
}
