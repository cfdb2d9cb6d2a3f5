package scripthold

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"dlm/cmd/dlm/internal/hold/enclosing"
)

// takeTurn waits until no other command on this machine is attached to the session, because each would
// take the session over from the other. Later commands then wait until done is called. The mutex is a
// listening abstract socket, which the kernel frees however its process ends. If the socket cannot be
// created or is another user's, takeTurn does not wait.
func takeTurn(ctx context.Context, server string, session uint64) (done func()) {
	ctx, cancel := context.WithTimeout(ctx, maxTurnWait)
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
		if err != nil { // the other command has just finished
			time.Sleep(time.Millisecond)
			continue
		}
		_, ours := enclosing.PeerOf(conn)
		if ours {
			stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
			_, _ = conn.Read(make([]byte, 1)) // returns when the listener closes
			stop()
		}
		_ = conn.Close()
		if !ours {
			break
		}
	}
	return func() {}
}
