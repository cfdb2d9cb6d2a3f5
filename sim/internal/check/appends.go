package check

import (
	"bytes"
	"cmp"
	"slices"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/sim/internal/observe"
)

// ackedAppends holds the acknowledged appends, which must all be found on disk (G3, G4, G5).
type ackedAppends struct{ list []ackedAppend }

type ackedAppend struct {
	file                 string
	token, offset, index uint64
	data                 []byte
}

func watchAppends(s *Suite) {
	s.On.CallEnded.Subscribe(func(r observe.Result) {
		if r.Answer != nil {
			s.appends.Ended(r.Call.Request, r.Answer)
		}
	})
}

// Ended records a request if it is an append that succeeded.
func (c *ackedAppends) Ended(r *dlmv1.Request, a *dlmv1.Answer) {
	op := r.GetAppend()
	if op == nil || a.GetReason() != dlmv1.Reason_REASON_OK {
		return
	}
	c.list = append(c.list, ackedAppend{op.GetFile(), op.GetToken(), a.GetOffset(), a.GetIndex(), op.GetData()})
}

// Check looks for every acknowledged append since index born in a file's bytes. Each must be at the
// offset in its response, none may overlap, and their fencing tokens must not decrease.
func (c *ackedAppends) Check(w observe.Reporter, file string, born uint64, disk []byte) {
	var here []ackedAppend
	for _, a := range c.list {
		if a.file == file && a.index >= born {
			here = append(here, a)
		}
	}
	slices.SortStableFunc(here, func(a, b ackedAppend) int {
		return cmp.Or(cmp.Compare(a.offset, b.offset), cmp.Compare(len(a.data), len(b.data)))
	})
	end, token := uint64(0), uint64(0)
	for _, a := range here {
		w.Checked("G3 file")
		last := a.offset + uint64(len(a.data))
		if last > uint64(len(disk)) || !bytes.Equal(disk[a.offset:last], a.data) {
			w.Fail("G5", "the %d acknowledged bytes of %q at %d under token %d are not among the %d on the disk",
				len(a.data), file, a.offset, a.token, len(disk))
			return
		}
		if a.offset < end {
			w.Fail("G4", "two acknowledged appends to %q lie over each other at %d", file, a.offset)
		}
		if a.token < token {
			w.Fail("G3", "in %q bytes of token %d lie before those of token %d at %d", file, token, a.token, a.offset)
		}
		end, token = last, a.token
	}
}
