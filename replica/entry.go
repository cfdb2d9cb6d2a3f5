package replica

import (
	"errors"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
)

// ErrUnknownEntry is wrapped by Start and by Effects.Err when the log has an entry that this
// version does not understand. No part of that entry was applied.
var ErrUnknownEntry = errors.New("replica: log entry of an unknown version")

// isConfChange reports whether an entry changes the membership.
func isConfChange(e *raftpb.Entry) bool { return e.GetType() != raftpb.EntryType_EntryNormal }

// encodeEntry returns the data of a batch's log entry.
func encodeEntry(b *dlmv1.Batch) ([]byte, error) { return b.MarshalVT() }

// DecodeEntry returns an entry's batch. It returns nil for the entries that Raft creates itself:
// the first of a term, and the one that ends a joint configuration. An unknown version or field is
// an error, because ignoring it would make this member's state diverge from the others'.
func DecodeEntry(e *raftpb.Entry) (*dlmv1.Batch, error) {
	b, err := parseEntry(e)
	if b == nil {
		return nil, err
	}
	if v := b.GetVersion(); v < core.Version1 || v > core.NewestVersion {
		return nil, fmt.Errorf("%w: entry %d has version %d, this server supports %d to %d; start a newer server",
			ErrUnknownEntry, e.GetIndex(), v, core.Version1, core.NewestVersion)
	}
	if hasUnknown(b.ProtoReflect()) {
		return nil, fmt.Errorf("%w: entry %d has fields that this server does not know; start a newer server",
			ErrUnknownEntry, e.GetIndex())
	}
	return b, nil
}

// parseEntry returns an entry's batch, or nil if it has none. It does not check for unknown versions
// and fields, so use it for entries that DecodeEntry has accepted before.
func parseEntry(e *raftpb.Entry) (*dlmv1.Batch, error) {
	data := e.GetData()
	if isConfChange(e) {
		change, err := confChangeOf(e)
		if err != nil {
			return nil, err
		}
		data = change.GetContext()
	}
	if len(data) == 0 {
		return nil, nil
	}
	b := &dlmv1.Batch{}
	if err := b.UnmarshalVT(data); err != nil {
		return nil, fmt.Errorf("%w: entry %d: %w", ErrUnknownEntry, e.GetIndex(), err)
	}
	return b, nil
}

// confChangeOf returns the configuration change in an entry.
func confChangeOf(e *raftpb.Entry) (*raftpb.ConfChangeV2, error) {
	if e.GetType() != raftpb.EntryType_EntryConfChangeV2 {
		return nil, fmt.Errorf("%w: entry %d has type %v; start a newer server",
			ErrUnknownEntry, e.GetIndex(), e.GetType())
	}
	change := &raftpb.ConfChangeV2{}
	if err := proto.Unmarshal(e.GetData(), change); err != nil {
		return nil, fmt.Errorf("%w: entry %d: %w", ErrUnknownEntry, e.GetIndex(), err)
	}
	return change, nil
}

// hasUnknown reports whether a message, or any message within it, has an unknown field.
func hasUnknown(m protoreflect.Message) bool {
	if len(m.GetUnknown()) > 0 {
		return true
	}
	found := false
	m.Range(func(fd protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		if fd.Message() == nil {
			return true
		}
		if fd.IsList() {
			for i := range v.List().Len() {
				found = found || hasUnknown(v.List().Get(i).Message())
			}
		} else {
			found = found || hasUnknown(v.Message())
		}
		return !found
	})
	return found
}
