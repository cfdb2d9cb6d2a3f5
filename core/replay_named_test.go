package core_test

import (
	"encoding/binary"
	"fmt"
	"testing"

	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/core"
)

// testdata/version9.gz is what release 0.10 made of 12 drawn logs of a named pool: short holds, exclusive
// ones, clean releases, changes of service and of attributes, and selectors with and without comparisons.
// It has the parts of version1.gz, and after each entry a part 'd' with the Hash. A log's first entry
// follows the index of its snapshot.

// replayLab applies those entries as if they had a version, and lists the differences from the record.
func replayLab(t *testing.T, version uint64) (entries int, different []string) {
	t.Helper()
	var c *core.Core
	var out core.Output
	for _, p := range recorded(t, "testdata/version9.gz") {
		var err error
		switch p.kind {
		case 's':
			c, err = core.Restore(p.data)
		case 'b':
			b := &dlmv1.Batch{}
			err = b.UnmarshalVT(p.data)
			b.Version = version
			out = c.Replay(c.Index()+1, b)
			entries++
		case 'a':
			want, got := &dlmv1.ServerFrame{}, &dlmv1.ServerFrame{Answers: out.Answers, Notices: out.Notices}
			err = want.UnmarshalVT(p.data)
			if !proto.Equal(withoutWording(got), withoutWording(want)) {
				different = append(different, fmt.Sprintf("entry %d:\n got %v\nwant %v", entries, got, want))
			}
		case 'd':
			if c.Hash() != binary.BigEndian.Uint64(p.data) {
				different = append(different, fmt.Sprintf("entry %d: another hash", entries))
			}
		case 'h':
			c, err = core.Restore(p.data)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return entries, different
}

func withoutWording(frame *dlmv1.ServerFrame) *dlmv1.ServerFrame {
	frame = proto.CloneOf(frame)
	for _, a := range frame.Answers {
		a.Detail = ""
	}
	return frame
}

// Entries of version 9 have the same results and hashes as in release 0.10.
func TestReplaysVersion9(t *testing.T) {
	entries, different := replayLab(t, core.Version9)
	for _, d := range different[:min(3, len(different))] {
		t.Error(d)
	}
	if entries != 1200 {
		t.Errorf("got %d entries", entries)
	}
	if _, different := replayLab(t, core.Version10); len(different) == 0 {
		t.Error("no recorded entry meets what the versions decide differently")
	}
}
