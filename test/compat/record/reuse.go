package main

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"time"

	dlmv1 "dlm/api/dlm/v1"
)

// fillUntilReuse takes and releases a lock until the log is in a reused segment. What follows is then
// written over stale frames.
func (t *teller) fillUntilReuse(dir string) {
	session := t.open("filler", time.Hour)
	ask := func(r *dlmv1.Request) *dlmv1.Answer {
		r.Watermark = t.sequences[session] + 1
		return t.ask(session, r)
	}
	for !endsInReusedSegment(dir) {
		for range 20 {
			token := ask(acquire("filler", exclusive)).GetToken()
			ask(&dlmv1.Request{Op: &dlmv1.Request_Release{Release: &dlmv1.Release{Lock: "filler", Token: token}}})
		}
	}
	ask(&dlmv1.Request{Op: &dlmv1.Request_Close{Close: &dlmv1.Close{}}})
	t.Exchanges = nil
}

func endsInReusedSegment(dir string) bool {
	const reusesOffset = 120 // in the header that wal/format.go draws
	segments, err := filepath.Glob(filepath.Join(dir, "segment-????????????????"))
	check(err)
	f, err := os.Open(segments[len(segments)-1])
	check(err)
	defer f.Close()
	var reuses [8]byte
	_, err = f.ReadAt(reuses[:], reusesOffset)
	check(err)
	return binary.LittleEndian.Uint64(reuses[:]) != 0
}
