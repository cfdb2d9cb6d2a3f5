package files

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/hold/enclosing"
)

// A producer writes while appends take a second, and gets the same signal as dlm.
func TestFollowAtASignal(t *testing.T) {
	for _, c := range []struct {
		name        string
		lastTakes   time.Duration
		want        []string
		unconfirmed int
	}{
		{"a slow server", time.Second, []string{"", "1\n", "2\n3\n", "bye\n"}, 0},
		{"a silent server", time.Hour, []string{"", "1\n", "2\n3\n"}, len("bye\n")},
	} {
		synctest.Test(t, func(t *testing.T) {
			var stored []string
			send := func(ctx context.Context, r enclosing.Request) (uint64, error) {
				takes := time.Second
				if string(r.Data) == "bye\n" {
					takes = c.lastTakes
				}
				select {
				case <-time.After(takes):
					stored = append(stored, string(r.Data))
					return 0, nil
				case <-ctx.Done():
					return 0, context.Cause(ctx)
				}
			}
			source, producer := io.Pipe()
			signal := &exit.SignalCause{Sig: syscall.SIGTERM}
			ctx, interrupt := context.WithCancelCause(t.Context())
			go func() {
				time.Sleep(2 * time.Second)
				for _, line := range []string{"1\n", "2\n", "3\n"} {
					_, _ = io.WriteString(producer, line)
					time.Sleep(400 * time.Millisecond)
				}
				interrupt(signal) // while 2 and 3 are in flight
				time.Sleep(100 * time.Millisecond)
				_, _ = io.WriteString(producer, "bye\nhal")
				_ = producer.Close()
			}()
			writer := &fileWriter{send: send, held: context.Background()}
			a := &appender{writer: writer, in: readAhead(source), follow: true, most: ChunkBytes}
			err := a.copyLines(ctx)
			if !errors.Is(err, signal) || !slices.Equal(stored, c.want) || a.unconfirmed != c.unconfirmed {
				t.Errorf("%s: stored %q, with %d bytes unconfirmed and the error %v", c.name, stored, a.unconfirmed, err)
			}
		})
	}
}

// The signal that has ended the producer reaches dlm after the end of the input.
func TestFollowAtALateSignal(t *testing.T) {
	for lag, want := range map[time.Duration]string{100 * time.Millisecond: "whole\n", time.Hour: "whole\nhal"} {
		synctest.Test(t, func(t *testing.T) {
			stored := ""
			send := func(_ context.Context, r enclosing.Request) (uint64, error) {
				stored += string(r.Data)
				return 0, nil
			}
			ctx, cancel := context.WithTimeout(t.Context(), lag)
			defer cancel()
			writer := &fileWriter{send: send, held: context.Background()}
			a := &appender{writer: writer, in: readAhead(strings.NewReader("whole\nhal")), follow: true, most: ChunkBytes}
			if err := a.copyLines(ctx); stored != want {
				t.Errorf("with a signal after %v, stored %q (%v), want %q", lag, stored, err, want)
			}
		})
	}
}
