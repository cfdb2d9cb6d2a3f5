package stdio

import (
	"fmt"
	"os"
	"time"

	"dlm/cmd/internal/redact"
)

// ProgressDelay is how long dlm waits before it shows progress on a terminal. A line in a log cannot
// be erased, so there the delay is twice as long.
const ProgressDelay = 500 * time.Millisecond

// StatusLine is a line on standard error that is redrawn in place. It needs a terminal.
type StatusLine struct{ dirty bool }

func (s *StatusLine) OnTerminal() bool { return IsTerminal(os.Stderr) }

func (s *StatusLine) Set(text string) {
	text = redact.Text(text) // a secret that is cut short would not be recognized
	if width := TerminalWidth(os.Stderr); len([]rune(text)) >= width {
		text = string([]rune(text)[:max(width-1, 0)])
	}
	fmt.Fprintf(Stderr, "\r\x1b[K%s", text)
	s.dirty = true
}

// Columns returns how many characters Set shows.
func (s *StatusLine) Columns() int { return TerminalWidth(os.Stderr) - 1 }

func (s *StatusLine) Clear() {
	if s.dirty {
		fmt.Fprint(Stderr, "\r\x1b[K")
		Stderr.Flush(FlushBriefly) // a delayed write would erase the output that follows
		s.dirty = false
	}
}
