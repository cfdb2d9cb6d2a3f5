package acquiring

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"
	"unicode/utf8"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/cmdline"
	"dlm/cmd/dlm/internal/cli/giveup"
	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/dlm/internal/hold/enclosing"
	"dlm/cmd/dlm/internal/view/explain"
	"dlm/cmd/internal/human"
	"dlm/cmd/internal/redact"
)

// ShowWait shows the holder and the elapsed time until stop is called. A terminal gets regular
// updates. A log gets one line, so that the wait does not look like a hang, and more if the cause
// changes. A `dlm acquire` that waits for its own script's hold is told so almost immediately.
func ShowWait(ctx context.Context, g *cli.Globals, s *client.Session, names []string) (stop func()) {
	if g.Quiet {
		return func() {}
	}
	p := &progress{out: stdio.Stderr, look: func(ctx context.Context) waitStatus { return lookAtWait(ctx, g, s, names) }}
	p.onTerminal = p.line.OnTerminal()
	// If the script's own session both holds and waits, that is an upgrade, and no mistake.
	if own, _ := cmdline.NumberFromEnv("DLM_SESSION"); own != s.ID() {
		p.script = own
	}
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		p.run(ctx)
	}()
	return func() { cancel(); <-done }
}

const (
	firstLogDelay = 2 * stdio.ProgressDelay
	// firstLogInterval is the first pause between two polls if standard error is not a terminal. The
	// pause doubles each time, because each response lists the whole queue.
	firstLogInterval = time.Minute
)

// progress reports one wait.
type progress struct {
	look       func(context.Context) waitStatus
	out        io.Writer
	line       stdio.StatusLine
	onTerminal bool
	script     uint64 // the calling script's session, if the wait may be for a hold of it
}

func (p *progress) run(ctx context.Context) {
	defer p.line.Clear()
	began := time.Now()
	pause, interval, logged := p.firstPause(), firstLogInterval, ""
	for warned := false; ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
		s := p.look(ctx)
		if ctx.Err() != nil {
			return
		}
		waited, cause := time.Since(began), s.describe(withoutSpans)
		if own := s.holdOf(p.script); own != nil && !warned {
			p.warnOfOwnHold(s, own)
			logged, warned = cause, true
		}
		switch {
		case p.onTerminal:
			p.line.Set(s.terminalLine(waited, p.line.Columns()))
			pause = min(time.Second+waited/30, 10*time.Second)
		case waited < firstLogDelay:
			pause = firstLogDelay - waited
		default:
			if cause != logged {
				fmt.Fprintf(p.out, "dlm: waiting %s so far for %s\n", human.Span(waited), s.describe(human.Span))
			}
			logged, pause, interval = cause, interval, 2*interval
		}
	}
}

// warnOfOwnHold says that the wait depends on a hold of the calling script or job.
func (p *progress) warnOfOwnHold(s waitStatus, own *dlmv1.Holder) {
	if enclosing.OwnsSession(p.script) { // the job cannot release that hold
		fmt.Fprintf(p.out, "dlm: warning: this may be a deadlock, because the enclosing 'dlm lock' is in the way too: "+
			"waiting for %s\n", s.describe(human.Span))
		return
	}
	fmt.Fprintf(p.out, "dlm: this script already holds lock %q (session in DLM_SESSION); "+
		"waiting for its lease to expire. If the script no longer works under it, run '%s'\n",
		s.name, cli.ReleaseCommand(s.name, own.GetToken(), p.script))
}

func (p *progress) firstPause() time.Duration {
	switch {
	case p.script != 0:
		return stdio.ProgressDelay / 5
	case p.onTerminal:
		return stdio.ProgressDelay
	}
	return firstLogDelay
}

// waitStatus is the result of one poll of why an acquire waits.
type waitStatus struct {
	name     string // the lock that is in the way, or else the first
	others   int    // the number of further locks, if none is known to be in the way
	obstacle obstacle
	problem  string // a cause other than a lock, such as an outage; or ""
}

// lookAtWait asks the server why a session's acquire waits.
func lookAtWait(ctx context.Context, g *cli.Globals, session *client.Session, names []string) waitStatus {
	callCtx, cancelTimeout := context.WithTimeout(ctx, giveup.OnServer(2*time.Second))
	defer cancelTimeout()
	c := session.Client()
	l, err := c.ExplainLock(callCtx, names[0], session.ID())
	o := obstacleIn(l, session.ID())
	s := waitStatus{name: names[0], others: len(names) - 1}
	switch refusal, refused := errors.AsType[*client.Error](err); {
	case refused:
		s.problem = explain.Text(refusal)
	case err != nil:
		s.problem = "no server responds"
	case o.Obstacle != nil:
		return waitStatus{name: o.GetLock(), obstacle: o}
	default: // the acquire is not queued, so a full disk may be the cause
		s.problem, _ = findShortage(ctx, g, c, DiskNeed{Level: DiskRejectsSessions})
	}
	return s
}

func (s waitStatus) describe(span spanFormat) string {
	text := fmt.Sprintf("%q", s.name)
	if s.others > 0 {
		text += fmt.Sprintf(" and %d more", s.others)
	}
	if s.problem != "" {
		return text + ": " + s.problem
	}
	return text + s.obstacle.waitReason(span)
}

// minNameColumns is how much of a lock's name a terminal always shows.
const minNameColumns = 12

// terminalLine describes the wait. It omits the start of a long lock name to make room for the blocker.
func (s waitStatus) terminalLine(waited time.Duration, columns int) string {
	const ellipsis = "..."
	s.name = redact.Text(s.name) // a secret that is cut short would not be recognized
	start := fmt.Sprintf("dlm: waiting %s for ", human.Span(waited))
	who := s.obstacle.blocker().Who()
	if lead, _, named := strings.Cut(s.obstacle.waitReason(human.Span), who); named {
		room := max(columns-utf8.RuneCountInString(start+`""`+lead+who), minNameColumns)
		if name := []rune(s.name); len(name) > room {
			s.name = ellipsis + string(name[len(name)-room+len(ellipsis):])
		}
	}
	return start + s.describe(human.Span)
}

// holdOf returns a session's hold of the lock, if it is in the way of the acquire or the next waiter.
func (s waitStatus) holdOf(session uint64) *dlmv1.Holder {
	o := s.obstacle
	holders := o.GetHolders()
	// The server names only the oldest holds. Outside a pool, if it has left some out, then all of the
	// lock's holds are in the way.
	if o.GetUnlistedHolders() > 0 && o.isListed() && o.listing.GetPool() == nil {
		holders = o.listing.GetHolders()
	}
	for _, h := range holders {
		if h.GetSession() == session {
			return h
		}
	}
	return nil
}
