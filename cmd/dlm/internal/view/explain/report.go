package explain

import (
	"errors"
	"fmt"
	"strings"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/exit"
	"dlm/cmd/dlm/internal/cli/githubtoken"
	"dlm/cmd/internal/human"
	"dlm/cmd/internal/redact"
	"dlm/internal/jwttext"
	"dlm/internal/lazy"
)

// Report returns the text to print for an error: what happened, and what to do next.
func Report(g *cli.Globals, err error, code int) string {
	if sig := (*exit.SignalCause)(nil); errors.As(err, &sig) {
		return "dlm: " + sig.Error()
	}
	if errors.Is(err, githubtoken.ErrNoToken) { // no server was called
		return "dlm: " + Text(err)
	}
	if errors.Is(err, client.ErrTokenExpired) && exit.IsDenied(err) && g.UsesAudience() {
		err = WithHint(err, "GitHub has not issued a new token yet. An expired one keeps its locks, but cannot start new work.")
	}
	if code == exit.Refused && !exit.IsDenied(err) {
		if jwttext.Contains(g.Credentials.Token()) {
			return strings.TrimSuffix(authFailureReport(err), certificatesHint)
		}
		return authFailureReport(err)
	}
	if errors.As(err, new(*InterruptedBackup)) {
		return "dlm: " + err.Error() + "\nThe cluster is serving. Run the backup again, " +
			"and discard any output of this one."
	}
	if code == exit.Unreachable && !errors.Is(err, client.ErrCluster) {
		return unreachableReport(g, err)
	}
	text := "dlm: " + truncateLongWords(Text(err))
	if hint := hintFor(err, code); hint != "" {
		text += "\n" + hint
	}
	return text
}

// Text words an error for users, and makes it safe for a terminal.
func Text(err error) string { return human.Inert(human.Plain(redact.Text(reword(err)))) }

// rejectionText words a server's rejection, whose reason and detail would often repeat each other.
func rejectionText(e *client.Error) string {
	switch e.Reason {
	case dlmv1.Reason_REASON_NOT_ACQUIRED:
		return "the lock is not free" + obstacleSuffix(e.Detail)
	case dlmv1.Reason_REASON_WAIT_TIMEOUT:
		return "the wait timed out" + obstacleSuffix(e.Detail)
	case dlmv1.Reason_REASON_LOCK_REVOKED:
		return "an operator revoked it" + reasonSuffix(strings.TrimPrefix(e.Detail, "the lock was revoked: "))
	case dlmv1.Reason_REASON_SESSION_REVOKED:
		return "an operator revoked the session" + reasonSuffix(e.Detail)
	case dlmv1.Reason_REASON_SESSION_EXPIRED:
		return "the session expired"
	case dlmv1.Reason_REASON_SESSION_CLOSED:
		return "the session was closed"
	case dlmv1.Reason_REASON_INSTANCE_FENCED:
		return "another process has taken over the session"
	case dlmv1.Reason_REASON_HOLD_LIMIT:
		return "its hold limit expired"
	}
	if e.Detail != "" {
		return strings.ReplaceAll(e.Detail, "\n", `\n`) // it may quote an operator's text, which must not add lines
	}
	return e.Error()
}

// obstacleSuffix shows what the server says was in the way. The server has quoted the labels in it.
func obstacleSuffix(detail string) string {
	if detail == "" {
		return ""
	}
	return ": " + detail
}

func reasonSuffix(why string) string {
	if why == "" {
		return ""
	}
	return ": " + human.Printable(why)
}

// WithHint gives an error its own advice, which Report prints instead of the usual one.
func WithHint(err error, hint string) error { return hinted{err, hint} }

// HasHint reports whether an error has its own advice.
func HasHint(err error) bool { return errors.As(err, new(hinted)) }

type hinted struct {
	error
	hint string
}

func (e hinted) Unwrap() error { return e.error }

// hintFor returns advice on what to do after an error, or "".
func hintFor(err error, code int) string {
	if own, ok := errors.AsType[hinted](err); ok {
		return own.hint
	}
	refused := (*client.Error)(nil)
	switch {
	case errors.Is(err, client.ErrTokenExpired):
		return "Put a new token into the token file. An expired one keeps its locks, but cannot start new work."
	case exit.IsDenied(err):
		return "Check your permissions with 'dlm rights test - VERB NAME'."
	case errors.Is(err, client.ErrInvalid) && errors.As(err, &refused):
		return "If a value is out of range, run 'dlm limits' to see the allowed values."
	case errors.Is(err, client.ErrWrongLock):
		return "A file is bound to the lock used for its first append. Run 'dlm files' to see which."
	case errors.Is(err, client.ErrNotExclusive):
		return "Changing a file requires an exclusive lock. Acquire it without --shared."
	case errors.Is(err, client.ErrFenced):
		return "Do not use one session from several machines at the same time."
	case errors.Is(err, client.ErrUpgrade):
		return "" // the error includes its own advice
	case errors.Is(err, client.ErrDiskFull):
		return "Free up disk space on the server. Files deleted with 'dlm rm' release their space within a minute."
	case code == exit.Limit:
		return "Run 'dlm limits' to see the limits, and 'dlm limits set' to change them."
	case code == exit.NotAcquired, errors.Is(err, client.ErrNotAcquired), errors.Is(err, client.ErrWaitTimeout):
		return "To wait for the lock, omit --try or increase --wait. Run 'dlm locks' to see the queue."
	case errors.Is(err, client.ErrNotFound):
		return "Run 'dlm locks', 'dlm sessions', 'dlm files' or 'dlm pools' to see what exists."
	case errors.Is(err, client.ErrDamaged):
		return "Start any members that are down, and try again. If none has an intact copy, " +
			"restart the servers one by one, which rewrites recent appends from the log. " +
			"Only if the file is still corrupt, delete it and append it again from a backup."
	case errors.As(err, &refused) && refused.Reason == dlmv1.Reason_REASON_LOCK_REVOKED:
		return "Stop the work that the lock protects. The next holder waits until the lock is released."
	case errors.Is(err, client.ErrLost):
		return "Stop the work that the lock protects. Acquire the lock again before you continue."
	}
	return ""
}

var longWord = lazy.Regexp(`\S{300,}`)

// truncateLongWords shortens names that would swamp a message.
func truncateLongWords(text string) string {
	return longWord().ReplaceAllStringFunc(text, func(w string) string {
		return fmt.Sprintf("%s... (%d bytes)", strings.ToValidUTF8(w[:60], ""), len(w))
	})
}
