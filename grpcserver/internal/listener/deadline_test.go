package listener

import (
	"errors"
	"io"
	"log/slog"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/credentials"

	"dlm/internal/memnet"
	"dlm/wire"
)

// net/http ends its read with a deadline before it closes the connection. If gRPC cleared that
// deadline, a response without a length would never end.
func TestTakenOverConnectionHasOnlyItsOwnDeadline(t *testing.T) {
	for own, want := range map[time.Duration]error{time.Second: os.ErrDeadlineExceeded, 0: io.EOF} {
		synctest.Test(t, func(t *testing.T) {
			read := make(chan error, 1)
			serve := func(c *Conn) {
				if own != 0 {
					_ = c.SetReadDeadline(time.Now().Add(own))
				}
				_, err := c.Read(make([]byte, 1))
				read <- err
			}
			m := New(Config{Limit: 1, Protocols: map[string]func(*Conn){wire.Preface: serve}, Log: slog.New(slog.DiscardHandler)}, nil)
			l := memnet.Listen(1 << 10)
			go func() {
				client, _ := l.Dial(t.Context())
				_, _ = io.WriteString(client, wire.Preface)
				time.Sleep(2 * ConnectTimeout)
				_ = client.Close()
			}()
			defer time.Sleep(2 * ConnectTimeout)

			// These are gRPC's steps, of which the last is late.
			c, _ := m.Wrap(l).Accept()
			_ = c.SetDeadline(time.Now().Add(ConnectTimeout))
			if _, _, err := m.ServerHandshake(c); !errors.Is(err, credentials.ErrConnDispatched) {
				t.Fatal(err)
			}
			synctest.Wait()
			_ = c.SetDeadline(time.Time{})

			if err := <-read; !errors.Is(err, want) {
				t.Errorf("with its own deadline in %v, the read ends with %v, want %v", own, err, want)
			}
		})
	}
}
