package wal

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"dlm/sim/simdisk"
	"dlm/wal/vfs"
)

const testDir = "data/wal"

var testID = Identity{ClusterID: [16]byte{1, 2, 3}, MemberID: 7}

// lag is how far the files stay behind the log: raft overwrites only what is
// not applied.
const lag = 3

const testFiles = 3

// world is a replica in miniature: a log whose entries are appends to files,
// and what was acknowledged of it.
type world struct {
	disk  *simdisk.Disk
	fs    vfs.FS // nil: the disk's
	store *Store
	rng   *rand.Rand // of the script

	options Options

	promised             // what was acknowledged
	inFlight   *promised // the same, if the append on its way is counted
	term, vote uint64
	applied    uint64
	snapshot   uint64
	nextSnap   uint64 // on its way
	recovered  int
}

// promised is what a recovery has to bring back.
type promised struct {
	log  []*raftpb.Entry // log[i] has index i+2: the first snapshot is at 1
	hard hardState
}

func newWorld(diskSeed, scriptSeed uint64) *world {
	return &world{
		disk: simdisk.New(rand.NewPCG(diskSeed, 1)), rng: rand.New(rand.NewPCG(scriptSeed, 2)),
		promised: promised{hard: hardState{term: 1, commit: 1}}, term: 1, applied: 1, snapshot: 1, nextSnap: 1,
		options: Options{SegmentBytes: 4096},
	}
}

func fileOf(e *raftpb.Entry) uint64 { return e.GetIndex()%testFiles + 1 }

// files returns what the files hold after applying up to index.
func (w *world) files(log []*raftpb.Entry, index uint64) (content [testFiles + 1][]byte) {
	for _, e := range log {
		if e.GetIndex() <= index {
			content[fileOf(e)] = append(content[fileOf(e)], e.GetData()...)
		}
	}
	return content
}

func tailCRC(content []byte) uint32 {
	return crc32.Checksum(content[len(content)/BlockSize*BlockSize:], castagnoli)
}

func (w *world) system() vfs.FS {
	if w.fs != nil {
		return w.fs
	}
	return w.disk.FS()
}

func (w *world) create() error {
	return Create(w.system(), testDir, testID, Snapshot{Index: 1, Term: 1, Voters: []uint64{7}, Data: []byte("first")})
}

// open recovers, checks what came back against what was promised, and brings
// the files up to date.
func (w *world) open() error {
	w.options.OpenFiles = 1 + w.rng.IntN(testFiles+1)
	store, rec, err := Open(w.system(), testDir, w.options)
	if err != nil {
		return err
	}
	w.store = store
	if got := rec.Snapshot.Index; got != w.snapshot && got != w.nextSnap {
		return fmt.Errorf("CHECK: snapshot %d, want %d or %d", got, w.snapshot, w.nextSnap)
	}
	w.snapshot, w.nextSnap = rec.Snapshot.Index, rec.Snapshot.Index
	if rec.Identity != testID {
		return fmt.Errorf("CHECK: identity %v", rec.Identity)
	}
	switch {
	case w.same(rec, w.promised):
	case w.inFlight != nil && w.same(rec, *w.inFlight):
		w.promised = *w.inFlight
	default:
		return fmt.Errorf("CHECK: %d entries after %d and %v (%+v) are not what was promised: %d entries and %v, or with what was being written %+v",
			len(rec.Entries), w.snapshot, rec.HardState, rec.Report, len(w.log), w.hard, w.inFlight)
	}
	w.inFlight = nil
	if applied := w.applied; applied > rec.HardState.GetCommit() {
		return fmt.Errorf("CHECK: commit %d, but %d was applied", rec.HardState.GetCommit(), applied)
	}
	w.recovered++
	return w.replay(rec)
}

func (w *world) replay(rec *Recovered) error {
	files := w.files(w.log, w.snapshot)
	for id := uint64(1); id <= testFiles; id++ {
		if err := w.store.RecoverFile(id, uint64(len(files[id])), tailCRC(files[id])); err != nil {
			return err
		}
	}
	applied := max(rec.HardState.GetCommit(), w.snapshot)
	w.applied = w.snapshot
	if err := w.apply(applied); err != nil {
		return err
	}
	return w.checkFiles()
}

// same says whether a recovery found exactly this.
func (w *world) same(rec *Recovered, p promised) bool {
	p.hard.commit = max(p.hard.commit, w.snapshot)
	got := hardState{rec.HardState.GetTerm(), rec.HardState.GetVote(), rec.HardState.GetCommit()}
	return got == p.hard && equalLogs(rec.Entries, p.log[min(len(p.log), int(w.snapshot-1)):])
}

func (w *world) checkFiles() error {
	for id, content := range w.files(w.log, w.applied) {
		got, err := w.store.ReadFile(uint64(id), uint64(len(content)), tailCRC(content), 0, uint64(len(content)))
		if err != nil {
			return err
		}
		if !bytes.Equal(got, content) {
			return fmt.Errorf("CHECK: file %d differs", id)
		}
	}
	return nil
}

// apply writes the entries up to index to the files.
func (w *world) apply(index uint64) error {
	var length [testFiles + 1]uint64
	for _, e := range w.log {
		id := fileOf(e)
		switch {
		case e.GetIndex() > index:
			return nil
		case e.GetIndex() > w.applied:
			if err := w.store.WriteFile(id, length[id], e.GetData()); err != nil {
				return err
			}
			w.applied = e.GetIndex()
		}
		length[id] += uint64(len(e.GetData()))
	}
	return nil
}

// append writes a batch as raft asks for it. Mostly it adds up to three entries. After a change of leader it may replace up to
// two that nobody has applied, and some that are in the same batch. Some batches are only a vote.
func (w *world) append() error {
	next := promised{log: slices.Clone(w.log)}
	var entries []*raftpb.Entry
	add := func(index uint64) {
		data := make([]byte, w.rng.IntN(900))
		for i := range data {
			data[i] = byte(w.rng.Uint32())
		}
		e := &raftpb.Entry{Index: new(index), Term: new(w.term), Data: data}
		entries = append(entries, e)
		next.log = append(next.log[:index-2], e)
	}
	last := uint64(len(w.log)) + 1
	kind := w.rng.IntN(12)
	if kind == 0 { // what the former leader sent is still waiting
		add(last + 1)
		add(last + 2)
	}
	if kind < 4 {
		w.term++
		w.vote = uint64(w.rng.IntN(3))
		last -= min(uint64(w.rng.IntN(lag)), last-w.applied)
	}
	if kind != 3 {
		for i := range uint64(1 + w.rng.IntN(3)) {
			add(last + 1 + i)
		}
	}
	next.hard = hardState{w.term, w.vote, max(w.applied, uint64(max(len(next.log)+1-lag, 1)))}
	w.inFlight = &next
	err := w.store.Append(Batch{HardState: next.hard.proto(), Entries: entries, Twice: kind == 3 || kind == 5})
	if errors.Is(err, ErrFull) {
		w.inFlight = nil
	}
	if err != nil {
		return err
	}
	w.promised, w.inFlight = next, nil
	return w.apply(w.hard.commit)
}

func (w *world) save() error {
	if err := w.store.SyncFiles(); err != nil {
		return err
	}
	if w.rng.IntN(3) == 0 {
		return nil // synced, and no snapshot came of it
	}
	w.nextSnap = w.applied
	sn := Snapshot{Index: w.applied, Term: w.termAt(w.applied), Voters: []uint64{7}, Data: fmt.Append(nil, w.applied)}
	err := w.store.SaveSnapshot(sn)
	if errors.Is(err, ErrFull) {
		w.nextSnap = w.snapshot
	}
	if err != nil {
		return err
	}
	w.snapshot = w.nextSnap
	aside, err := w.store.Cut(w.snapshot)
	if err != nil || w.rng.IntN(4) == 0 {
		return err // Open will remove them
	}
	if aside, err = w.store.Recycle(aside); err != nil {
		return err
	}
	return w.store.Discard(aside)
}

func (w *world) termAt(index uint64) uint64 {
	if index == 1 {
		return 1
	}
	return w.log[index-2].GetTerm()
}

// prepare makes the next segment ahead.
func (w *world) prepare() error {
	_, err := w.store.PrepareSegment()
	return err
}

// step plays the script's next one.
func (w *world) step() error {
	switch w.rng.IntN(8) {
	case 0:
		return w.save()
	case 1, 2:
		return w.prepare()
	}
	return w.append()
}

// run plays steps of the script until one fails.
func (w *world) run(steps int) error {
	for range steps {
		if err := w.step(); err != nil {
			return err
		}
	}
	return w.checkFiles()
}

func faulty(err error) bool {
	return errors.Is(err, simdisk.ErrStopped) || errors.Is(err, simdisk.ErrInjected)
}
