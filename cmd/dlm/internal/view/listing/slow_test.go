package listing

import (
	"context"
	"errors"
	"iter"
	"testing"
	"testing/synctest"
	"time"

	"dlm/cmd/dlm/internal/cli"
)

// Only the wait for a page counts towards --connect-timeout, and not the wait for the output's reader.
func TestSlowReaderIsNoTimeout(t *testing.T) {
	for _, c := range []struct {
		server, reader time.Duration
		want           error
	}{
		{4 * time.Second, time.Hour, nil},
		{6 * time.Second, 0, context.DeadlineExceeded},
	} {
		synctest.Test(t, func(t *testing.T) {
			read := func(ctx context.Context) iter.Seq2[int, error] {
				return func(yield func(int, error) bool) {
					for page := 0; page < 3 && yield(page, context.Cause(ctx)); page++ {
						time.Sleep(c.server)
					}
				}
			}
			err := ForEach(t.Context(), &cli.Globals{Connect: 5 * time.Second}, read, func(int) { time.Sleep(c.reader) })
			if !errors.Is(err, c.want) {
				t.Errorf("a page takes %v, and its reader %v: %v, want %v", c.server, c.reader, err, c.want)
			}
		})
	}
}
