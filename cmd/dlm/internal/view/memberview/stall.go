package memberview

import (
	"strings"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/cmd/internal/human"
	"dlm/grpcserver/stalltext"
)

// Stall returns the leader's report that the cluster cannot commit, or "".
func Stall(all []Member) string {
	infos := make([]*dlmv1.MemberInfo, len(all))
	for i, v := range all {
		infos[i] = v.info
	}
	return human.Inert(stalltext.Explain(infos))
}

// Outage says why a cluster that answers reads completes no request, or returns "". Unlike Stall, it also
// has an answer before the leader has waited long enough to report a stall.
func Outage(all []Member) string {
	if text := Stall(all); text != "" {
		return text
	}
	if lacksHealthyQuorum(all) {
		return "the cluster has a leader, but too few healthy voters for a quorum"
	}
	return ""
}

// ExplainTimeout says why a request has timed out although the leader lists its members, and what to
// do. It returns "" if the list shows no cause.
func ExplainTimeout(all []Member) string {
	switch outage := Outage(all); {
	case outage != "":
		return outage + "\n" + NextStep(all)
	case len(all) == 1 && stalltext.WaitsForDisk(all[0].info): // not for long enough to report a stall
		return "the server is waiting for its disk\nNext: check the disk of " + all[0].DisplayName() + "."
	}
	return ""
}

func lacksHealthyQuorum(all []Member) bool {
	var voters, healthy int
	for _, v := range all {
		if v.Role == "learner" {
			continue
		}
		voters++
		if v.Ready || v.Works {
			healthy++
		}
	}
	return voters > 0 && healthy <= voters/2
}

// adviseOnOutage says how to get a quorum back. It suggests no change of membership, because that
// would have to be committed.
func adviseOnOutage(all []Member) string {
	var starts, others []string
	for _, v := range all {
		unhealthyVoter := v.Role != "learner" && !v.Works
		switch name := v.DisplayName(); {
		case !v.Lagging && !unhealthyVoter:
		case v.Unreachable || v.State() == "silent":
			starts = append(starts, "start "+name+" again, now")
		case v.Download != nil:
			others = append(others, "let "+name+" finish its download")
		case v.Role == "leader", stalltext.WaitsForDisk(v.info):
			others = append(others, "check the disk of "+name)
		default:
			others = append(others, "check the disk and the network of "+name+" unless it catches up")
		}
	}
	steps := append(starts, others...)
	if len(steps) == 0 {
		return "Next: read the leader's log."
	}
	return "Next: " + strings.Join(steps, "; ") + ". No lock is granted or renewed until a quorum has the log."
}
