package memberview

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"dlm/cmd/dlm/internal/view/output"
)

// ToleratedFailures is how many ready voters may stop before the quorum is lost.
func ToleratedFailures(all []Member) int {
	var voters, ready int
	for _, v := range all {
		if v.Role != "learner" {
			voters++
			if v.Ready && !v.Lagging {
				ready++
			}
		}
	}
	return max(0, ready-(voters/2+1))
}

// markSafeToStop sets SafeToStop. It judges each voter as if that voter were ready, because a voter that
// has the log may already be part of the quorum before it is ready.
func markSafeToStop(all []Member) {
	for i, v := range all {
		others := slices.Clone(all)
		others[i].Ready = true
		all[i].SafeToStop = v.Role == "learner" || ToleratedFailures(others) > 0
	}
}

// safeToStop says in one line which members may be stopped.
func safeToStop(all []Member) string {
	var safe []string
	for _, v := range all {
		if v.SafeToStop && v.State() != "silent" {
			safe = append(safe, v.DisplayName())
		}
	}
	switch tolerated := ToleratedFailures(all); {
	case Outage(all) != "":
		return "Safe to stop: no voter. The cluster has no healthy quorum."
	case tolerated > 0:
		return "Safe to stop: any " + output.Count(tolerated, "member") + "."
	case len(safe) > 0:
		return "Safe to stop: only " + strings.Join(safe, " or ") + ". Stopping any other member would lose quorum."
	}
	return "Safe to stop: none. Stopping another member would lose quorum."
}

// PrintAdvice prints the lines below a table of members.
func PrintAdvice(w io.Writer, all []Member) {
	var lines []string
	for _, v := range all {
		if v.Download != nil {
			lines = append(lines, fmt.Sprintf("%s is %v.", v.DisplayName(), v.Download))
		}
	}
	if len(all) > 1 {
		lines = append(lines, safeToStop(all))
	}
	if limits := versionLimits(all); limits != "" {
		lines = append(lines, limits)
	}
	if held := oldFormat(all); held != "" {
		lines = append(lines, held)
	}
	if next := NextStep(all); next != "" {
		lines = append(lines, next)
	}
	if len(lines) > 0 {
		fmt.Fprintln(w, "\n"+strings.Join(lines, "\n"))
	}
}

// slowSync is the sync time at which a disk is reported even if all others are as slow. The shipped
// alert has the same threshold.
const slowSync = 500 * time.Millisecond

// Advise says in one line what an operator should do first, if anything.
func Advise(all []Member) string {
	var voters int
	var silent, spares, behind, lowOnSpace, slow, leaving []string
	var spareRemovals []string
	versions := map[string][]string{}
	at := map[string][]string{}
	for _, v := range all {
		if v.Role != "learner" {
			voters++
		}
		switch v.State() {
		case "silent":
			isReplacement := func(o Member) bool { return o.Address == v.Address && o.State() == "catches up" }
			switch {
			case slices.ContainsFunc(all, isReplacement):
			case v.Role == "learner":
				spares = append(spares, v.DisplayName())
				spareRemovals = append(spareRemovals, removal(v))
			default:
				silent = append(silent, v.DisplayName())
			}
		case "catches up":
			behind = append(behind, v.DisplayName())
		case "leaves":
			leaving = append(leaving, v.DisplayName())
		}
		if v.DiskLevel > 0 && v.State() != "silent" {
			lowOnSpace = append(lowOnSpace, fmt.Sprintf("%s (%s)", v.DisplayName(), v.shortage()))
		}
		if v.SlowDisk || v.SyncSecs >= slowSync.Seconds() {
			slow = append(slow, fmt.Sprintf("%s (%.0f ms per sync)", v.DisplayName(), v.SyncSecs*1000))
		}
		if v.Version != "" {
			versions[v.Version] = append(versions[v.Version], v.DisplayName())
		}
		if v.State() == "silent" {
			continue // its replacement has the same address
		}
		at[v.Address] = append(at[v.Address], v.ID)
		if twins := at[v.Address]; v.Address != "" && len(twins) == 2 {
			return fmt.Sprintf(
				"Next: members %s both advertise %s. Restart one of them with its own --advertise, or remove it.",
				strings.Join(twins, " and "), v.DisplayName())
		}
	}
	switch {
	case len(lowOnSpace) > 0:
		return "Next: free space on the disk of " + strings.Join(lowOnSpace, " and ") + "."
	case Outage(all) != "":
		return adviseOnOutage(all)
	case len(silent) > 0 && ToleratedFailures(all) == 0 && voters > 1:
		return fmt.Sprintf("Next: start %s again, now. One more failure would lose quorum. %s",
			strings.Join(silent, " and "), howToReplace(all))
	case len(silent) > 0:
		return fmt.Sprintf("Next: start %s again. %s", strings.Join(silent, " and "), howToReplace(all))
	case len(slow) > 0:
		return "Next: check the slow disk of " + strings.Join(slow, " and ") + "."
	case len(behind) > 0:
		return fmt.Sprintf("Next: wait until %s has caught up before you stop another member.",
			strings.Join(behind, " and "))
	case len(leaving) > 0:
		return fmt.Sprintf("Next: wait until %s has left.", strings.Join(leaving, " and "))
	case len(spares) > 0:
		return fmt.Sprintf("Next: start %s again. If it is permanently lost, %s run %s.",
			strings.Join(spares, " and "), checkFirst, strings.Join(spareRemovals, ", "))
	case len(all) > 1 && voters == 1:
		return "Next: start one more server with --join. With two members only one votes, so there is no failover."
	case len(versions) > 1:
		return "Next: finish the upgrade or downgrade. The members run " + output.Count(len(versions), "version") + "."
	}
	return ""
}

// checkFirst precedes a command that names a member by its ID. Unlike a name or an address, an ID never
// passes to a rebuilt server. But the member itself may have returned.
const checkFirst = "check that 'dlm members' still lists it as silent, and"

func removal(v Member) string {
	return fmt.Sprintf("'dlm members remove %s' (%s)", v.ID, v.DisplayName())
}

// howToReplace says how to replace or remove a member that will not come back.
func howToReplace(all []Member) string {
	spare := slices.IndexFunc(all, func(v Member) bool { return v.Role == "learner" && v.State() != "silent" })
	dead := slices.IndexFunc(all, func(v Member) bool { return v.Role != "learner" && v.State() == "silent" })
	if spare >= 0 && dead >= 0 {
		return fmt.Sprintf(
			"Otherwise %s will take its vote. If %s is permanently lost, %s run 'dlm members replace %s %s'.",
			all[spare].DisplayName(), all[dead].DisplayName(), checkFirst, all[dead].ID, all[spare].ID)
	}
	const replace = "start a new server at the same address, with --join and an empty data directory."
	if commands := removals(all); len(commands) > 0 {
		return "If a member is permanently lost, and not just cut off from the leader, " + checkFirst + " remove it: " +
			strings.Join(commands, ", ") + ". Or " + replace
	}
	return "If it is permanently lost, " + replace
}

// longSilence is how long a voter must be unreachable before dlm suggests removing it. It is longer than
// most reboots.
const longSilence = 2 * time.Minute

// removals returns the commands that remove the voters that have long been silent. It returns none
// unless three ready members would remain, because fewer cannot fail over.
func removals(all []Member) (commands []string) {
	ready := 0
	for _, v := range all {
		switch {
		case v.State() == "works":
			ready++
		case v.State() == "silent" && v.Role != "learner" && v.Silent >= longSilence:
			commands = append(commands, removal(v))
		}
	}
	if ready < 3 {
		return nil
	}
	return commands
}

// Diverged returns the IDs of members whose lock tables differ with no majority for either.
func Diverged(all []Member) (ids []string) {
	for _, v := range all {
		if v.Disputed {
			ids = append(ids, v.ID)
		}
	}
	return ids
}

// NextStep returns the most urgent advice for an operator, or "".
func NextStep(all []Member) string {
	if ids := Diverged(all); len(ids) > 0 {
		return fmt.Sprintf("Next: start the members that are down. The lock tables of %s have diverged, "+
			"and no majority says which is right.", strings.Join(ids, " and "))
	}
	return Advise(all)
}
