package stdio

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// Messages keep their order, and a blocked stream costs neither time nor unbounded memory.
func TestMessageQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, w := io.Pipe()
		q := &messageQueue{open: func() io.Writer { return w }}
		var want bytes.Buffer
		for i := 0; want.Len() < 3*maxQueued; i++ {
			fmt.Fprintln(io.MultiWriter(q, &want), i, strings.Repeat("x", 1000))
			synctest.Wait()
		}
		q.Flush(time.Second) // nobody reads
		go func() {
			q.Flush(time.Hour)
			close(q.wake)
			_ = w.Close()
		}()
		got, _ := io.ReadAll(r)
		if len(got) < maxQueued || len(got) > maxQueued+4096 || !bytes.HasPrefix(want.Bytes(), got) {
			t.Errorf("got %d bytes, want the first %d or so", len(got), maxQueued)
		}
	})
}
