package wal

import (
	"errors"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"dlm/wal/vfs"
)

// roomy is a store whose segments have room for a few frames.
func roomy(t *testing.T) *world {
	t.Helper()
	w := started(t)
	w.disk.Crash()
	s, _, err := Open(w.disk.FS(), testDir, Options{SegmentBytes: 16 * sectorSize})
	if err != nil {
		t.Fatal(err)
	}
	w.store = s
	return w
}

// The log has the batches x, B and z, one sector per frame. B is written twice, as B and b. After
// some frames are corrupted, Open returns the remaining batches, or fails if a batch that is known
// to have been synced is lost.
func TestCorruptFrames(t *testing.T) {
	for damage, want := range map[string]string{
		"":     "xBz",
		"B":    "xBz",
		"b":    "xBz",
		"Bb":   "refused",
		"x":    "refused",
		"xB":   "refused", // b is no second frame of x
		"xBb":  "refused",
		"z":    "xB", // nothing follows it: it looks torn
		"zB":   "xB",
		"zb":   "xB",
		"zBb":  "x",
		"zxBb": "",
	} {
		w := roomy(t)
		first := w.store.log.active.end
		mustAppend(t, w, Batch{Entries: []*raftpb.Entry{entry(2, 1, "x")}})
		mustAppend(t, w, Batch{Entries: []*raftpb.Entry{entry(3, 1, "B")}, Twice: true})
		name := segmentName(testDir, w.store.log.active.header.number)
		mustAppend(t, w, Batch{Entries: []*raftpb.Entry{entry(4, 1, "z")}})
		for i, frame := range strings.Split("xBbz", "") {
			if strings.Contains(damage, frame) {
				if err := w.disk.Flip(name, 8*(first+int64(i)*sectorSize+frameHeaderSize+3)); err != nil {
					t.Fatal(err)
				}
			}
		}
		got := ""
		var damaged *DamageError
		switch in := agree(t, "with damage in "+damage, w); {
		case errors.As(in.Err, &damaged):
			got = "refused"
		default:
			for _, e := range in.Recovered.Entries {
				got += string(e.GetData())
			}
		}
		if got != want {
			t.Errorf("with damage in %q: %s, want %s", damage, got, want)
		}
	}
}

// noRoom writes all of what it is given, and says that there was no room: as if only the padding had not fitted.
type noRoom struct{ vfs.File }

func (f noRoom) WriteSynced(p []byte, off int64) error {
	return errors.Join(f.File.WriteSynced(p, off), vfs.ErrNoSpace)
}

// With copy-on-write, a batch may fail with ErrFull after a partial write. Once another batch
// overwrites its first copy, recovery must ignore the intact second copy.
func TestSecondFrameOfARefusedBatch(t *testing.T) {
	for _, size := range []int{10, sectorSize, 2 * sectorSize} {
		w := roomy(t)
		file := w.store.log.active.file
		w.store.log.active.file = noRoom{file}
		refused := Batch{Entries: []*raftpb.Entry{entry(2, 1, strings.Repeat("r", size))}, Twice: true}
		if err := w.store.Append(refused); !errors.Is(err, ErrFull) {
			t.Fatal(err)
		}
		w.store.log.active.file = file
		mustAppend(t, w, Batch{Entries: []*raftpb.Entry{entry(2, 1, "taken")}})
		rec, err := reopen(t, w)
		if err != nil || len(rec.Entries) != 1 || string(rec.Entries[0].GetData()) != "taken" {
			t.Errorf("%d bytes: %v, %v", size, rec, err)
		}
	}
}
