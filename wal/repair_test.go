package wal

import (
	"bytes"
	"errors"
	"hash/crc32"
	"slices"
	"testing"
)

// corruptFile is a store with one synced file of five blocks and a tail, in which bytes of the file
// and checksums of blocks are then corrupted.
func corruptFile(t *testing.T, seed uint64, offsets []int64, checksums []uint64) (*world, FileSums, []byte) {
	t.Helper()
	w := newWorld(seed, seed)
	content := make([]byte, 5*BlockSize+100)
	for i := range content {
		content[i] = byte(w.rng.Uint32())
	}
	err := w.start()
	if err == nil {
		err = errors.Join(w.store.WriteFile(1, 0, content), w.store.SyncFiles())
	}
	flip := func(name string, at int64) {
		if err == nil {
			_, err = w.disk.Damage(name, at, []byte{^w.disk.Bytes(name)[at]}, true)
		}
	}
	for _, at := range offsets {
		flip(fileName(w.store.dir, 1), at)
	}
	for _, block := range checksums {
		flip(fileName(w.store.dir, 1)+sidecarSuffix, layoutV2.crcOffset(block))
	}
	if err != nil {
		t.Fatal(err)
	}
	return w, FileSums{ID: 1, Length: uint64(len(content)), CRC: crc32.Checksum(content, castagnoli), TailCRC: tailCRC(content)}, content
}

func TestRepairFile(t *testing.T) {
	for _, c := range []struct {
		name      string
		offsets   []int64
		checksums []uint64
		from, to  uint64
	}{
		{"a block", []int64{5000}, nil, BlockSize, 2 * BlockSize},
		{"the tail", []int64{5*BlockSize + 7}, nil, 5 * BlockSize, 5*BlockSize + 100},
		{"a checksum", nil, []uint64{2}, 2 * BlockSize, 3 * BlockSize},
		{"a block and its checksum", []int64{5000}, []uint64{1}, BlockSize, 2 * BlockSize},
		{"a checksum, while the tail is corrupt", []int64{5 * BlockSize}, []uint64{2}, 2 * BlockSize, 3 * BlockSize},
		{"a run", []int64{3 * BlockSize, 5 * BlockSize}, []uint64{4}, 3 * BlockSize, 5*BlockSize + 100},
	} {
		t.Run(c.name, func(t *testing.T) {
			w, f, content := corruptFile(t, 1, c.offsets, c.checksums)
			wrong := slices.Clone(content[c.from:c.to])
			wrong[len(wrong)-1]++
			before := w.disk.Bytes(fileName(w.store.dir, 1))
			if err := w.store.RepairFile(f, c.from, wrong); !errors.Is(err, ErrUnverified) || !bytes.Equal(w.disk.Bytes(fileName(w.store.dir, 1)), before) {
				t.Fatalf("a wrong copy was written, or not refused: %v", err)
			}
			if err := w.store.RepairFile(f, c.from, content[c.from:c.to]); err != nil {
				t.Fatal(err)
			}
			w.restart(true)
			if err := w.open(); err != nil {
				t.Fatal(err)
			}
			if err := w.store.RecoverFile(1, f.Length, f.TailCRC); err != nil {
				t.Fatal(err)
			}
			if got, err := w.store.ReadFile(1, f.Length, f.TailCRC, 0, f.Length); err != nil || !bytes.Equal(got, content) {
				t.Errorf("after a power cut the file differs: %v", err)
			}
		})
	}
}

// Wherever the power fails during a repair, the blocks that were intact stay so.
func TestInterruptedRepair(t *testing.T) {
	for ops, done := 0, false; !done; ops++ {
		for seed := range uint64(4) {
			w, f, content := corruptFile(t, seed, []int64{5000}, []uint64{2})
			w.disk.StopAfter(ops)
			done = w.store.RepairFile(f, BlockSize, content[BlockSize:3*BlockSize]) == nil
			w.restart(true)
			if err := w.open(); err != nil {
				t.Fatal(err)
			}
			if err := w.store.RecoverFile(1, f.Length, f.TailCRC); err != nil {
				t.Fatalf("after %d operations: %v", ops, err)
			}
			for at := uint64(0); at < f.Length; at += BlockSize {
				got, err := w.store.ReadFile(1, f.Length, f.TailCRC, at, BlockSize)
				if err != nil && !done && (at == BlockSize || at == 2*BlockSize) {
					continue
				}
				if !bytes.Equal(got, content[at:min(at+BlockSize, f.Length)]) {
					t.Fatalf("after %d operations, the block at %d differs: %v", ops, at, err)
				}
			}
		}
	}
}
