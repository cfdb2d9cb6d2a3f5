package listing

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"io"
	"iter"
	"math"
	"os"
	"time"
	"unicode/utf8"

	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/view/output"
)

// listingLines is the number of table lines that are aligned together: about one page of a list.
const listingLines = 500

// Print streams a list of any length, as a JSON array or as a table whose columns widen as needed.
// rows writes the table lines of one item. After an error the output is incomplete, and a JSON array
// is left unterminated.
func Print[T, V any](
	ctx context.Context, g *cli.Globals, out output.Format, read func(context.Context) iter.Seq2[T, error],
	view func(T) V, head []any, rows func(w io.Writer, v V),
) error {
	to := bufio.NewWriterSize(os.Stdout, 64<<10)
	var failed error
	note := func(err error) {
		if failed == nil {
			failed = err
		}
	}
	if out == "json" {
		n := 0
		err := ForEach(ctx, g, read, func(item T) {
			note(jsonItem(to, n, view(item)))
			n++
		})
		if err == nil {
			note(jsonEnd(to, n))
		}
		note(to.Flush())
		return firstError(err, failed)
	}
	table := &columns{to: to}
	output.Line(table, head...)
	err := ForEach(ctx, g, read, func(item T) {
		rows(table, view(item))
		if table.lines >= listingLines {
			note(table.flush())
		}
	})
	if err == nil || table.flushed {
		note(table.flush())
	}
	return firstError(err, failed)
}

func firstError(errs ...error) error {
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

// jsonItem writes item n of an array as output.WriteJSON would.
func jsonItem(w *bufio.Writer, n int, v any) error {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	enc.SetIndent("  ", "  ")
	if err := enc.Encode(v); err != nil {
		return err
	}
	before := ",\n  "
	if n == 0 {
		before = "[\n  "
	}
	_, _ = w.WriteString(before)
	_, err := w.Write(bytes.TrimSuffix(b.Bytes(), []byte("\n")))
	return err
}

func jsonEnd(w *bufio.Writer, n int) error {
	text := "\n]\n"
	if n == 0 {
		text = "[]\n"
	}
	_, err := w.WriteString(text)
	return err
}

// columns aligns tab-separated lines in batches. Column widths carry over to the next batch.
type columns struct {
	to      *bufio.Writer
	text    []byte
	lines   int // in text
	widths  []int
	flushed bool
}

func (c *columns) Write(p []byte) (int, error) {
	c.text = append(c.text, p...)
	c.lines += bytes.Count(p, []byte("\n"))
	return len(p), nil
}

func (c *columns) flush() error {
	const gap = 2
	lines := bytes.Split(bytes.TrimSuffix(c.text, []byte("\n")), []byte("\n"))
	for _, l := range lines {
		for i, cell := range bytes.Split(l, []byte("\t")) {
			if i == len(c.widths) {
				c.widths = append(c.widths, 0)
			}
			c.widths[i] = max(c.widths[i], utf8.RuneCount(cell)+gap)
		}
	}
	if len(c.text) > 0 {
		for _, l := range lines {
			cells := bytes.Split(l, []byte("\t"))
			for i, cell := range cells {
				_, _ = c.to.Write(cell)
				if i < len(cells)-1 {
					_, _ = c.to.Write(bytes.Repeat([]byte(" "), c.widths[i]-utf8.RuneCount(cell)))
				}
			}
			_ = c.to.WriteByte('\n')
		}
	}
	c.text, c.lines, c.flushed = c.text[:0], 0, true
	return c.to.Flush()
}

// Reader reads a list.
type Reader[T any] = func(context.Context) iter.Seq2[T, error]

// OrExactName returns a reader that reads ofPrefix, the list for all locks that start with name. If that
// is denied, it reads ofLock, the list for the one lock with exactly that name. A client may be allowed
// to read only its own lock.
func OrExactName[T any](name string, ofPrefix, ofLock Reader[T]) Reader[T] {
	return func(ctx context.Context) iter.Seq2[T, error] {
		return func(yield func(T, error) bool) {
			mayFallBack := name != ""
			for item, err := range ofPrefix(ctx) {
				if mayFallBack && exit.IsDenied(err) {
					ofLock(ctx)(yield)
					return
				}
				if !yield(item, err) {
					return
				}
				mayFallBack = false
			}
		}
	}
}

// ForEach visits a paginated list. --connect-timeout applies to each page.
func ForEach[T any](
	ctx context.Context, g *cli.Globals, read func(context.Context) iter.Seq2[T, error], visit func(T),
) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timeout := g.Connect
	if timeout == 0 {
		timeout = math.MaxInt64
	}
	timer := time.AfterFunc(timeout, func() { cancel(context.DeadlineExceeded) })
	defer timer.Stop()
	for item, err := range read(ctx) {
		if err != nil {
			return err
		}
		timer.Stop() // visit may wait for a slow reader of the output
		visit(item)
		timer.Reset(timeout)
	}
	return nil
}
