package recipes

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"dlm/client"
	"dlm/test/kit/rig"
	"dlm/test/kit/testsize"
)

// reservation is the manual's shell under a lock, while a job in it works. Another phone matches that
// job too.
type reservation struct {
	*contest
	shell *trial
}

// reserve types the lines of the recipe into its shell, after an edit.
func reserve(t *testing.T, members int, edit *strings.Replacer) reservation {
	block := readSection(t, "docs/pools.md", "Reserve a device").block("$SHELL")
	command, typed, _ := strings.Cut(edit.Replace(block), "\n")
	c := &contest{
		t: t, site: newSite(t, members), recipe: recipe{lock: "phones"}, lock: "phones", jobs: map[string]*trial{},
		job: script("exec " + command + " <<'END'\n" + typed + "END"),
	}
	android := map[string]string{"os": "android"}
	_, err := c.site.client.ApplyInventory(t.Context(), c.lock, []client.SlotSpec{
		{Name: "moto-a", Attributes: android}, {Name: "pixel-a", Attributes: android},
	})
	check(t, err)
	// The shell stops at a failed line, so that its exit code tells of each.
	shell := filepath.Join(t.TempDir(), "shell")
	check(t, rig.WriteProgram(shell, []byte("#!/bin/sh\nexec bash -e\n")))
	r := reservation{c, c.start("alice", "SHELL="+shell)}
	r.wantTurn("alice")
	return r
}

// take tries to get a phone as another client, and releases it.
func (r reservation) take(phone string) (slot client.Slot, ok bool) {
	l, err := r.site.client.TryLock(r.t.Context(), r.lock, client.Select("name="+phone))
	if errors.Is(err, client.ErrNotAcquired) {
		return slot, false
	}
	check(r.t, err)
	slot = l.NamedSlots()[0]
	check(r.t, l.Unlock(r.t.Context()))
	return slot, true
}

func (r reservation) wantReserved() {
	r.t.Helper()
	if _, ok := r.take("pixel-a"); ok && r.shell.work.runs() {
		r.t.Fatal(overlap)
	}
	if _, ok := r.take("moto-a"); !ok {
		r.t.Fatal("the job has taken another phone")
	}
}

func (r reservation) wantReleased(dirty bool) {
	r.t.Helper()
	r.awaitEnd(r.shell)
	r.awaitQueue(r.lock, 0)
	if slot, ok := r.take("pixel-a"); !ok || slot.Dirty != dirty {
		r.t.Errorf("the phone is free: %t, and dirty: %t", ok, slot.Dirty)
	}
}

// stopWork ends the work once it has got a signal, and has had the phone until then.
func (r reservation) stopWork() {
	r.await("the work gets a signal", func() bool { return isClosed(r.shell.work.signalled) })
	waitAtMost(pause, r.shell.work.stopped)
	r.wantReserved()
	r.shell.work.end(128 + int(syscall.SIGTERM))
}

func TestReservation(t *testing.T) {
	testsize.Slow(t)
	t.Parallel()
	for name, c := range map[string]struct {
		members int
		fault   func(reservation)
		fails   bool
	}{
		"no-fault": {1, func(r reservation) { r.shell.work.end(0) }, false},
		"leader-killed": {3, func(r reservation) {
			r.site.killLeader(r.t)
			r.wantReserved()
			r.shell.work.end(0)
		}, false},
		"terminal-closed": {1, func(r reservation) {
			r.shell.runner.cancel(syscall.SIGHUP, false)
			r.stopWork()
		}, true},
		"dlm-killed": {1, func(r reservation) {
			r.shell.runner.cancel(syscall.SIGKILL, false)
			r.stopWork()
		}, true},
		"revoked": {1, func(r reservation) {
			_, err := r.site.client.Revoke(r.t.Context(), r.lock)
			check(r.t, err)
			r.stopWork()
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := reserve(t, c.members, strings.NewReplacer())
			r.wantReserved()
			c.fault(r)
			r.wantReleased(true)
			if r.shell.runner.failed != c.fails {
				t.Errorf("the shell has failed: %t, want %t", r.shell.runner.failed, c.fails)
			}
		})
	}
}

func TestReservationOutlastsAKilledJob(t *testing.T) {
	testsize.Slow(t)
	t.Parallel()
	const again = "./test || dlm lock phones --pool -- sh -c 'echo $DLM_SLOT_NAME $DLM_SLOT_DIRTY >next'"
	r := reserve(t, 1, strings.NewReplacer("./test", again, "\nexit", "\ndlm mark --clean; exit"))
	check(t, childrenFirst(r.shell.runner.step.Pid)[0].Kill())
	r.wantReleased(false)
	if next, _ := os.ReadFile(filepath.Join(r.shell.runner.dir, "next")); string(next) != "pixel-a 1\n" {
		t.Errorf("the next job in the shell gets %q, want the same phone as dirty", next)
	}
}

func TestForgottenReservationEnds(t *testing.T) {
	testsize.Slow(t)
	t.Parallel()
	r := reserve(t, 1, strings.NewReplacer("./test", "sh -c './test; dlm renew --hold-limit 14s; exec sleep 3600'"))
	r.shell.work.end(0)
	r.wantReleased(true)
	if !r.shell.runner.failed {
		t.Error(hidesFailure)
	}
}
