package wal

import (
	"dlm/wal/vfs"
)

// InspectFile verifies a data file of a closed store: its length, every full block, and the tail. It
// changes nothing, and does not report a torn write that RecoverFile would repair. It returns one
// error per corrupt location, up to maxFileErrors.
func InspectFile(fsys vfs.FS, dir string, id, length uint64, tailCRC uint32) (errs []error) {
	if length == 0 {
		return nil
	}
	s := &Store{fs: fsys, dir: dir, files: newDataFiles(1)}
	o, err := s.openPair(id)
	if err != nil {
		return []error{s.openError(id, err)}
	}
	defer o.close()
	x, damage := s.examine(id, length, tailCRC, o)
	if x == nil {
		return []error{damage}
	}
	last := x.firstCRC() // from this block on, x has the recovered CRCs
	block, crc := make([]byte, BlockSize), make([]byte, 4)
	for i := range length / BlockSize {
		if err := readFull(o.data, block, int64(i*BlockSize)); err != nil {
			return append(errs, unreadable(fileName(dir, id), int64(i*BlockSize), err))
		}
		if i >= last {
			copy(crc, x.crcs[4*(i-last):])
		} else if err := readAtMost(o.sidecar, crc, x.layout.crcOffset(i)); err != nil {
			return append(errs, unreadable(fileName(dir, id)+sidecarSuffix, x.layout.crcOffset(i), err))
		}
		if err := s.verifyBlock(id, i, block, le.Uint32(crc)); err != nil {
			errs = append(errs, err)
			if len(errs) == maxFileErrors {
				return errs
			}
		}
	}
	if damage != nil {
		errs = append(errs, damage)
	}
	return errs
}

const maxFileErrors = 16
