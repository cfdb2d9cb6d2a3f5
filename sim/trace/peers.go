package trace

import (
	"fmt"
	"slices"
	"strings"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/netsim"
	"dlm/sim/internal/observe"
)

// These are the values of Event.What for messages between servers.
const (
	opRaft      = "raft"
	opHeartbeat = "heartbeat"
	opRelay     = "relay" // of a client's connection
)

// describePeerTraffic returns Event.What and the text for a message between servers.
func describePeerTraffic(p *netsim.Passage) (what, text string) {
	if p.Post {
		text = describePeerMessage(p.Frame)
		if strings.HasPrefix(text, "Heartbeat") || slices.Contains([]string{"Ping", "Pong", "Report"}, text) {
			return opHeartbeat, text
		}
		return opRaft, text
	}
	var parts []string
	if p.Way == netsim.ToServer {
		var f dlmv1.ClientFrame
		if proto.Unmarshal(p.Frame, &f) == nil {
			for _, r := range f.GetRequests() {
				parts = append(parts, describeRequest(r))
			}
			for _, r := range f.GetReads() {
				parts = append(parts, describeRead(r))
			}
		}
	} else {
		var f dlmv1.ServerFrame
		if proto.Unmarshal(p.Frame, &f) == nil {
			if f.GetHello() != nil {
				parts = append(parts, "hello")
			}
			for _, a := range f.GetAnswers() {
				parts = append(parts, describeAnswer(a))
			}
			for _, n := range f.GetNotices() {
				parts = append(parts, describeNotice(n))
			}
			if n := len(f.GetReads()); n > 0 {
				parts = append(parts, fmt.Sprintf("answers to %d reads", n))
			}
		}
	}
	return opRelay, "passed on: " + strings.Join(parts, "; ")
}

func describePeerMessage(frame []byte) string {
	var f dlmv1.PeerMessage
	_, data := observe.SplitPeerFrame(frame)
	if proto.Unmarshal(data, &f) != nil {
		return opRaft
	}
	m := &raftpb.Message{}
	switch {
	case len(f.GetRaft()) > 0 && proto.Unmarshal(f.GetRaft(), m) == nil:
		return describeRaft(m)
	case f.GetPing() != 0:
		return "Ping"
	case f.GetPong() != nil:
		return "Pong"
	case f.GetReport() != nil:
		return "Report"
	case f.GetBehind() != nil:
		return fmt.Sprintf("you are behind, the log begins at position %d: pull from server %d",
			f.GetBehind().GetFirst(), observe.ServerOf(f.GetBehind().GetSource()))
	case f.GetJoin() != nil:
		return fmt.Sprintf("asks to be let in as member %d", f.GetJoin().GetMember().GetId())
	case f.GetProbe() != nil:
		return fmt.Sprintf("a probe through the members %v", f.GetProbe().GetRoute())
	case f.GetRemoved() != nil:
		return "you were removed"
	case f.GetPull() != nil:
		return "asks for " + describePull(f.GetPull())
	case f.GetPiece().GetGone():
		return "has no more " + describePull(f.GetPiece().GetOf())
	case f.GetPiece() != nil:
		return "a piece of " + describePull(f.GetPiece().GetOf())
	}
	return opRaft
}

func describePull(p *dlmv1.PeerPull) string {
	if p.GetFile() != 0 {
		return fmt.Sprintf("file %d from byte %d on", p.GetFile(), p.GetOffset())
	}
	return fmt.Sprintf("the snapshot of position %d, from byte %d on", p.GetSnapshot(), p.GetOffset())
}

func describeRaft(m *raftpb.Message) string {
	s := fmt.Sprintf("%s, term %d", strings.TrimPrefix(m.GetType().String(), "Msg"), m.GetTerm())
	if n := len(m.GetEntries()); n > 0 {
		s += ", " + positions(m.GetEntries()[0].GetIndex(), m.GetEntries()[n-1].GetIndex())
	} else if m.GetIndex() > 0 {
		s += fmt.Sprintf(", position %d", m.GetIndex())
	}
	if m.GetCommit() > 0 {
		s += fmt.Sprintf(", committed up to %d", m.GetCommit())
	}
	if m.GetReject() {
		s += ", refused"
	}
	return s
}
