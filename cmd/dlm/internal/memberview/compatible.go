package memberview

import (
	"fmt"
	"strings"

	"dlm/cmd/internal/human"
)

// versionLimits names the members that keep the cluster from writing a newer format, or returns "".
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
