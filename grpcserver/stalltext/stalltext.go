// Package stalltext describes a stall, a period in which the leader cannot commit. The server and the
// dlm command use the same texts. It is not a public API.
package stalltext

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/internal/memberid"
)

// Explain says in one line that the cluster cannot commit, and which voters lag. It returns "" unless
// the leader among the members reports a stall.
func Explain(members []*dlmv1.MemberInfo) string {
	var length time.Duration
	var lagging []string
	for _, m := range members {
		length = max(length, time.Duration(m.GetStalledNanos()))
		if m.GetLagging() {
			record := m.GetMember()
			name := cmp.Or(record.GetAddress(), record.GetName(), memberid.Format(record.GetId()))
			lagging = append(lagging, fmt.Sprintf("%s (%s)", name, cause(m)))
		}
	}
	if length == 0 {
		return ""
	}
	text := fmt.Sprintf("the cluster cannot commit: no progress for %v", length.Truncate(time.Second))
	if len(lagging) > 0 {
		text += "; the leader waits for " + strings.Join(lagging, " and ")
	}
	return text
}

// longSync is the duration from which a disk write counts as the cause of a stall. It is shorter than a
// stall, because a member's report of its write may be seconds old.
const longSync = 2 * time.Second

// WaitsForDisk reports whether a member's writes take long enough to explain a stall.
func WaitsForDisk(m *dlmv1.MemberInfo) bool { return time.Duration(m.GetSyncNanos()) >= longSync }

// cause says what the leader knows about a lagging voter.
func cause(m *dlmv1.MemberInfo) string {
	switch d := m.GetDownload(); {
	case m.GetUnreachable():
		return "unreachable"
	case d != nil:
		return DescribeDownload(d.GetReceivedBytes(), d.GetTotalBytes())
	case m.GetDiskLevel() > 0:
		return "short of disk space"
	case m.GetLeads(), WaitsForDisk(m):
		return "waiting for its disk"
	case m.GetIndex() > 0:
		return fmt.Sprintf("reachable, but behind: it has not stored log entry %d", m.GetIndex()+1)
	}
	return "reachable, but behind"
}

// DescribeDownload describes the progress of a download. A total of 0 is unknown.
func DescribeDownload(received, total uint64) string {
	const text = "downloading a snapshot"
	switch {
	case total == 0:
		return text
	case total < 1<<20:
		return fmt.Sprintf("%s: %d of %d bytes", text, received, total)
	}
	return fmt.Sprintf("%s: %.1f of %.1f MiB", text, float64(received)/(1<<20), float64(total)/(1<<20))
}
