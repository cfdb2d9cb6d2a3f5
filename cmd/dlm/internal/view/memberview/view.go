package memberview

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/view/output"
	"dlm/cmd/internal/human"
	"dlm/grpcserver/stalltext"
	"dlm/internal/memberid"
)

// Member is a member as printed.
type Member struct {
	ID         string  `json:"id" doc:"in hexadecimal, as in the log; a server that loses its data directory gets a new ID"`
	Name       string  `json:"name" doc:"the server's --name"`
	Address    string  `json:"address" doc:"where clients and other members reach it"`
	Role       string  `json:"role" doc:"leader, voter or learner (a member that has the log but no vote)"`
	Works      bool    `json:"works" doc:"the member is healthy: it answers the leader and has the log"`
	Ready      bool    `json:"ready" doc:"it is healthy, has applied the log and awaits no promotion"`
	SafeToStop bool    `json:"safe_to_stop" doc:"the cluster keeps its quorum if this member alone stops"`
	Leaving    bool    `json:"leaving" doc:"an operator has asked to remove it"`
	Index      uint64  `json:"index" doc:"the last log index that it is known to have"`
	Lag        uint64  `json:"lag" doc:"the number of log entries that it has not acknowledged"`
	SilentSecs float64 `json:"silent_seconds" doc:"time since its last report, or since the leader was elected; members report once a second"`
	Version    string  `json:"version" doc:"the server's version; empty if it has none, or has not reported to this leader"`
	DiskLevel  uint64  `json:"disk_level" doc:"0: enough space; 1: appends are refused; 2: new sessions and locks too; 3: all requests"`
	DiskFree   uint64  `json:"disk_free" doc:"free bytes; 0 if unknown or if the disk is full"`
	SyncSecs   float64 `json:"sync_seconds" doc:"how long a write to its log takes; 0 if unknown"`
	SlowDisk   bool    `json:"slow_disk" doc:"its disk is clearly slower than those of a majority of the voters"`
	Disputed   bool    `json:"disputed" doc:"its lock table has diverged from another member's, and no majority says which is right"`

	DiskLacksInodes bool   `json:"disk_lacks_inodes" doc:"disk_level is above 0 for lack of inodes, not of bytes"`
	CompatibleWith  string `json:"compatible_with,omitempty" doc:"the release for which its --compatible-with keeps the data readable"`
	HoldsFormatBack bool   `json:"holds_format_back,omitempty" doc:"it keeps the cluster from writing a newer log format: it is silent, is not upgraded, or has --compatible-with"`

	StalledSecs float64   `json:"stalled_seconds,omitempty" doc:"for the leader of a cluster that cannot commit: how long its pending log entries have made no progress"`
	Lagging     bool      `json:"lagging,omitempty" doc:"the cluster cannot commit, and this voter has not stored the oldest pending entry"`
	Download    *Download `json:"download,omitempty" doc:"present while it downloads a snapshot and its files"`

	info        *dlmv1.MemberInfo
	RawID       uint64        `json:"-"`
	Silent      time.Duration `json:"-"`
	reported    bool          // it has reported to the current leader
	Unreachable bool          `json:"-"`
}

// Download is the progress of a member's download.
type Download struct {
	Received uint64 `json:"received_bytes" doc:"bytes received in this attempt"`
	Total    uint64 `json:"total_bytes" doc:"bytes known to be needed: 0 at first, then the snapshot's size, and then also the missing file data"`
}

func (d *Download) String() string { return stalltext.DescribeDownload(d.Received, d.Total) }

func viewMember(m client.MemberInfo) Member {
	v := Member{
		ID: memberid.Format(m.GetMember().GetId()), Name: m.GetMember().GetName(), Address: m.GetMember().GetAddress(),
		Role: "learner", Works: m.GetWorks(), Ready: m.GetWorks() && !m.GetUnready(), Leaving: m.GetLeaving(),
		Index: m.GetIndex(), Lag: m.Lag, Version: m.GetVersion(), DiskLevel: m.GetDiskLevel(),
		DiskFree: m.GetDiskFree(), Disputed: m.GetDisputed(), SyncSecs: time.Duration(m.GetSyncNanos()).Seconds(),
		SlowDisk: m.GetSlowDisk(), RawID: m.GetMember().GetId(), Silent: time.Duration(m.GetSilentNanos()),
		Unreachable: m.GetUnreachable(), reported: m.GetReported(), DiskLacksInodes: m.GetDiskLacksInodes(),
		CompatibleWith: m.GetCompatibleWith(), HoldsFormatBack: m.GetHoldsFormatBack(),
		StalledSecs: output.Secs(time.Duration(m.GetStalledNanos())), Lagging: m.GetLagging(), info: m.MemberInfo,
	}
	if d := m.GetDownload(); d != nil {
		v.Download = &Download{Received: d.GetReceivedBytes(), Total: d.GetTotalBytes()}
	}
	if v.Lagging {
		v.Lag = max(v.Lag, 1) // the client counts only committed entries
	}
	v.SilentSecs = output.Secs(v.Silent)
	switch {
	case m.GetLeads():
		v.Role = "leader"
	case m.GetVotes():
		v.Role = "voter"
	}
	return v
}

// DisplayName identifies a member in messages.
func (v Member) DisplayName() string {
	return human.Printable(cmp.Or(v.Address, v.Name, v.ID))
}

// SilentAfter is the time without a report after which a member counts as unreachable. A healthy
// member reports once a second.
const SilentAfter = 3 * time.Second

func (v Member) disk() string {
	switch {
	case !v.reported, v.DiskLevel == 0 && v.DiskFree == 0: // a new process has not checked its disk yet
		return "?"
	case v.DiskLevel == 0 && v.DiskFree >= 10<<30:
		return fmt.Sprintf("%dGiB free", v.DiskFree>>30)
	case v.DiskLevel == 0 && v.DiskFree >= 1<<30:
		return fmt.Sprintf("%d.%dGiB free", v.DiskFree>>30, v.DiskFree%(1<<30)*10>>30)
	case v.DiskLevel == 0:
		return fmt.Sprintf("%dMiB free", v.DiskFree>>20)
	case v.DiskLevel == 1 && v.DiskLacksInodes:
		return "no new files"
	}
	return []string{"", "no appends", "no new locks", "full"}[min(v.DiskLevel, 3)]
}

// shortage describes a disk whose level is above 0.
func (v Member) shortage() string {
	if v.DiskLacksInodes {
		return "too few inodes"
	}
	return fmt.Sprintf("%dMiB free", v.DiskFree>>20)
}

// State returns "works" (healthy and ready), "catches up", "silent" (unreachable), "leaves" (being
// removed) or "differs" (its lock table has diverged).
func (v Member) State() string {
	switch {
	case v.Leaving:
		return "leaves"
	case v.Disputed && v.Works:
		return "differs"
	case v.Ready:
		return "works"
	case v.Silent < SilentAfter && !v.Unreachable:
		return "catches up"
	}
	return "silent"
}

// StateText returns the state, and for an unreachable member also its duration. During a stall it
// does not claim that a lagging voter works or catches up.
func (v Member) StateText() string {
	if v.State() == "silent" {
		return "silent for " + human.Span(v.Silent)
	}
	if v.Lagging && v.Download == nil {
		return "blocks commits"
	}
	return v.State()
}

// List returns the members, sorted by name and address.
func List(ctx context.Context, c *client.Client) ([]Member, error) {
	list, err := c.Members(ctx)
	all := make([]Member, len(list))
	for i, m := range list {
		all[i] = viewMember(m)
	}
	markSafeToStop(all)
	slices.SortFunc(all, func(a, b Member) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Address, b.Address), cmp.Compare(a.RawID, b.RawID))
	})
	return all, err
}

func Table(w io.Writer, all []Member) {
	named := slices.ContainsFunc(all, func(v Member) bool { return v.Name != "" })
	row := func(name string, cells ...any) {
		if named {
			cells = append([]any{name}, cells...)
		}
		output.Line(w, cells...)
	}
	row("NAME", "ADDRESS", "ROLE", "STATE", "POSITION", "LAG", "DISK", "VERSION", "ID")
	for _, v := range all {
		row(human.Printable(cmp.Or(v.Name, "-")), human.Printable(cmp.Or(v.Address, "-")), v.Role, v.StateText(),
			v.Index, v.Lag, v.disk(),
			human.Printable(cmp.Or(v.Version, "?")), v.ID)
	}
}

func LeaderOf(all []Member) Member {
	for _, v := range all {
		if v.Role == "leader" {
			return v
		}
	}
	return Member{}
}
