package grpcserver

import (
	"context"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"dlm/grpcserver/internal/ratelog"
	"dlm/internal/memberid"
	"dlm/replica/admission"
)

// A member without a leader probes the other members, so that it can tell operators what is wrong. One
// round of these probes is a survey.
const (
	// surveyPause precedes each survey. Most elections are over before the first.
	surveyPause = 500 * time.Millisecond
	// surveyTime allows for a handshake with a distant member.
	surveyTime = 1500 * time.Millisecond
)

// diagnosis is why the server has no leader.
type diagnosis struct {
	due    chan struct{} // signaled after the leader was lost
	text   atomic.Pointer[string]
	logged ratelog.Limiter
}

// leaderLost starts the surveys. It does not block.
func (d *diagnosis) leaderLost() {
	select {
	case d.due <- struct{}{}:
	default:
	}
}

// err is the error for clients of a server without a leader.
func (d *diagnosis) err() error {
	const fact = "the server is running but knows no leader"
	if text := d.text.Load(); text != nil {
		return status.Error(codes.Unavailable, fact+": "+*text)
	}
	return status.Error(codes.Unavailable, fact+": an election may be in progress")
}

// diagnose keeps the diagnosis current until ctx ends.
func (s *Server) diagnose(ctx context.Context) {
	d := &s.diagnosis
	leaderless := func() bool { return s.router.View().Leader == 0 && ctx.Err() == nil }
	for {
		select {
		case <-d.due:
		case <-ctx.Done():
			return
		}
		select {
		case <-time.After(surveyPause):
		case <-ctx.Done():
		}
		var text string
		if leaderless() {
			text = s.survey(ctx).Explain()
		}
		if !leaderless() {
			d.text.Store(nil)
			continue
		}
		if old := d.text.Swap(&text); old != nil { // the second survey in a row, so not just a slow election
			d.logged.Warn(s.opts.Logger, "this server knows no leader", "why", text)
		}
		d.leaderLost()
	}
}

// logDemotion logs that this leader makes a voter a learner, because the voter has been out of service
// for the given time.
func (s *Server) logDemotion(member uint64, out time.Duration) {
	s.opts.Logger.Warn("a voter is out of service and becomes a learner; start it again, or remove it if it is gone for good",
		"member", memberid.Format(member), "for", out.Round(time.Second).String())
}

// survey probes the other members.
func (s *Server) survey(ctx context.Context) admission.Survey {
	ctx, cancel := context.WithTimeout(ctx, surveyTime)
	defer cancel()
	return s.starter.Survey(ctx)
}

// writeStatus writes this server's own view of itself and of each member. It does not ask the leader.
func (s *Server) writeStatus(ctx context.Context, w io.Writer) {
	stats, running := s.stats() // first, because it makes the event loop update s.stall
	if why := s.notReady(); why != nil {
		fmt.Fprintln(w, "not ready:", why)
	} else {
		fmt.Fprintln(w, "ready")
		if text := s.stall.text.Load(); text != nil {
			fmt.Fprintln(w, *text)
		}
	}
	if running {
		fmt.Fprintf(w, "disk: %v, %d bytes free, %v per sync\n", stats.Disk.Level, stats.Disk.Free, stats.Disk.Sync.Round(time.Microsecond))
	}
	survey := s.survey(ctx)
	for _, m := range survey.Members {
		role := "learner"
		if m.Member == survey.Self.GetLeader() {
			role = "leader"
		} else if m.Votes {
			role = "voter"
		}
		fmt.Fprintf(w, "%s %s: %s\n", role, memberid.Format(m.Member), survey.Describe(m))
	}
}
