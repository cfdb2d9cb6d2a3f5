// Package fleetvalue has the lock names and the values by which the workers of a fleet describe
// themselves to each other, and to operators. "Fleets" in docs/protocol.md defines them.
package fleetvalue

import (
	"bytes"
	"strconv"
)

// The locks of a fleet have its name, followed by one of these.
const (
	MembersSuffix    = "/members"
	PartitionsSuffix = "/partitions"
)

// The values of a partition's hold. It has none while its work is healthy.
const (
	PartitionFailing = "failing"
	PartitionHung    = "hung"
)

// Health is what a member says about its own work.
type Health string

// These are the words of a member's value.
const (
	Healthy Health = ""
	// WorkFailing means that all its work fails. It keeps its share, because the others' work may fail too.
	WorkFailing Health = "work=failing"
	// UnwellFailing means that all its work has kept failing, while another member's has not.
	UnwellFailing Health = "unwell=failing"
	// UnwellHung means that its work on a lost partition has not returned.
	UnwellHung Health = "unwell=hung"
)

// IsUnwell reports whether the member leaves its share to the others.
func (h Health) IsUnwell() bool { return h == UnwellFailing || h == UnwellHung }

// Member is the value of a hold on a fleet's members lock.
type Member struct {
	Seen   uint64 // the newest member's token that this member has seen
	Health Health
}

const seenKey = "seen="

// Bytes returns the value to publish.
func (m Member) Bytes() []byte {
	value := strconv.AppendUint([]byte(seenKey), m.Seen, 10)
	if m.Health != Healthy {
		value = append(append(value, ' '), m.Health...)
	}
	return value
}

// ParseMember reads a member's value. answers is false for a worker of release 0.12, which has none.
func ParseMember(value []byte) (m Member, answers bool) {
	for word := range bytes.SplitSeq(value, []byte(" ")) {
		switch string(word) {
		case string(WorkFailing):
			m.Health = WorkFailing
		case string(UnwellFailing):
			m.Health = UnwellFailing
		case string(UnwellHung):
			m.Health = UnwellHung
		}
		digits, isSeen := bytes.CutPrefix(word, []byte(seenKey))
		if !isSeen {
			continue
		}
		seen, err := strconv.ParseUint(string(digits), 10, 64)
		m.Seen, answers = seen, err == nil
	}
	if !answers {
		return Member{}, false
	}
	return m, true
}
