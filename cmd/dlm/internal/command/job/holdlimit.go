package job

import (
	"fmt"
	"time"

	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/internal/human"
)

// A job gets SIGTERM some time before its hold limit, so that it has ended by then. This file refuses the
// limits of which that stop time would take too much.

// checkKillAfter refuses a hold limit of which --kill-after would take more than half.
func (f *jobFlags) checkKillAfter(limit time.Duration) error {
	if !f.killAfterGiven || limit == 0 || f.killAfter <= limit/2 {
		return nil
	}
	return exit.Usagef("--kill-after %s is more than half of the hold limit of %s, within which the job must also stop",
		human.Duration(f.killAfter), human.Duration(limit))
}

// checkNewLimit refuses a limit of `dlm renew` that leaves less than a quarter of its time for work.
func (f *jobFlags) checkNewLimit(limit, stopTime time.Duration) error {
	if least := stopTime + stopTime/3; limit != 0 && limit < least {
		return exit.Usagef("a hold limit of %s leaves no time to work, because dlm stops the job %s before its limit\n"+
			"Nothing has changed. Pass a longer one", human.Duration(limit), human.Span(stopTime))
	}
	return f.checkKillAfter(limit)
}

// announceStop says how much of the hold limit --kill-after leaves for work.
func (f *jobFlags) announceStop(g *cli.Globals, stopTime time.Duration) {
	if f.killAfterGiven && f.HoldLimit > 0 && !g.Quiet {
		fmt.Fprintf(stdio.Stderr, "dlm: the job gets SIGTERM after %s, which leaves it --kill-after %s before the hold limit\n",
			human.Span(f.HoldLimit-stopTime), human.Duration(f.killAfter))
		stdio.Stderr.Flush(stdio.FlushBriefly)
	}
}
