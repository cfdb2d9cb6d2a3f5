package show

import (
	"fmt"
	"slices"
	"strings"

	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/internal/human"
	"dlm/internal/deadlock"
	"dlm/internal/label"
)

// noDeadlock is the message if no cycle is found. It names the kinds of cycle that the search ignores,
// because the user would otherwise assume that there are none.
const noDeadlock = "found no deadlock. The search ignores a cycle that a timeout or hold limit ends within a minute,\n" +
	"even if its jobs keep retrying. 'dlm locks' shows who waits."

// describeCycle returns a line for each wait.
func describeCycle(cycle []deadlock.Step) string {
	var text strings.Builder
	for _, s := range cycle {
		fmt.Fprintf(&text, "  %s waits for %q, ", processName(s.Session, s.Label), s.Lock)
		blocker := processName(s.BlockedBy, s.BlockerLabel)
		if s.BlockerToken == 0 {
			fmt.Fprintf(&text, "queued behind %s\n", blocker)
		} else {
			fmt.Fprintf(&text, "held by %s (token %d)\n", blocker, s.BlockerToken)
		}
	}
	return text.String()
}

// processName names a session's process. It falls back to the ID if the label identifies none.
func processName(session uint64, text string) string {
	p, ok := label.Parse(text)
	switch {
	case text == "":
		return fmt.Sprintf("session %d", session)
	case !ok:
		return fmt.Sprintf("session %d (%s)", session, human.Printable(text))
	case !p.Command:
		return human.Printable(text)
	}
	program := strings.TrimSuffix(p.Program, label.Placeholder)
	return human.Printable(strings.TrimSpace(program + " " + p.Host + "/" + p.PID))
}

// adviseOnCycle returns a quoted command that breaks the cycle, followed by advice on running it. The
// caller puts the text at the end of a sentence. It prefers to revoke a hold, which its holder can
// release at once. A revoked session may block its locks until it expires.
func adviseOnCycle(cycle []deadlock.Step) string {
	at := max(0, slices.IndexFunc(cycle, func(s deadlock.Step) bool { return s.BlockerToken != 0 }))
	wait, holderWait := cycle[at], cycle[(at+1)%len(cycle)]
	command := fmt.Sprintf("dlm revoke --session %d", wait.BlockedBy)
	if wait.BlockerToken != 0 {
		command = cli.RevokeCommand(wait.Lock, wait.BlockerToken)
	}
	advice := "'" + command + "'\nIf time has passed, first check that 'dlm locks --deadlock' still reports this cycle."
	if isInScriptSession(holderWait, wait.BlockedBy) {
		return advice
	}
	return advice + fmt.Sprintf(
		"\nA script that waits in 'dlm lock', or a library's caller, can go on waiting after a revocation.\n"+
			"Then also stop the process that waits for %q: %s",
		holderWait.Lock, processName(holderWait.Session, holderWait.Label))
}

// isInScriptSession reports whether a wait is that of 'dlm acquire --session', which a revocation ends.
func isInScriptSession(wait deadlock.Step, session uint64) bool {
	p, _ := label.Parse(wait.Label)
	return p.Command && (wait.Session == session || strings.HasSuffix(p.Program, label.Placeholder))
}
