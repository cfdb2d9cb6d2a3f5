package sim

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/replica"
	"dlm/wal"
)

func dataFileName(id uint64) string { return fmt.Sprintf("%s/%016x", filesDir, id) }

// repaired is replica.Config.ObserveRepair.
func (s *server) repaired(r replica.Repair) {
	s.w.note("repair of file blocks", r.Offset, r.Bytes, r.Source)
	if r.Source == 0 {
		s.w.count("a corrupt block cannot be repaired")
	} else {
		s.w.count("a corrupt block is repaired")
	}
}

// mustRepair takes a response that calls a file corrupt. In a quiet plan that is wrong if some
// server's copy of the file was never harmed.
func (w *World) mustRepair(a *dlmv1.ReadAnswer) {
	if !w.plan.Config.Quiet || slices.ContainsFunc(w.servers, func(s *server) bool { return s.disks.cannotVerify(a.GetDetail()) }) {
		return
	}
	for _, s := range w.servers {
		if !slices.ContainsFunc(s.disks.harm, func(h *harm) bool { return strings.Contains(a.GetDetail(), stem(h.File)) }) {
			w.fail("G5", "a read or a backup is refused, although server %d has the file intact: %s", s.id, a.GetDetail())
		}
	}
}

// cannotVerify reports whether the file that a refusal names was harmed in a block, in that block's
// checksum, and in another place. Only the checksum of the whole file could confirm a copy of that
// block, and the third harm spoils it.
func (d *diskFaults) cannotVerify(detail string) bool {
	harms := slices.DeleteFunc(slices.Clone(d.harm), func(h *harm) bool { return !strings.Contains(detail, stem(h.File)) })
	return len(harms) > 2 && slices.ContainsFunc(harms, func(sum *harm) bool {
		return sum.place == "sidecar" && slices.ContainsFunc(harms, func(h *harm) bool {
			return h.place == "data file" && h.Offset/wal.BlockSize == (sum.Offset-crcTable)/4
		})
	})
}

// restoreTornRepair reports whether a refusal is about a corrupt block that the server has begun to
// overwrite with another member's copy. A power cut or a failed sync then leaves the block corrupt
// in another way, which cannot be undone like the harm. The operator restores the block instead.
func (d *diskFaults) restoreTornRepair(e *wal.DamageError) bool {
	block := e.Offset / wal.BlockSize
	overwritten := func(h *harm) bool {
		return h.File == e.File && h.Offset/wal.BlockSize == block && !h.Live() && h.repaired == 0
	}
	h := slices.IndexFunc(d.harm, overwritten)
	if h < 0 || !slices.Contains(d.fetched, e.File) || d.w.plan.Config.Quiet {
		return false
	}
	var logged []byte
	for _, f := range d.w.logCheck.Files {
		if dataFileName(f.ID) == e.File {
			logged = f.Data
		}
	}
	from := block * wal.BlockSize
	to := min(from+wal.BlockSize, int64(len(logged)), int64(len(d.s.disk.Bytes(e.File))))
	f, err := d.s.disk.FS().Open(e.File)
	if err == nil {
		err = errors.Join(f.WriteSynced(logged[from:to], from), f.Close())
	}
	if err == nil { // otherwise a fault has struck the operator too, and the refusal will come again
		d.w.count("a repair was torn")
		d.repair(d.harm[h])
	}
	return true
}
