package acquiring

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/serverprobe"
	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/dlm/internal/view/explain"
	"dlm/cmd/dlm/internal/view/memberview"
	"dlm/cmd/internal/human"
)

// A cluster opens no session while it lacks a quorum, or waits after a restore. A job that is willing
// to wait for its lock should wait for that too. A wrong address must still fail soon.

// openContext bounds the opening of a session by --connect-timeout. With --wait, the default timeout no
// longer applies once a member has answered, and dlm says why it waits. ctx must end when --wait
// expires.
func (f *Flags) openContext(ctx context.Context, g *cli.Globals, c *client.Client) (context.Context, context.CancelFunc) {
	if f.Wait == 0 {
		return g.WithTimeout(ctx)
	}
	ctx, end := context.WithCancelCause(ctx)
	var answered atomic.Bool
	var running sync.WaitGroup
	running.Go(func() { reportOutage(ctx, g, c, &answered) })
	running.Go(func() {
		if g.Connect > 0 && pause(ctx, g.Connect) && (g.ConnectGiven || !answered.Load()) {
			end(context.DeadlineExceeded)
		}
	})
	return ctx, func() {
		end(nil)
		running.Wait()
	}
}

// reportOutage says why no session opens, until ctx ends. If standard error is not a terminal, it prints
// only one line.
func reportOutage(ctx context.Context, g *cli.Globals, c *client.Client, answered *atomic.Bool) {
	line := &stdio.StatusLine{}
	defer line.Clear()
	for began := time.Now(); pause(ctx, pollInterval(time.Since(began))); {
		if !answered.Load() && serverprobe.MemberAnswers(ctx, g) {
			answered.Store(true)
		}
		why, told := whyNoSession(ctx, c)
		if told {
			answered.Store(true)
		}
		if !answered.Load() {
			why = "no response from " + g.Server
		}
		text := fmt.Sprintf("dlm: waiting %s: %s", human.Span(time.Since(began)), human.Inert(why))
		switch {
		case ctx.Err() != nil, g.Quiet && answered.Load():
			return
		case g.Quiet, why == "":
			line.Clear()
		case line.OnTerminal():
			line.Set(text)
		case answered.Load():
			fmt.Fprintln(stdio.Stderr, text)
			return
		}
	}
}

// whyNoSession asks the cluster why it opens no session, and reports whether a member has answered.
// The reason is empty for a full disk, which watchDisk reports.
func whyNoSession(ctx context.Context, c *client.Client) (why string, told bool) {
	ctx, cancel := cli.WithDetailTimeout(ctx)
	defer cancel()
	status, err := c.Status(ctx)
	if err != nil {
		return whyNoStatus(err)
	}
	if left := time.Duration(status.GetQuietNanos()); left > 0 {
		return "the cluster was restored or recovered, and grants no locks for another " + human.Span(left), true
	}
	members, _ := memberview.List(ctx, c) // without them, the general reason is given
	if len(blockingMembers(members, DiskRejectsSessions, false)) > 0 {
		return "", true
	}
	if stall := memberview.Stall(members); stall != "" {
		return stall, true
	}
	return "the cluster has not opened a session yet", true
}

func whyNoStatus(err error) (why string, told bool) {
	if detail, missing := explain.MissingKey(err); missing {
		return detail, true
	}
	if refusal, ok := errors.AsType[*client.Error](err); ok {
		return refusal.Detail, true
	}
	for _, server := range client.ServerErrors(err) {
		if cause := server.Cause(); cause == client.CauseNotReady || cause == client.CauseFull {
			return server.Address + ": " + server.Detail(), true
		}
	}
	return "no leader answers; the cluster may lack a quorum", false
}

// pollInterval grows with the wait, so that many waiting jobs cost a troubled cluster little.
func pollInterval(waited time.Duration) time.Duration {
	return min(max(2*stdio.ProgressDelay, waited/10), 30*time.Second)
}

// pause reports whether the time passed before ctx ended.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
