package inspect

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
	"dlm/replica"
	"dlm/wal"
	"dlm/wal/osfs"
)

// Each thing that is wrong is listed once: two files that cannot be read are two, and one place is one, whoever finds it.
func TestDamageIsListedOnce(t *testing.T) {
	var r Report
	for _, err := range []error{
		nil,
		errors.New("read segment-1: input/output error"),
		errors.New("read segment-2: input/output error"),
		errors.New("read segment-1: input/output error"),
		&wal.DamageError{File: "snapshot-1", Offset: 12, Why: "the checksum is wrong"},
		fmt.Errorf("recovering: %w", &wal.DamageError{File: "snapshot-1", Offset: 12, Why: "cannot be decoded"}),
		&wal.DamageError{File: "snapshot-1", Offset: 13, Why: "the checksum is wrong"},
	} {
		r.damage(err)
	}
	if len(r.Damage) != 4 {
		t.Errorf("%d things are listed, want 4: %+v", len(r.Damage), r.Damage)
	}
}

// What a server refuses to start on, Inspect refuses in the same words, and says where it lies.
func TestInspectRefusesWhatStartRefuses(t *testing.T) {
	newer, err := proto.Marshal(&dlmv1.Batch{Version: core.NewestVersion + 1, Stamp: 5})
	if err != nil {
		t.Fatal(err)
	}
	known, err := proto.Marshal(&dlmv1.Batch{Version: core.NewestVersion, Stamp: 5})
	if err != nil {
		t.Fatal(err)
	}
	unknownField := protowire.AppendVarint(protowire.AppendTag(slices.Clone(known), 1000, protowire.VarintType), 1)
	for _, c := range []struct {
		name    string
		cluster byte
		entry   *raftpb.Entry
		want    string // "": nothing is wrong
	}{
		{"all is known", 1, &raftpb.Entry{Data: known}, ""},
		{"a newer batch", 1, &raftpb.Entry{Data: newer}, "start a newer server"},
		{"an unknown field", 1, &raftpb.Entry{Data: unknownField}, "start a newer server"},
		{"a change of members in an unknown form", 1, &raftpb.Entry{Type: raftpb.EntryConfChange.Enum(), Data: known}, "start a newer server"},
		{"another cluster's snapshot", 2, &raftpb.Entry{Data: known}, "the snapshot belongs to cluster"},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			snap, err := replica.InitialSnapshot(core.Config{ClusterID: [16]byte{c.cluster}, FirstToken: 1}, 7)
			if err != nil {
				t.Fatal(err)
			}
			if err := wal.Create(osfs.New(), dir, wal.Identity{ClusterID: [16]byte{1}, MemberID: 7}, snap); err != nil {
				t.Fatal(err)
			}
			s, _, err := wal.Open(osfs.New(), dir, wal.Options{SegmentBytes: 1 << 16})
			if err != nil {
				t.Fatal(err)
			}
			first := &raftpb.Entry{Index: new(uint64(2)), Term: new(uint64(1)), Data: known}
			c.entry.Index, c.entry.Term = new(uint64(3)), new(uint64(1))
			for _, e := range []*raftpb.Entry{first, c.entry} {
				if err := s.Append(wal.Batch{Entries: []*raftpb.Entry{e}}); err != nil {
					t.Fatal(err)
				}
			}
			if err := s.Close(); err != nil {
				t.Fatal(err)
			}
			r, err := Inspect(dir, nil)
			if err != nil {
				t.Fatal(err)
			}
			_, refusal := replica.Start(replica.Config{MemberID: 7}, r.Recovered, 0)
			if c.want == "" {
				if refusal != nil || len(r.Damage) > 0 || r.State.GetIndex() != 3 {
					t.Errorf("Start says %v, Inspect %+v, %v", refusal, r.Damage, r.State)
				}
				return
			}
			if refusal == nil || len(r.Damage) != 1 || r.Damage[0].Why != refusal.Error() || !strings.Contains(refusal.Error(), c.want) || r.Damage[0].File == "" {
				t.Fatalf("Start says %v, Inspect %+v", refusal, r.Damage)
			}
			if strings.Contains(r.Damage[0].File, "segment-") && r.Damage[0].Offset == 0 {
				t.Errorf("no entry lies at the start of %s", r.Damage[0].File)
			}
		})
	}
}
