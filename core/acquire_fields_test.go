package core

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/test/kit/acquirefields"
)

func TestDigestCoversAcquireFields(t *testing.T) {
	omitted := map[string]string{
		"cancel_with_call": "stored digests lack it, and the frontend rejects any duplicate of such an acquire",
	}
	acquirefields.Follow(t, omitted, func(_ *testing.T, without, with *dlmv1.Acquire) bool {
		return digestAcquire(without) != digestAcquire(with)
	})
}

// Each field changes its waiter or its hold, and a snapshot restores both exactly.
func TestSnapshotCarriesAcquireFields(t *testing.T) {
	omitted := map[string]string{
		"several":           "it only decides whether the acquire is admitted",
		"refuse_named_pool": "it only decides whether the acquire is admitted",
	}
	acquirefields.Follow(t, omitted, func(t *testing.T, without, with *dlmv1.Acquire) bool {
		return !slices.Equal(restoredLocks(t, without), restoredLocks(t, with))
	})
}

// restoredLocks describes the locks that snapshots restore, while an acquire waits and after its grant.
func restoredLocks(t *testing.T, a *dlmv1.Acquire) []string {
	x := newTable(t)
	session, other := x.open(1), x.open(2)
	if a.Pool {
		x.want(x.do(other, acquirefields.DefinePool()), ok)
	}
	blocking := exclusive(a.Lock)
	if a.Replaces != 0 {
		blocking.Mode = dlmv1.Mode_MODE_SHARED
		a = proto.CloneOf(a)
		a.Replaces = x.do(session, blocking).GetToken()
	}
	token := x.do(other, blocking).GetToken()
	if answer := x.do(session, a); answer != nil {
		t.Fatalf("the acquire does not wait: %v", answer)
	}
	waiting := describeRestored(t, x.c)
	x.want(x.do(other, &dlmv1.Release{Lock: a.Lock, Token: token}), ok)
	return append(waiting, describeRestored(t, x.c)...)
}

func describeRestored(t *testing.T, c *Core) []string {
	restored, err := Restore(c.Snapshot())
	if err != nil {
		t.Fatal(err)
	}
	before, after := describeLocks(c), describeLocks(restored)
	for _, line := range before {
		if !slices.Contains(after, line) {
			t.Errorf("the snapshot loses %s", line)
		}
	}
	return after
}

// describeLocks lists each nonzero value that the locks, their holds and their waiters store. It uses
// reflection, so that it also finds fields that the snapshot's encoder does not know.
func describeLocks(c *Core) []string {
	d := &description{seen: map[uintptr]bool{}}
	for l := range c.locks.order.All() {
		d.add("lock", reflect.ValueOf(l))
	}
	return d.lines
}

type description struct {
	lines []string
	seen  map[uintptr]bool
}

// skipped are the fields that a description leaves out. A session has the acquire's digest, which would
// hide a lost field, and imageEpoch is not stored.
var skipped = []string{"session", "imageEpoch"}

func (d *description) add(path string, v reflect.Value) {
	if v.IsZero() {
		return
	}
	switch v.Kind() {
	case reflect.Interface:
		d.add(path, v.Elem())
	case reflect.Pointer:
		if !d.seen[v.Pointer()] {
			d.seen[v.Pointer()] = true
			d.add(path, v.Elem())
		}
	case reflect.Struct:
		for field, value := range v.Fields() {
			if !slices.Contains(skipped, field.Name) {
				d.add(path+"."+field.Name, value)
			}
		}
	case reflect.Slice:
		for i := range v.Len() {
			d.add(fmt.Sprintf("%s[%d]", path, i), v.Index(i))
		}
	default:
		d.lines = append(d.lines, fmt.Sprintf("%s = %v", path, v))
	}
}
