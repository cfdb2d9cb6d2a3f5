package spec

import (
	"bytes"
	"encoding/json"
)

// legacyFields are the two numeric fields of a fault in release 0.1. Their meaning depends on the
// kind of the fault.
type legacyFields struct{ Way, Budget int }

// UnmarshalJSON reads a fault in the current format or in that of release 0.1. An unknown field is
// an error.
func (f *Fault) UnmarshalJSON(b []byte) error {
	type named Fault // without this method
	var read struct {
		named
		legacyFields
	}
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	if err := d.Decode(&read); err != nil {
		return err
	}
	*f = Fault(read.named)
	f.applyLegacy(read.legacyFields)
	return nil
}

// applyLegacy translates the fields of release 0.1, for the kinds of faults that it had.
func (f *Fault) applyLegacy(old legacyFields) {
	if old == (legacyFields{}) {
		return
	}
	f.Operations = 0
	switch f.Kind {
	case "server-crash", "crash-loop", "fail-sync", "fail-write", "fail-read":
		f.Operations = old.Budget
	case "disk-crash":
		f.Operations = old.Budget
		f.Task = nth(old.Way, TaskAny, TaskFiles, TaskSnapshot)
	case "cut", "clog":
		f.Toward = nth(old.Way, TowardServer, TowardClient, TowardBoth)
	case "bit-rot":
		f.Place = nth(old.Way, PlaceAny, PlaceHead, PlaceLastHead)
	case "disk-full":
		f.Fills = nth(old.Way, FillsNow, FillsAtWrite, FillsBetween)
		f.Free = old.Budget
		if f.Fills == FillsBetween {
			f.Free, f.Writes = 0, old.Budget
		}
	}
}

// nth returns names[n], with n clamped to the valid indexes.
func nth[T any](n int, names ...T) T { return names[max(0, min(n, len(names)-1))] }
