package lockview

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"dlm/cmd/dlm/internal/view/output"
	"dlm/cmd/internal/human"
	"dlm/cmd/internal/wrap"
)

// screenLocks is the number of locks that are laid out together: one page of a list.
const screenLocks = 500

// Screen prints a list of any length on a terminal. It prints the table if that fits. A terminal would
// break wider lines in the middle of a token or a name, so if the table is too wide, each holder and
// waiter gets a block of short lines instead.
type Screen struct {
	to      io.Writer
	width   int
	pending []Lock
	started bool // something has been printed
	blocks  bool // a table did not fit, so the rest of the list is in blocks too
	err     error
}

func NewScreen(to io.Writer, width int) *Screen { return &Screen{to: to, width: width} }

func (s *Screen) Add(l Lock) {
	if s.pending = append(s.pending, l); len(s.pending) == screenLocks {
		s.flush()
	}
}

// Close prints the rest of the list, and returns the first error of any write.
func (s *Screen) Close() error {
	if len(s.pending) > 0 || !s.started {
		s.flush()
	}
	return s.err
}

func (s *Screen) flush() {
	var text strings.Builder
	if !s.blocks {
		_ = output.WriteTable(&text, Table(s.pending))
		s.blocks = len(s.pending) > 0 && widest(text.String()) > s.width
	}
	if s.blocks {
		text.Reset()
		for _, l := range s.pending {
			if s.started || text.Len() > 0 {
				text.WriteByte('\n')
			}
			writeBlocks(&text, l, s.width)
		}
	}
	if s.err == nil {
		_, s.err = io.WriteString(s.to, text.String())
	}
	s.pending, s.started = s.pending[:0], true
}

func widest(text string) (columns int) {
	for line := range strings.SplitSeq(text, "\n") {
		columns = max(columns, utf8.RuneCountInString(line))
	}
	return columns
}

// blockIndent leaves room for the longest state.
const blockIndent = len("  finished  ")

// block writes the lines about one party.
type block struct {
	to    io.Writer
	width int
}

// line writes text after a title, which may be empty.
func (b block) line(title, text string) {
	fmt.Fprintln(b.to, wrap.Fill(fmt.Sprintf("%-*s", blockIndent, "  "+title), blockIndent, b.width, strings.Split(text, " ")))
}

// facts writes a list, and keeps each of its items on one line if it can.
func (b block) facts(items ...string) {
	fmt.Fprintln(b.to, wrap.List(strings.Repeat(" ", blockIndent), blockIndent, b.width, items))
}

// writeBlocks writes a lock as blocks, with the same information as Lines and CausesTable.
func writeBlocks(w io.Writer, l Lock, width int) {
	b := block{w, width}
	fmt.Fprintln(w, human.Printable(l.Lock))
	for _, p := range l.Holders {
		state, exitStatus, finished := strings.Cut(p.State(), ", ")
		facts := p.facts(l, "limit")
		if finished {
			facts = slices.Insert(facts, 0, exitStatus)
		}
		b.line(state, p.Who())
		b.facts(facts...)
		b.facts(fmt.Sprint("token ", p.Token), fmt.Sprint("session ", p.Session))
	}
	if len(l.Holders) == 0 && l.delay > 0 {
		b.line("delayed", "the lock-delay ends in "+human.Span(l.delay))
	}
	explained := slices.ContainsFunc(l.Waiters, func(p Party) bool { return p.BlockedBy != nil })
	var ahead []string
	for _, p := range l.Waiters {
		b.line("waiting", p.Who())
		b.facts(append(p.facts(l, "timeout"), fmt.Sprint("session ", p.Session))...)
		if explained {
			causes := p.BlockedBy.Causes(l.Lock)
			b.causes(causes, ahead)
			ahead = causes
		}
	}
}

// causes writes what blocks a waiter, or "the same" if the waiter ahead of it has the same causes.
func (b block) causes(causes, ahead []string) {
	if len(causes) > 0 && slices.Equal(causes, ahead) {
		causes = []string{"the same"}
	}
	for _, cause := range causes {
		b.line("", "blocked by "+cause)
	}
}

// facts returns the columns MODE, SINCE and UNTIL in words.
func (p Party) facts(l Lock, limit string) []string {
	facts := []string{p.mode(l), "since " + p.Ago()}
	if until := p.until(limit); until != "-" {
		facts = append(facts, "expires "+until)
	}
	return facts
}
