package memberview

import (
	"fmt"
	"time"

	"dlm/cmd/dlm/internal/view/output"
)

// AllReady reports whether all members are ready and the wanted number of them vote. Each must have
// reported within the given time, because the leader may not have noticed yet that one has stopped.
func AllReady(all []Member, voters int, within time.Duration) bool {
	voting := 0
	for _, v := range all {
		if v.State() != "works" || v.Lagging || !v.reported || v.Silent > within {
			return false
		}
		if v.Role != "learner" {
			voting++
		}
	}
	return voting == votersWanted(all, voters)
}

// votersWanted returns --voters, which defaults to the largest possible odd number up to 5.
func votersWanted(all []Member, voters int) int {
	if voters == 0 {
		return min(len(all)-(1-len(all)%2), 5)
	}
	return voters
}

// DescribeUnready says why AllReady does not hold, and what to do.
func DescribeUnready(all []Member, voters int) string {
	ready, voting := 0, 0
	for _, v := range all {
		if v.State() == "works" {
			ready++
		}
		if v.Role != "learner" {
			voting++
		}
	}
	wanted := votersWanted(all, voters)
	text := fmt.Sprintf("ready members: %d of %d, voters: %d of %d", ready, len(all), voting, wanted)
	if missing := wanted - len(all); missing > 0 {
		return fmt.Sprintf("%s\nNext: start %s with an empty data directory and --join %s",
			text, output.Count(missing, "more server"), LeaderOf(all).DisplayName())
	}
	if advice := NextStep(all); advice != "" {
		text += "\n" + advice
	}
	return text
}
