package wal

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"path"
	"strings"

	"dlm/wal/vfs"
)

// dataFiles is what the files' goroutine owns.
type dataFiles struct {
	state map[uint64]*fileState
	open  map[uint64]*openFile // written since the last SyncFiles
	named bool                 // a file was created since then
	most  int                  // files that may be open, at least 1
}

// fileState is what is known of a file without looking at it. It is small:
// there may be a million.
type fileState struct {
	length    uint64
	crc       uint32 // running, of the block that is not full yet
	nextSlot  uint8  // the one that SyncFiles may overwrite; the other is durable
	inherited bool   // from an earlier run, and not written since: see adopt
	old       bool   // its sidecar has the old layout; then it is inherited too
}

func (st *fileState) layout() *layout {
	if st != nil && st.old {
		return &oldLayout
	}
	return &newLayout
}

type openFile struct {
	data, side vfs.File
	unsynced   int // bytes of data
}

func (o *openFile) close() error { return errors.Join(o.data.Close(), o.side.Close()) }

func newDataFiles(most int) dataFiles {
	if most <= 0 {
		most = DefaultOpenFiles
	}
	return dataFiles{state: map[uint64]*fileState{}, open: map[uint64]*openFile{}, most: most}
}

func (s *Store) fileDamage(id uint64, offset int64, format string, args ...any) error {
	return damaged(fileName(s.dir, id), offset, format, args...)
}

func (s *Store) openPair(id uint64) (*openFile, error) {
	name := fileName(s.dir, id)
	data, err := s.fs.Open(name)
	if err != nil {
		return nil, err
	}
	side, err := s.fs.Open(name + sidecarSuffix)
	if err != nil {
		return nil, errors.Join(err, data.Close())
	}
	return &openFile{data: data, side: side}, nil
}

// createPair makes an empty file, out of a leftover too: that has bytes of a log
// that may not have survived.
func (s *Store) createPair(id uint64) (*openFile, error) {
	v := &s.files
	v.named = true
	one := func(name string) (vfs.File, error) {
		f, err := s.fs.Create(name)
		if !errors.Is(err, fs.ErrExist) {
			return f, fullError(err)
		}
		if f, err = s.fs.Open(name); err != nil {
			return nil, err
		}
		if err := f.Truncate(0); err != nil {
			return nil, errors.Join(err, f.Close())
		}
		return f, nil
	}
	name := fileName(s.dir, id)
	data, err := one(name)
	if err != nil {
		return nil, err
	}
	side, err := one(name + sidecarSuffix)
	if err != nil {
		return nil, errors.Join(err, data.Close())
	}
	o := &openFile{data: data, side: side}
	if _, err := side.WriteAt(encodeSidecarHeader(id), 0); err != nil {
		return nil, errors.Join(fullError(err), o.close())
	}
	v.state[id] = &fileState{crc: blockSeed(id, 0)}
	return o, nil
}

// writable returns the handles of a file that is about to be changed. One
// that was written keeps its own until it is synced: through another one a
// failed write-back may go unseen, and a closed one is not synced any more.
func (s *Store) writable(id uint64) (*openFile, error) {
	v := &s.files
	if o := v.open[id]; o != nil {
		return o, nil
	}
	if len(v.open) >= v.most {
		if err := s.syncFiles(); err != nil {
			return nil, err
		}
	}
	var o *openFile
	var err error
	st := v.state[id]
	if st == nil {
		o, err = s.createPair(id)
	} else {
		o, err = s.openPair(id)
	}
	if err != nil {
		return nil, err
	}
	if st != nil && st.inherited {
		if err := s.adopt(id, o, st); err != nil {
			return nil, errors.Join(err, o.close())
		}
	}
	v.open[id] = o
	return o, nil
}

// WriteFile puts bytes of a file in their place; SyncFiles makes them
// durable. The offset is at most the length so far: what was written in this
// run, or told to RecoverFile. Bytes below it are passed over, so a write may
// be repeated. A file that neither was written nor recovered in this run
// begins with offset 0, empty. After ErrFull the file is as long as before.
func (s *Store) WriteFile(id, offset uint64, data []byte) error {
	if err := s.usable(); err != nil {
		return err
	}
	if err := s.writeFile(id, offset, data); err != nil {
		return s.fail(err)
	}
	return nil
}

func (s *Store) writeFile(id, offset uint64, data []byte) error {
	var length uint64
	if st := s.files.state[id]; st != nil {
		length = st.length
		if offset+uint64(len(data)) <= length {
			return nil
		}
	}
	if offset > length {
		return fmt.Errorf("%w: write at %d of file %016x, which has %d bytes", ErrUse, offset, id, length)
	}
	o, err := s.writable(id)
	if err != nil {
		return err
	}
	st := s.files.state[id]
	if st.length != length {
		panic(broken("file %016x was opened to be written at %d, and has %d bytes", id, length, st.length))
	}
	data = data[length-offset:]
	if _, err := o.data.WriteAt(data, int64(length)); err != nil {
		return fullError(named(fileName(s.dir, id), err))
	}
	after, full := st.grown(id, data)
	if len(full) > 0 {
		if _, err := o.side.WriteAt(full, newLayout.placeOf(length/BlockSize)); err != nil {
			return fullError(named(fileName(s.dir, id)+sidecarSuffix, err))
		}
	}
	if after.length != length+uint64(len(data)) || uint64(len(full)) != 4*(after.length/BlockSize-length/BlockSize) {
		panic(broken("file %016x grew from %d to %d by %d bytes, with %d bytes of checksums", id, length, after.length, len(data), len(full)))
	}
	*st = after // not before: what did not fit is written again from its start
	if o.unsynced += len(data); o.unsynced < unsyncedMost {
		return nil
	}
	o.unsynced = 0
	return named(fileName(s.dir, id), o.data.Sync())
}

// grown is the state after data was written at the end, and the CRCs of the
// blocks that it completes.
func (st fileState) grown(id uint64, data []byte) (_ fileState, full []byte) {
	for len(data) > 0 {
		k := min(uint64(len(data)), BlockSize-st.length%BlockSize)
		st.crc = crc32.Update(st.crc, castagnoli, data[:k])
		st.length += k
		data = data[k:]
		if st.length%BlockSize == 0 {
			full = le.AppendUint32(full, st.crc)
			st.crc = blockSeed(id, st.length/BlockSize)
		}
	}
	return st, full
}

// SyncFiles makes everything that WriteFile wrote durable.
func (s *Store) SyncFiles() error {
	if err := s.usable(); err != nil {
		return err
	}
	if err := s.syncFiles(); err != nil {
		return s.fail(err)
	}
	return nil
}

func (s *Store) syncFiles() error {
	v := &s.files
	ids := sortedKeys(v.open)
	handles := make([]vfs.File, 0, 2*len(ids))
	for _, id := range ids {
		if err := s.writeSlot(id, v.open[id], v.state[id]); err != nil {
			return err
		}
		handles = append(handles, v.open[id].data, v.open[id].side)
	}
	for i, err := range vfs.SyncAll(s.fs, handles) {
		if err != nil {
			return named(fileName(s.dir, ids[i/2])+[]string{"", sidecarSuffix}[i%2], err)
		}
	}
	for _, id := range ids {
		v.state[id].nextSlot = 1 - v.state[id].nextSlot
	}
	if v.named {
		if err := s.fs.SyncDir(path.Join(s.dir, filesDir)); err != nil {
			return err
		}
		v.named = false
	}
	return v.closeHandles()
}

func (v *dataFiles) closeHandles() (err error) {
	for _, id := range sortedKeys(v.open) {
		err = errors.Join(err, v.open[id].close())
		delete(v.open, id)
	}
	return err
}

// readTail returns the last, incomplete block, and verifies it: a slot must not
// spread damage.
func (s *Store) readTail(id uint64, o *openFile, st *fileState) ([]byte, error) {
	tail := make([]byte, st.length%BlockSize)
	start := st.length - uint64(len(tail))
	if err := readAtMost(o.data, tail, int64(start)); err != nil {
		return nil, err
	}
	if blockCRC(id, st.length/BlockSize, tail) != st.crc {
		return nil, s.fileDamage(id, int64(start), "the last %d bytes differ from what was written", len(tail))
	}
	return tail, nil
}

// makeSlot is a slot for the file as it is now. The CRCs are taken as they
// are, since recovery believes a slot's only where the block does not confirm
// the one in place.
func makeSlot(side vfs.File, length uint64, tail []byte) (slot, error) {
	from := newLayout.lastCRCs(length)
	t := slot{length: length, data: tail, crcs: make([]byte, newLayout.placeOf(length/BlockSize)-from)}
	return t, readAtMost(side, t.crcs, from)
}

// writeSlot writes the slot whose turn it is. The other one is durable until file
// and sidecar are synced.
func (s *Store) writeSlot(id uint64, o *openFile, st *fileState) error {
	tail, err := s.readTail(id, o, st)
	if err != nil {
		return err
	}
	t, err := makeSlot(o.side, st.length, tail)
	if err != nil {
		return err
	}
	if _, err := o.side.WriteAt(t.encode(id), newLayout.slot+int64(st.nextSlot)*newLayout.size); err != nil {
		return fullError(named(fileName(s.dir, id)+sidecarSuffix, err))
	}
	return nil
}

// ReadFile returns the n bytes at offset of a file that has length bytes,
// fewer at its end. It verifies every block that it touches; tailCRC is the
// CRC-32C of the bytes after the last full block.
func (s *Store) ReadFile(id, length uint64, tailCRC uint32, offset, n uint64) ([]byte, error) {
	if err := s.usable(); err != nil {
		return nil, err
	}
	if offset >= length || n == 0 {
		return nil, nil
	}
	end := offset + min(n, length-offset)
	o := s.files.open[id]
	if o == nil {
		var err error
		if o, err = s.openPair(id); err != nil {
			return nil, s.openDamage(id, err)
		}
		defer o.close()
	}
	first := offset / BlockSize
	start, stop := first*BlockSize, min(length, (end+BlockSize-1)/BlockSize*BlockSize)
	data := make([]byte, stop-start)
	if err := readFull(o.data, data, int64(start)); err != nil {
		return nil, s.shortDamage(id, o.data, int64(start), stop, err)
	}
	full := uint64(len(data)) / BlockSize
	crcs := make([]byte, 4*full)
	if at := s.files.state[id].layout().placeOf(first); full > 0 {
		if err := readAtMost(o.side, crcs, at); err != nil {
			return nil, unreadable(fileName(s.dir, id)+sidecarSuffix, at, err)
		}
	}
	for i := range full {
		if err := s.blockDamage(id, first+i, data[i*BlockSize:(i+1)*BlockSize], le.Uint32(crcs[4*i:])); err != nil {
			return nil, err
		}
	}
	if tail := data[full*BlockSize:]; len(tail) > 0 {
		if err := s.tailDamage(id, length, tail, tailCRC); err != nil {
			return nil, err
		}
	}
	return data[offset-start : end-start], nil
}

// blockDamage is the judgement on a full block, nil if it is good.
func (s *Store) blockDamage(id, block uint64, data []byte, want uint32) error {
	if got := blockCRC(id, block, data); got != want {
		return s.fileDamage(id, int64(block*BlockSize), "block checksum is %08x, expected %08x", got, want)
	}
	return nil
}

// tailDamage is the judgement on what follows the last full block.
func (s *Store) tailDamage(id, length uint64, tail []byte, want uint32) error {
	if got := crc32.Checksum(tail, castagnoli); got != want {
		return s.fileDamage(id, int64(length)-int64(len(tail)), "tail checksum is %08x, expected %08x", got, want)
	}
	return nil
}

func (s *Store) openDamage(id uint64, err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return s.fileDamage(id, 0, "the file or its checksum file is missing: %v", err)
	}
	return err
}

func (s *Store) shortDamage(id uint64, f vfs.File, offset int64, want uint64, err error) error {
	if size, sizeErr := f.Size(); sizeErr == nil && uint64(size) < want {
		return s.fileDamage(id, size, "the file is truncated, expected at least %d bytes", want)
	}
	return unreadable(fileName(s.dir, id), offset, err)
}

// CollectFiles removes the files with an id below below that are not live.
// What they were must not be needed by the durable snapshot any more.
func (s *Store) CollectFiles(below uint64, live func(id uint64) bool) error {
	if err := s.usable(); err != nil {
		return err
	}
	if err := s.collect(below, live); err != nil {
		return s.fail(err)
	}
	return nil
}

func (s *Store) collect(below uint64, live func(id uint64) bool) error {
	v := &s.files
	dir := path.Join(s.dir, filesDir)
	names, err := s.fs.List(dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		stem, _, _ := strings.Cut(name, ".") // also of a fresh sidecar that was not finished
		id, ok := parseHex(stem, "")
		if !ok || id >= below || live(id) {
			continue
		}
		if o := v.open[id]; o != nil {
			delete(v.open, id)
			if err := o.close(); err != nil {
				return err
			}
		}
		delete(v.state, id)
		if err := s.fs.Remove(path.Join(dir, name)); err != nil {
			return err
		}
	}
	return nil
}
