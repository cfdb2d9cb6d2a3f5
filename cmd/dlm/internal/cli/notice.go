package cli

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/internal/human"
	"dlm/internal/shell"
)

// Attended reports whether a person reads the messages at a terminal. Otherwise a successful command
// prints no notes, because cron mails every line.
func (g *Globals) Attended() bool { return !g.Quiet && stdio.IsTerminal(os.Stderr) }

// Notef tells a person at a terminal what a command has done.
func (g *Globals) Notef(format string, args ...any) {
	if g.Attended() {
		fmt.Fprintf(stdio.Stderr, "dlm: %s\n", human.Inert(fmt.Sprintf(format, args...)))
		stdio.Stderr.Flush(stdio.FlushBriefly)
	}
}

// Warn tells a person at a terminal of a probable mistake. meant has the arguments of the corrected
// command line to suggest, or is nil.
func (g *Globals) Warn(problem string, meant []string) {
	if meant != nil {
		problem += ". Did you mean:\n  " + CommandLine(meant...)
	}
	g.Notef("warning: %s", problem)
}

// CommandLine returns the dlm command line with these arguments, quoted for a shell.
func CommandLine(args ...string) string {
	words := []string{"dlm"}
	for _, arg := range args {
		if arg == "" {
			words = append(words, "''")
		} else {
			words = append(words, shell.Quote(arg))
		}
	}
	return strings.Join(words, " ")
}

// secondThoughts is how long a person has to stop a command after a warning.
const secondThoughts = 3 * time.Second

// Hesitate gives a person at a terminal the time to press Ctrl-C. It asks no question: scripts also
// run at terminals, and standard input may belong to a job.
func (g *Globals) Hesitate(ctx context.Context) error {
	if !g.Attended() {
		return nil
	}
	g.Notef("continuing as typed in %s; press Ctrl-C to stop", human.Duration(secondThoughts))
	select {
	case <-time.After(secondThoughts):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
