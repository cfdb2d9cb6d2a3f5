package program

import (
	"fmt"

	"github.com/spf13/cobra"

	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/dlm/internal/cli/suspect"
)

// warnOfSlips tells a person at a terminal what is suspicious about a line that is about to run.
func (in *invocation) warnOfSlips(cmd *cobra.Command) {
	if !in.globals.Attended() || cmd.Hidden {
		return
	}
	if advice := suspect.MisplacedToken(cmd, in.args); advice != "" {
		in.globals.Warn(advice, nil)
		in.warned = true
	}
	if slip, found := in.findSlip(cmd); found {
		in.globals.Warn(slip.Problem, slip.Meant)
	}
}

// explainSlips adds to an error what may have caused it, unless a warning has said so.
func (in *invocation) explainSlips(cmd *cobra.Command) {
	if advice := suspect.MisplacedToken(cmd, in.args); advice != "" && !in.warned {
		fmt.Fprintln(stdio.Stderr, advice)
	}
	if in.parsed || !in.globals.Attended() {
		return
	}
	if slip, found := in.findSlip(cmd); found {
		in.globals.Warn(slip.Problem, slip.Meant)
	}
}

// findSlip is suspect.Find, without a corrected line that dlm would refuse.
func (in *invocation) findSlip(cmd *cobra.Command) (suspect.Slip, bool) {
	slip, found := suspect.Find(cmd, in.args)
	if found && !Parses(slip.Meant) {
		slip.Meant = nil
	}
	return slip, found
}
