package core

import (
	"testing"

	dlmv1 "dlm/api/dlm/v1"
)

// TestMultiLockAcquireWithoutPermission: who loses the right to one of the locks that he waits for together gets none of them, and neither does anybody else who has
// lost his, though they leave several queues at once.
func TestMultiLockAcquireWithoutPermission(t *testing.T) {
	c, err := New(Config{})
	if err != nil {
		t.Fatal(err)
	}
	p := &people{T: t, c: c, sessions: map[string]uint64{}}
	for _, who := range []string{"alice", "bob", "carol", "dora", "ci"} {
		p.open(who)
	}
	several := func(lock string, also ...string) *dlmv1.Request {
		return &dlmv1.Request{Op: &dlmv1.Request_Acquire{Acquire: &dlmv1.Acquire{Lock: lock, Also: also}}}
	}
	p.expect(p.ask("alice", "alice", acquireOf("a")), dlmv1.Reason_REASON_OK)
	for _, x := range []struct {
		who string
		ask *dlmv1.Request
	}{
		{"carol", acquireOf("a")},       // loses it, and is first of a
		{"bob", several("a", "b", "c")}, // keeps a and c, loses b
		{"dora", acquireOf("c")},        // loses it, and is first of c once bob has left
		{"ci", several("c", "b")},       // keeps both
	} {
		if a := p.ask(x.who, x.who, x.ask); a != nil {
			t.Fatalf("%q does not wait: %v", x.who, a)
		}
	}
	if err := c.Check(); err != nil {
		t.Fatal(err)
	}
	p.expect(p.ask("alice", "alice", setRightsTo(0, "alice operate\nbob acquire a c\nci acquire *")), dlmv1.Reason_REASON_OK)
	if err := c.Check(); err != nil {
		t.Fatal(err)
	}
	for lock, want := range map[string]string{"a": "alice", "b": "ci", "c": "ci"} {
		l := c.Read(&dlmv1.Read{Op: &dlmv1.Read_GetLock{GetLock: &dlmv1.GetLock{Lock: lock}}}).GetLock()
		if len(l.GetHolders()) != 1 || l.GetHolders()[0].GetWho() != want || len(l.GetWaiters()) != 0 {
			t.Errorf("%q is %v, want it to be %q's alone", lock, l, want)
		}
	}
	p.expect(p.ask("bob", "bob", several("a", "b")), dlmv1.Reason_REASON_DENIED)
}
