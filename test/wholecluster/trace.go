package wholecluster

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// trace is the run's log. It is written line by line, so that it survives a panic.
type trace struct {
	starvedMoves atomic.Int64 // transfers of leadership for that reason

	mu    sync.Mutex
	out   io.Writer
	began time.Time
}

func (t *trace) printf(who, format string, args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	fmt.Fprintf(t.out, "%8.3f %-8s %s\n", time.Since(t.began).Seconds(), who, fmt.Sprintf(format, args...))
}

// serverLog copies a server's log into the trace, and reads its identity from the "serving" line.
type serverLog struct {
	trace   *trace
	name    string
	process *process
}

func (l serverLog) Enabled(_ context.Context, level slog.Level) bool {
	return level >= slog.LevelInfo && !l.process.killed.Load()
}

func (l serverLog) WithAttrs([]slog.Attr) slog.Handler { return l }
func (l serverLog) WithGroup(string) slog.Handler      { return l }

func (l serverLog) Handle(_ context.Context, r slog.Record) error {
	var line strings.Builder
	var id identity
	for a := range r.Attrs {
		fmt.Fprintf(&line, " %s=%v", a.Key, a.Value)
		switch a.Key {
		case "cluster":
			id.cluster = a.Value.String()
		case "member":
			id.member = strings.TrimLeft(a.Value.String(), "0")
		case "this_one": // of "leader changed"
			l.process.leads.Store(a.Value.Bool())
		}
	}
	if strings.Contains(r.Message, "gets too little CPU time") {
		l.trace.starvedMoves.Add(1)
	}
	if r.Message == "serving" {
		l.process.events <- event{serves: id}
	}
	l.trace.printf(l.name, "%s%s", r.Message, &line)
	return nil
}
