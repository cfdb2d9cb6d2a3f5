package holdend

import (
	"strings"
	"testing"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

func TestEveryEndIsExplained(t *testing.T) {
	for number := range dlmv1.EndedHold_End_name {
		reason := Reason(dlmv1.EndedHold_End(number))
		if _, known := explanations[reason]; known != (number != 0) {
			t.Errorf("%s: explained: %v", reason, known)
		}
	}
}

func TestString(t *testing.T) {
	for end, want := range map[End]string{
		{Reason: "released", Exited: true}:                               "released",
		{Reason: "released", Blocked: 4200 * time.Millisecond}:           "released; blocked the lock for another 4s",
		{Reason: "hold_limit"}:                                           "hold limit reached",
		{Reason: "hold_limit", Exited: true}:                             "out of time",
		{Reason: "session_expired", Exited: true}:                        "expired after the command ended",
		{Reason: "lock_revoked", Exited: true, By: "ann"}:                "lock revoked (by ann)",
		{Reason: "session_revoked", Why: "x", By: "pc", ByClient: "ann"}: "session revoked: x (by ann: pc)",
	} {
		if got := end.String(); !strings.HasPrefix(got, want) {
			t.Errorf("%#v: got %q, want %q", end, got, want)
		}
	}
}
