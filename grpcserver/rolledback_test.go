package grpcserver

import (
	"context"
	"errors"
	"os"
	"testing"
	"time"

	"dlm/replica"
)

// knownStart waits until a member knows the latest start of another one.
func (c *comrade) knownStart(ctx context.Context, of *comrade) {
	c.t.Helper()
	var want, id uint64
	of.server().loop.ask(func(_ time.Duration, n *replica.Node) { want, id = n.StartNumber(), of.server().self.Member })
	for known := false; !known; {
		if ctx.Err() != nil {
			c.t.Fatalf("%s never knew start %x of %s", c.address, want, of.address)
		}
		time.Sleep(10 * time.Millisecond)
		c.server().loop.ask(func(_ time.Duration, n *replica.Node) {
			for _, m := range n.Core().Members().GetMembers() {
				known = known || m.GetId() == id && m.GetStart() == want
			}
		})
	}
}

// A member whose directory is put back to what it was before its last start is refused, however often it tries. With an empty one it joins anew.
func TestOlderDirectory(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	all := startGroup(ctx, t)
	m, dir, older := all[2], all[2].o.Dir, t.TempDir()+"/older"
	all[0].knownStart(ctx, m)
	m.stop()
	<-m.ended
	if err := os.CopyFS(older, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	m = m.again()
	all[0].knownStart(ctx, m)
	all[1].knownStart(ctx, m)
	m.stop()
	<-m.ended

	if err := errors.Join(os.RemoveAll(dir), os.Rename(older, dir)); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		m = m.again()
		select {
		case err := <-m.ended:
			if !errors.Is(err, replica.ErrRolledBack) {
				t.Fatalf("it ended with %v", err)
			}
		case <-ctx.Done():
			t.Fatal("it serves with what it was")
		}
	}
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	m = m.again()
	<-m.started
	all[0].waitForVoters(ctx, 3)
	m.waitForVoters(ctx, 3)
}

// One server alone goes on with an older copy of its directory: nobody counts on what it has forgotten.
func TestOlderDirectoryAlone(t *testing.T) {
	m := startMember(t)
	<-m.server().Serving()
	m.stop()
	<-m.ended
	older := t.TempDir() + "/older"
	if err := os.CopyFS(older, os.DirFS(m.o.Dir)); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		m = m.again()
		<-m.server().Serving()
		m.stop()
		<-m.ended
	}
	if err := errors.Join(os.RemoveAll(m.o.Dir), os.Rename(older, m.o.Dir)); err != nil {
		t.Fatal(err)
	}
	m = m.again()
	select {
	case <-m.server().Serving():
	case err := <-m.ended:
		t.Fatal(err)
	case <-time.After(time.Minute):
		t.Fatal("it does not serve")
	}
}
