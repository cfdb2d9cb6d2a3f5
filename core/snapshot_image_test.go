package core

import (
	"bytes"
	"fmt"
	"runtime"
	"testing"

	dlmv1 "dlm/api/dlm/v1"
)

// What requests wait for is one slice: Next must encode no more records than it is asked for, and an entry no more than it
// changes, however large the table is. Counted, not timed.
func TestImageEncodesSlices(t *testing.T) {
	const locks, slice, changes = 20_000, 100, 7
	c := manyLocks(t, locks)
	image := c.BeginImage(slice)
	want := c.Hash()
	left := func() int { return image.sessions.left + image.locks.left + image.files.left }
	var all []byte
	index, seq := c.index, uint64(locks)
	for steps, done := 0, false; !done; steps++ {
		before := left()
		var part []byte
		part, done = image.Next()
		all = append(all, part...)
		if n := before - left(); n > slice || len(part) > imagePart+4 {
			t.Fatalf("step %d encoded %d records into %d bytes, at most %d are allowed", steps, n, len(part), slice)
		}
		before = left()
		var requests []*dlmv1.Request
		for i := range changes {
			name := string(c.locks.order.First.name)
			h := c.locks.order.First.holds.Head()
			if i%2 == 0 { // the list's end, where the cursor comes last
				name, h = c.locks.order.Last.name, c.locks.order.Last.holds.Head()
			}
			seq++
			requests = append(requests, &dlmv1.Request{
				Session: h.session.id, Instance: 1, Sequence: seq, Watermark: seq,
				Op: &dlmv1.Request_Release{Release: &dlmv1.Release{Lock: name, Token: h.token}},
			})
		}
		index++
		c.Apply(index, c.now+1, requests)
		if n := before - left(); n > 2*changes {
			t.Fatalf("entry %d encoded %d records, at most %d are allowed: a session and a lock for each request", index, n, 2*changes)
		}
		if steps > 2*locks/slice {
			t.Fatalf("not done after %d steps", steps)
		}
	}
	restored, err := Restore(all)
	if err != nil {
		t.Fatal(err)
	}
	if restored.Hash() != want || image.Hash() != want {
		t.Fatal("the image is another state")
	}
}

// The same for one lock that many hold or wait for.
func TestImageEncodesLongLocksInSlices(t *testing.T) {
	const sessions, slice = 1000, 4
	x := newTable(t)
	x.want(x.do(x.open(1), &dlmv1.SetLimits{Limits: &dlmv1.Limits{WaitersPerLock: 2 * sessions}}), ok)
	shared := &dlmv1.Acquire{Lock: "held", Mode: dlmv1.Mode_MODE_SHARED}
	var ids, tokens []uint64
	var waits []*dlmv1.Request
	for i := range sessions {
		a := x.one(&dlmv1.Request{Op: &dlmv1.Request_Open{Open: &dlmv1.Open{Key: []byte(fmt.Sprintf("%016d", i))}}})
		ids, x.inst[a.Session] = append(ids, a.Session), 1
		tokens = append(tokens, x.do(a.Session, shared).Token)
		waits = append(waits, x.req(a.Session, exclusive("waited for")))
		x.entry(0, waits[i])
	}
	image, want := x.c.BeginImage(slice), x.c.Hash()
	encoded := func() int { return len(image.out.b) + len(image.earlyLocks.b) }
	const record = 300 // whatever there is here takes fewer bytes
	var all []byte
	slices := 0
	for done := false; !done; slices++ {
		var part []byte
		before := encoded()
		part, done = image.Next()
		all = append(all, part...)
		if n := len(part) + encoded() - before; n > slice*record {
			t.Fatalf("slice %d has %d bytes", slices, n)
		}
		if slices >= sessions/2 { // all have changed
			continue
		}
		for _, i := range []int{slices, sessions - 1 - slices} { // from both ends: the cursor meets what has gone
			before := encoded()
			switch slices % 3 {
			case 0:
				x.want(x.do(ids[i], &dlmv1.Release{Lock: "held", Token: tokens[i]}), ok)
			case 1:
				x.want(x.do(ids[i], &dlmv1.Renew{Lock: "held", Token: tokens[i], HoldLimitNanos: 50 * second}), ok)
			case 2:
				x.do(ids[i], &dlmv1.Cancel{Sequence: waits[i].Sequence})
			}
			if n := encoded() - before; n > 4*record { // a session, a lock's first record, a holder or a waiter
				t.Fatalf("slice %d: an entry encoded %d bytes", slices, n)
			}
		}
	}
	if least := 2 * sessions / slice; slices < least {
		t.Fatalf("%d holders and waiters took %d slices, at least %d are needed", 2*sessions, slices, least)
	}
	restored, err := Restore(all)
	if err != nil {
		t.Fatal(err)
	}
	if restored.Hash() != want || image.Hash() != want {
		t.Fatal("the image is another state")
	}
}

// The collector runs the more often, the more garbage there is, and requests wait for it: an image must leave little.
func TestImageReusesItsMemory(t *testing.T) {
	c := manyLocks(t, 100_000)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	bytes := 0
	for image, done := c.BeginImage(512), false; !done; {
		var part []byte
		part, done = image.Next()
		bytes += len(part)
	}
	runtime.ReadMemStats(&after)
	if got := after.TotalAlloc - before.TotalAlloc; got > uint64(bytes)/8 {
		t.Fatalf("an image of %d bytes took %d", bytes, got)
	} else {
		t.Logf("an image of %d bytes took %d", bytes, got)
	}
}

// An image that nothing disturbs is a snapshot, byte for byte.
func TestImageIsSnapshot(t *testing.T) {
	c := busy(t).c
	want := c.Snapshot()
	var all []byte
	for image, done := c.BeginImage(10), false; !done; {
		var part []byte
		part, done = image.Next()
		all = append(all, part...)
	}
	if !bytes.Equal(all, want) {
		t.Fatal("the image has other bytes than the snapshot")
	}
	image := c.BeginImage(1)
	image.Next()
	image.Stop()
	if c.image != nil || c.BeginImage(1) == nil {
		t.Fatal("an image that was stopped is still taken")
	}
}

// New limits change every session's window.
func TestImageKeepsWindows(t *testing.T) {
	x := newTable(t)
	for i := range byte(3) {
		x.open(i + 1)
	}
	image, want := x.c.BeginImage(100), x.c.Hash()
	x.want(x.do(1, &dlmv1.SetLimits{Limits: &dlmv1.Limits{Window: 2 * x.c.limits.Window}}), ok)
	part, done := image.Next()
	if restored, err := Restore(part); !done || err != nil || restored.Hash() != want {
		t.Fatalf("the image is another state, done %v: %v", done, err)
	}
}
