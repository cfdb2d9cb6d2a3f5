package main

import (
	"bytes"
	"io"
	"sync"
	"time"

	"dlm/cmd/internal/redact"
)

// outlet writes lines to standard error without ever blocking the caller. The reader of standard error
// may hang (a full pipe, a paused terminal) or go away (a restarting log shipper), and a server that
// waited for it would renew no lease. Lines that do not fit in the buffer are dropped. Their number is
// reported before the next line that is written.
type outlet struct {
	to   io.Writer
	done chan struct{} // closed when the goroutine has ended

	mu     sync.Mutex
	work   sync.Cond // signaled when lines arrive or ended is set
	lines  []byte    // buffered, not yet written
	lost   int       // lines that were dropped or could not be written
	ended  bool
	report func(to io.Writer, lost int) // writes the line that reports dropped lines
}

// outletBytes is the size limit of the buffer.
const outletBytes = 1 << 20

// newOutlet starts the goroutine that writes the lines. Call end to stop it.
func newOutlet(to io.Writer) *outlet {
	o := &outlet{to: to, done: make(chan struct{}), report: func(io.Writer, int) {}}
	o.work.L = &o.mu
	go o.carry()
	return o
}

// Write takes whole lines, and redacts their secrets. It never fails, and never waits for the reader.
func (o *outlet) Write(p []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.lines)+len(p) > outletBytes || o.ended {
		o.lost += bytes.Count(p, newline)
		return len(p), nil
	}
	o.lines = append(o.lines, redact.Text(string(p))...)
	o.work.Signal()
	return len(p), nil
}

var newline = []byte("\n")

// sayLost sets the function that reports dropped lines.
func (o *outlet) sayLost(report func(to io.Writer, lost int)) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.report = report
}

func (o *outlet) carry() {
	defer close(o.done)
	var lines []byte
	for {
		o.mu.Lock()
		for len(o.lines) == 0 && !o.ended {
			o.work.Wait()
		}
		if len(o.lines) == 0 {
			o.mu.Unlock()
			return
		}
		lines, o.lines = o.lines, lines[:0]
		lost, report := o.lost, o.report
		o.lost = 0
		o.mu.Unlock()
		var told bytes.Buffer
		if lost > 0 {
			report(&told, lost)
		}
		n, err := o.to.Write(append(told.Bytes(), lines...))
		if err == nil {
			continue
		}
		if n >= told.Len() {
			lost = 0 // the report of the dropped lines was written
		}
		rest := lines[max(n-told.Len(), 0):]
		o.mu.Lock()
		o.lost += lost + bytes.Count(rest, newline)
		o.mu.Unlock()
	}
}

// end waits until all lines are written, but no longer than patience.
func (o *outlet) end(patience time.Duration) {
	o.mu.Lock()
	o.ended = true
	o.work.Signal()
	o.mu.Unlock()
	select {
	case <-o.done:
	case <-time.After(patience):
	}
}
