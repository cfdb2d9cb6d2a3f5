// Package holdend says when and why a hold ended, alike for the command line and the HTTP API.
package holdend

import (
	"fmt"
	"strings"
	"time"
)

// Date returns a time in RFC 3339, or "" for 0, which means unknown.
func Date(unixMillis uint64) string {
	if unixMillis == 0 {
		return ""
	}
	return time.UnixMilli(int64(unixMillis)).UTC().Format("2006-01-02T15:04:05.000Z")
}

// Reason returns the code that stands for an EndedHold.End in JSON output. A loss has the same code as
// the error that reports it.
func Reason(end fmt.Stringer) string {
	reason := strings.ToLower(strings.TrimPrefix(end.String(), "END_"))
	if reason == "revoked" {
		return "lock_revoked"
	}
	return reason
}

var explanations = map[string]string{
	"released":        "released",
	"handed_over":     "handed over to a waiter",
	"mode_changed":    "replaced by an upgrade or a downgrade",
	"session_closed":  "released by closing its session",
	"session_expired": "session expired: not renewed in time",
	"hold_limit":      "hold limit reached",
	"lock_revoked":    "lock revoked",
	"session_revoked": "session revoked",
	"aborted":         "aborted: its holder was killed, or lost another lock",
}

// End describes the end of a hold.
type End struct {
	Reason string
	// Exited is true if the holder reported its command's exit status.
	Exited bool
	// GivenUp is true if the holder declared the loss.
	GivenUp bool
	// For a revocation: its explanation, and the label and principal of the revoking session.
	Why, By, ByClient string
	// Blocked is how long a revoked or kept hold blocked the lock after its end.
	Blocked time.Duration
}

// Between returns the time from one date to a later one, or 0 if either is unknown.
func Between(fromUnixMillis, toUnixMillis uint64) time.Duration {
	if fromUnixMillis == 0 || toUnixMillis < fromUnixMillis {
		return 0
	}
	return time.Duration(toUnixMillis-fromUnixMillis) * time.Millisecond
}

// String explains the end. The result contains users' text unescaped.
func (e End) String() string {
	if e.Blocked < time.Second { // as after a revocation that the holder acknowledges at once
		return e.cause()
	}
	return fmt.Sprintf("%s; blocked the lock for another %v", e.cause(), e.Blocked.Round(time.Second))
}

func (e End) cause() string {
	switch {
	case e.GivenUp && e.Reason == "session_expired":
		return "given up: the lease was not renewed in time"
	case e.GivenUp && e.Reason == "hold_limit":
		return "given up: the hold limit ran out"
	// The next two cases are guesses. A `dlm lock` that sends no Ending gives up a lock by setting a
	// short hold limit, so the record does not say what happened.
	case e.Exited && e.Reason == "hold_limit":
		return "out of time: hold limit reached, or the lease was about to expire"
	case e.Exited && e.Reason == "session_expired":
		return "expired after the command ended: kept by --at-least, or not released in time"
	}
	text, known := explanations[e.Reason]
	if !known {
		text = "ended for a reason that this version does not know"
	}
	if e.Why != "" {
		text += ": " + e.Why
	}
	switch {
	case e.By != "" && e.ByClient != "":
		text += " (by " + e.ByClient + ": " + e.By + ")"
	case e.By != "" || e.ByClient != "":
		text += " (by " + e.ByClient + e.By + ")"
	}
	return text
}
