package wal

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"dlm/test/kit/testsize"
)

// testdata/version1.tar.gz is a store of format version 1, as release 5ce0ff2 wrote it: five segments, a snapshot at 5, the
// entries 2 to 92, and files whose slots were both used. It was not sealed.
const (
	oldSnapshot = 5
	oldLast     = 92
)

var oldLengths = []int{0, 100, 5000, 8192, 3*4096 + 700, 140*4096 + 1234} // by file id

func oldContent(id int) []byte {
	b := make([]byte, oldLengths[id])
	for i := range b {
		b[i] = byte(i/100 + id)
	}
	return b
}

func oldEntry(index uint64) []byte {
	return bytes.Repeat(fmt.Appendf(nil, "entry %d ", index), int(index%40))
}

// oldStore puts it on a disk, synced.
func oldStore(t *testing.T, seed uint64) *world {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	w := newWorld(seed, seed)
	fsys := w.disk.FS()
	must(fsys.MkdirAll(path.Join(testDir, filesDir)))
	packed, err := os.Open("testdata/version1.tar.gz")
	must(err)
	defer packed.Close()
	z, err := gzip.NewReader(packed)
	must(err)
	for r := tar.NewReader(z); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		must(err)
		if h.Typeflag != tar.TypeReg {
			continue
		}
		b, err := io.ReadAll(r)
		must(err)
		f, err := fsys.Create(path.Join(testDir, h.Name))
		must(err)
		_, err = f.WriteAt(b, 0)
		must(errors.Join(err, f.Sync(), f.Close()))
	}
	must(errors.Join(fsys.SyncDir(testDir), fsys.SyncDir(path.Join(testDir, filesDir))))
	return w
}

// openOld opens the store and reads all that version 1 had in it; more may have been added since.
func openOld(w *world) error {
	s, rec, err := Open(w.disk.FS(), testDir, Options{SegmentBytes: minSegmentBytes})
	if err != nil {
		return err
	}
	w.store = s
	if rec.Snapshot.Index != oldSnapshot || string(rec.Snapshot.Data) != "state at 5" || len(rec.Entries) < oldLast-oldSnapshot {
		return fmt.Errorf("CHECK: snapshot %d %q, %d entries", rec.Snapshot.Index, rec.Snapshot.Data, len(rec.Entries))
	}
	for _, e := range rec.Entries[:oldLast-oldSnapshot] {
		if !bytes.Equal(e.GetData(), oldEntry(e.GetIndex())) {
			return fmt.Errorf("CHECK: entry %d is %q", e.GetIndex(), e.GetData())
		}
	}
	for id := range oldLengths {
		content := oldContent(id)
		n := uint64(len(content))
		if err := s.RecoverFile(uint64(id), n, tailCRC(content)); err != nil {
			return err
		}
		got, err := s.ReadFile(uint64(id), n, tailCRC(content), 0, n)
		if err != nil || !bytes.Equal(got, content) {
			return fmt.Errorf("CHECK: file %d has %d bytes and others than it should: %w", id, len(got), err)
		}
	}
	return nil
}

// goOnOld appends to the log and to all files.
func goOnOld(w *world) error {
	for i := range uint64(4) {
		index := w.store.log.lastIndex + 1
		if err := w.store.Append(Batch{Entries: []*raftpb.Entry{entry(index, 1, "new")}}); err != nil {
			return err
		}
		for id := range oldLengths {
			at := uint64(oldLengths[id]) + i*1000
			if err := w.store.WriteFile(uint64(id), at, make([]byte, 1000)); err != nil {
				return err
			}
		}
		if err := w.store.SyncFiles(); err != nil {
			return err
		}
	}
	return nil
}

func TestVersion1Opens(t *testing.T) {
	w := oldStore(t, 1)
	in, err := Inspect(lookOnly{w.disk.FS()}, testDir, nil)
	if err != nil || in.Err != nil || in.Recovered.Report.Entries != oldLast-oldSnapshot {
		t.Fatalf("%+v: %v", in, err)
	}
	for id := range oldLengths {
		if errs := InspectFile(lookOnly{w.disk.FS()}, testDir, uint64(id), uint64(oldLengths[id]), tailCRC(oldContent(id))); len(errs) > 0 {
			t.Error(errs)
		}
	}
	if err := errors.Join(openOld(w), goOnOld(w)); err != nil {
		t.Fatal(err)
	}
	for id := range oldLengths {
		name := fileName(testDir, uint64(id)) + sidecarSuffix
		if v := le.Uint32(w.disk.Bytes(name)[8:]); v != formatSidecar.version {
			t.Errorf("%s has version %d after a write", name, v)
		}
	}
	w.restart(true)
	if err := openOld(w); err != nil {
		t.Fatal(err)
	}
}

// Version 1 data shares sectors, so the store must not write next to it. The power fails after each
// disk operation of the first run on such a store, whose last file may need a sector repaired.
func TestVersion1SurvivesItsUpgrade(t *testing.T) {
	testsize.Slow(t)
	changes := 0
	for n := 0; ; n++ {
		w := oldStore(t, uint64(n))
		if n%2 == 0 {
			for id, at := range map[uint64]int64{4: 3*4096 + 600, 2: 4097 + 600} {
				if err := w.disk.Flip(fileName(testDir, id), 8*at); err != nil {
					t.Fatal(err)
				}
			}
		}
		before := w.disk.Ops()
		w.disk.StopAfter(n)
		err := openOld(w)
		if err == nil {
			err = goOnOld(w)
		}
		if err == nil {
			changes = w.disk.Ops() - before
			break
		}
		if !faulty(err) {
			t.Fatalf("stopped after %d changes: %v", n, err)
		}
		for again := range 2 {
			w.restart(true)
			if err := openOld(w); err != nil {
				t.Fatalf("stopped after %d changes, opened %d times since: %v", n, again, err)
			}
		}
	}
	if changes < 100 {
		t.Errorf("only %d changes", changes)
	}
}

// Even a program that knows only version 1 can tell a newer version from corruption, because the
// checksum covers the same bytes.
func TestNewerVersionIsNotCorruption(t *testing.T) {
	w := started(t)
	mustAppend(t, w, Batch{Entries: []*raftpb.Entry{entry(2, 1, "x")}})
	name := names(t, w, segmentPrefix)[0]
	head := w.disk.Bytes(name)[:sectorSizeV1]
	if got := headerCRC(head); got != le.Uint32(head[crcAt:]) {
		t.Errorf("the checksum of the first %d bytes is %08x, the header has %08x", sectorSizeV1, got, le.Uint32(head[crcAt:]))
	}
	le.PutUint32(head[8:], formatSegment.version+1)
	putHeaderCRC(head)
	f, err := w.disk.FS().Open(name)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt(head, 0); err != nil {
		t.Fatal(err)
	}
	if _, err := reopen(t, w); !errors.Is(err, ErrVersion) || !strings.Contains(err.Error(), "has version 3, this program reads 1 to 2") {
		t.Error(err)
	}
}
