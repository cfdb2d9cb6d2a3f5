package memberview

import (
	"fmt"
	"strings"

	"dlm/cmd/internal/human"
)

// versionLimits returns a message that names the members whose --compatible-with keeps the cluster from
// writing a newer log format, or "".
func versionLimits(all []Member) string {
	var limited []string
	for _, v := range all {
		if v.CompatibleWith != "" {
			limited = append(limited, fmt.Sprintf("%s (%s)", v.DisplayName(), human.Printable(v.CompatibleWith)))
		}
	}
	if len(limited) == 0 {
		return ""
	}
	return "--compatible-with is set on " + strings.Join(limited, ", ") + ".\n" +
		"You can go back to that release. Features that need newer data stay off until no member has the flag."
}

// oldFormat returns a message that names the members that hold the log format back although they have no
// --compatible-with, or "". They are unreachable or run an older release.
func oldFormat(all []Member) string {
	var causes []string
	for _, v := range all {
		switch {
		case !v.HoldsFormatBack || v.CompatibleWith != "":
		case v.State() == "silent" || v.Version == "":
			causes = append(causes, v.DisplayName()+" (does not report)")
		default:
			causes = append(causes, fmt.Sprintf("%s (runs %s)", v.DisplayName(), human.Printable(v.Version)))
		}
	}
	if len(causes) == 0 {
		return ""
	}
	return "The log format is held back by " + strings.Join(causes, ", ") + ".\n" +
		"Features and protections that need the new format stay off until every member runs the new release."
}
