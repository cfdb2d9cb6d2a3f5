package repair

import (
	"errors"

	"dlm/wal"
)

// maxRun is the most bytes that one repair fetches.
const maxRun = 64 * wal.BlockSize

// Fault is a run of corrupt blocks in a data file.
type Fault struct {
	File, Offset, Bytes uint64
	Err                 *wal.DamageError // what the store says about the first block
}

func (f *Fault) is(other *Fault) bool {
	return other != nil && f.File == other.File && f.Offset == other.Offset
}

// unrepaired returns the error for a fault whose repair has failed. The reason for that failure
// replaces the store's advice to rejoin the cluster, which helps only if another member has the blocks.
func (f *Fault) unrepaired(verdict string) error {
	err := *f.Err
	err.Advice = verdict + "; see docs/recovery.md"
	return &err
}

// Reader reads data files for a job that is run again after each repair. The zero value is ready.
// Like its job, it belongs to the file goroutine while the job runs.
type Reader struct {
	fault   *Fault // the first one of this run
	tried   *Fault // the last one for which a repair was begun
	verdict string // why that repair failed, if it did
}

// Fault returns the first corruption that this run of the job has met, or nil.
func (r *Reader) Fault() *Fault { return r.fault }

// Detail describes the fault for a client.
func (r *Reader) Detail() string {
	if r.verdict == "" || !r.fault.is(r.tried) {
		return r.fault.Err.Error()
	}
	return r.fault.unrepaired(r.verdict).Error()
}

// Read reads and verifies up to n bytes of a data file. Corruption is not an error: Read returns the
// bytes before the first corrupt block, and records the fault.
func (r *Reader) Read(s *wal.Store, f wal.FileSums, offset, n uint64) ([]byte, error) {
	data, err := s.ReadFile(f.ID, f.Length, f.TailCRC, offset, n)
	if damageIn(err) == nil {
		return data, err
	}
	// An I/O error does not say which block is bad, and no error says how many are.
	var fault *Fault
	for at, end := offset, offset+min(n, f.Length-offset); at < end && (fault == nil || fault.Bytes < maxRun); {
		start := at / wal.BlockSize * wal.BlockSize
		next := min(start+wal.BlockSize, f.Length)
		block, err := s.ReadFile(f.ID, f.Length, f.TailCRC, at, min(next, end)-at)
		if err != nil && damageIn(err) == nil {
			return nil, err
		}
		if err == nil && fault != nil {
			break
		}
		if err != nil && fault == nil {
			fault = &Fault{File: f.ID, Offset: start, Err: damageIn(err)}
		}
		if fault != nil {
			fault.Bytes = next - fault.Offset
		}
		data, at = append(data, block...), next
	}
	if r.fault == nil {
		r.fault = fault
	}
	return data, nil
}

func damageIn(err error) *wal.DamageError {
	damage, _ := errors.AsType[*wal.DamageError](err)
	return damage
}
