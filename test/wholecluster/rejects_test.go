package wholecluster

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"dlm/core"
	"dlm/test/kit/testsize"
)

// These tests trigger failures that no mutant does, by doing what no plan would.

// requireVerdict requires a verdict that contains want, or none if want is empty. It tells
// test/mutants that the test has triggered that failure.
func requireVerdict(t *testing.T, name, verdict, want string) {
	t.Helper()
	if !strings.Contains(verdict, want) || want == "" && verdict != "" {
		t.Errorf("%s: the verdict is %q, want %q", name, verdict, want)
	}
	if verdict != "" {
		t.Attr("failure", strings.ReplaceAll(verdict, "\n", " "))
	}
}

// misdeed is something that must fail a plan.
type misdeed struct {
	name string
	do   func(*world)
	want string // a part of the verdict
}

const actMisdeed action = "do what must fail the plan"

// requireFailures commits each misdeed in a world of its own, after the given steps.
func requireFailures(t *testing.T, before []step, misdeeds []misdeed) {
	defer delete(procedures, actMisdeed)
	for _, m := range misdeeds {
		procedures[actMisdeed] = func(w *world, _ step) {
			m.do(w)
			panic(endOfRun{})
		}
		p := plan{seed: 1, rtt: 80 * ms, uptime: 600 * sec, steps: append(before, step{action: actMisdeed})}
		synctest.Test(t, func(t *testing.T) { requireVerdict(t, m.name, run(p, io.Discard).Violation, m.want) })
	}
}

// fleetOf is the steps that start three servers and so many holders.
func fleetOf(holders int) []step {
	return []step{{action: actGrow, count: 3, flags: flags{join: joinAll}}, {action: actStartHolders, holders: holders}}
}

func TestWorldRejectsWrongServers(t *testing.T) {
	outsider := func(w *world) *machine {
		w.cluster = "ours"
		m := w.enlist(w.newMachine(w.emptyDir()))
		m.enabled, m.dir.id = true, identity{"ours", "old"}
		return m
	}
	rejoins := func(f flags) func(*world) {
		return func(w *world) {
			m := outsider(w)
			m.flags = f
			w.checkServing(m, identity{"ours", "new"})
		}
	}
	requireFailures(t, nil, []misdeed{
		{"a new member ID", rejoins(flags{}), "changed its identity without --rejoin"},
		{"a needless rejoin", rejoins(flags{rejoin: true}), "gave up a sound directory"},
		{"an exit", func(w *world) { w.checkExit(outsider(w), errors.New("out of memory")) }, "unexpected exit"},
		{"garbage as a backup", func(w *world) { w.restoredDir([]byte("garbage"), core.Rebirth{}) }, "cannot be restored"},
	})
}

func TestWorldRejectsUnderOverload(t *testing.T) {
	testsize.Slow(t)
	requireFailures(t, fleetOf(4), []misdeed{
		{"newcomers know no member", func(w *world) {
			w.listed.Store(&listing{addresses: []string{withPort(deadAddresses[0])}, names: w.listed.Load().names})
			w.admitCrowd(1)
		}, "none of 1 newcomers"},
		{"a holder dials", func(w *world) {
			w.after(sec, w.holders[0].reset)
			w.admitCrowd(1)
		}, "a crowd makes 4 holders open"},
		{"a follower dials", func(w *world) {
			follower := w.next(w.leader).process.sockets
			w.after(sec, func() { follower.dials.Add(100) })
			w.admitCrowd(1)
		}, "1 newcomers cause"},
		{"the holders are cut off", func(w *world) {
			w.cutFromMembers(w.holders[0].host)
			w.exceedCapacity(step{load: 10})
		}, "no recovery"},
	})
}

func TestWorldRejectsUnderStarvation(t *testing.T) {
	testsize.Slow(t)
	requireFailures(t, fleetOf(4), []misdeed{
		{"the leader dies beside a starved follower", func(w *world) {
			w.calm()
			w.after(20*sec, func() { w.takeDown(w.leader, sigkill) })
			w.starve(step{variant: aFollower, load: 2, down: 200 * ms})
		}, "leads in place of m"},
		{"no server runs", func(w *world) {
			w.stop(sigkill, w.fleet...)
			w.checkPromptGrant()
		}, "nobody leads in place"},
		{"the client is cut off", func(w *world) {
			w.cutFromMembers(w.appHost)
			w.checkPromptGrant()
		}, "no prompt grant"},
	})
	requireFailures(t, fleetOf(70), []misdeed{
		{"a starved leader gives way", func(w *world) {
			for range 10 { // the followers may replace it before it notices
				check := w.forbidStarvedMoves()
				w.starve(step{load: 10, down: 400 * ms})
				check()
			}
		}, "for starvation"},
	})
}

func TestAuditRejects(t *testing.T) {
	granted := func(token uint64) response { return response{status: http.StatusOK, Token: token} }
	requireFailures(t, nil, []misdeed{
		{"two results of one request", func(w *world) {
			a := newAudit(w.ledger)
			s := a.opened("caller", response{})
			a.answered(s, 1, "acquire", granted(7))
			a.answered(s, 1, "acquire", granted(8))
		}, "and before that"},
		{"a line twice", func(w *world) {
			a := newAudit(w.ledger)
			line := a.newLine(a.opened("caller", response{}))
			a.checkFile(time.Now(), line+line)
		}, "2 times"},
	})
}
