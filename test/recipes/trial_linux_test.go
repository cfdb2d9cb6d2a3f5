package recipes

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"dlm/client"
	"dlm/test/kit/rig"
)

// A trial is one run of a recipe, which meets one fault in one phase.
type trial struct {
	recipe recipe
	job    job
	shell  string
	phase  phase
	fault  fault

	// patience bounds the wait for a right reaction, and pause is the time in which a wrong one can show.
	patience, pause time.Duration
	// killLeader returns when the cluster has a new leader.
	killLeader func()

	t      *testing.T
	site   *site
	lock   string
	runner *runner
	work   *work
	// unblock ends what the recipe waits for before it holds the lock.
	unblock func()
	flaws   []flaw
}

func (tr *trial) String() string {
	return fmt.Sprintf("%s/%s/%s", tr.recipe.name, tr.shell, tr.phase)
}

var locks atomic.Int64

// build is the ID of every trial's build.
const build = "8800"

// run returns the flaws that the trial has shown.
func (tr *trial) run(t *testing.T, s *site) []flaw {
	tr.t, tr.site = t, s
	tr.lock = fmt.Sprint("lock", locks.Add(1))
	tr.work = listenForWork(t)
	defer tr.cleanUp()
	tr.start()
	if tr.phase == holding {
		tr.disturbHolder()
	} else {
		tr.disturbWaiter()
	}
	tr.judgeEnding()
	return tr.flaws
}

func (tr *trial) cleanUp() {
	if tr.runner == nil {
		return
	}
	if !isClosed(tr.runner.gone) || tr.fault == daemonLeft {
		tr.runner.killRemaining()
	}
	<-tr.runner.gone
	tr.t.Logf("the job printed:\n%s", &tr.runner.output)
}

// start returns when the recipe has reached the trial's phase.
func (tr *trial) start() {
	t := tr.t
	asked, answer := make(chan struct{}), make(chan struct{})
	reportRequest := sync.OnceFunc(func() { close(asked) })
	issue := sync.OnceFunc(func() { close(answer) })
	issuer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		reportRequest()
		<-answer
		fmt.Fprint(w, `{"value": "token"}`)
	}))
	t.Cleanup(issuer.Close)
	t.Cleanup(issue)

	reached := func() bool { return isClosed(tr.work.started) }
	switch tr.phase {
	case signingIn:
		tr.unblock, reached = issue, func() bool { return isClosed(asked) }
	case waiting:
		issue()
		blocker, err := tr.site.client.Lock(t.Context(), tr.lock)
		check(t, err)
		tr.unblock = func() { check(t, blocker.Unlock(t.Context())) }
		reached = func() bool { return len(tr.state().GetWaiters()) > 0 }
	case holding:
		issue()
	}
	dir := tr.workspace()
	tr.runner = &runner{shell: tr.shell, dir: dir, env: tr.environment(dir, issuer.URL)}
	tr.runner.start(t, tr.job.renamed(tr.recipe.lock, tr.lock).edited(withLongTTL))
	eventually(t.Context(), func() bool { return reached() || isClosed(tr.runner.ended) })
	if !reached() {
		t.Fatalf("the recipe never gets to %s", tr.phase)
	}
	eventually(t.Context(), tr.runner.stepSleeps)
}

// workspace returns a directory that has the work under each name that the recipes call.
func (tr *trial) workspace() string {
	dir := tr.t.TempDir()
	self, err := os.Executable()
	check(tr.t, err)
	for _, name := range []string{"work", "report.sh", "deploy", "tofu", "test"} {
		check(tr.t, os.Symlink(self, filepath.Join(dir, name)))
	}
	wrapper := readFile(tr.t, "examples/terraform/own-group")
	check(tr.t, rig.WriteProgram(filepath.Join(dir, "own-group"), []byte(wrapper)))
	// A signal ends this script at once, and its child works on.
	check(tr.t, rig.WriteProgram(filepath.Join(dir, "work.sh"), []byte("#!/bin/sh\n./work || exit\n")))
	return dir
}

func (tr *trial) environment(dir, issuer string) []string {
	servers := tr.site.addresses()
	if tr.recipe.viaNginx {
		servers = tr.site.proxy
	}
	temp := runnerTemp(dir)
	check(tr.t, os.MkdirAll(temp, 0o700))
	return []string{
		"PATH=" + tr.site.bin + ":" + dir + ":" + os.Getenv("PATH"), "HOME=" + dir, "RUNNER_TEMP=" + temp, "HOLDS=" + temp,
		"DLM_SERVER=" + servers, "DLM_CLUSTERS_FILE=" + os.DevNull, envWork + "=" + tr.work.address,
		"ACTIONS_ID_TOKEN_REQUEST_URL=" + issuer + "/?api-version=2.0", "ID_TOKEN=token",
		fmt.Sprintf("CI_JOB_ID=%d-%s", os.Getpid(), tr.lock),
		"BUILD=" + build, "CLASS=normal",
		"BUILD_URL=https://ci.example/1", "JENKINS_URL=https://ci.example/",
		"CI_JOB_URL=https://ci.example/1", "GITHUB_SERVER_URL=https://ci.example",
	}
}

// runnerTemp returns a job's temporary directory, which lies beside its workspace.
func runnerTemp(workspace string) string { return workspace + "@tmp" }

func (tr *trial) state() client.LockInfo {
	info, err := tr.site.client.GetLock(tr.t.Context(), tr.lock)
	check(tr.t, err)
	return info
}

// reachesCommand reports whether the fault's signal gets to the command that waits or works.
func (tr *trial) reachesCommand() bool {
	if tr.fault.toGroup() || tr.fault.childrenFirst() {
		return true
	}
	return tr.recipe.onSignal == forwards && tr.phase != signingIn
}

// cancel sends the fault's first signal.
func (tr *trial) cancel() {
	if !tr.fault.childrenFirst() {
		tr.runner.cancel(tr.fault.signal(), tr.fault.toGroup())
		return
	}
	endWork := func() {}
	if tr.fault == childrenFirstInTime && tr.phase == holding {
		endWork = sync.OnceFunc(func() {
			waitAtMost(tr.pause, tr.work.signalled)
			tr.checkOverlap()
			tr.work.end(128 + int(syscall.SIGTERM))
		})
	}
	tr.runner.cancelChildrenFirst(tr.pause, endWork)
}

func (tr *trial) disturbWaiter() {
	switch tr.fault {
	case leaderKilled:
		tr.killLeader()
	case revoked:
		waiter := tr.state().GetWaiters()[0].GetSession()
		check(tr.t, tr.site.client.RevokeSession(tr.t.Context(), waiter))
	case noSignal:
		tr.runner.abandon(false)
		tr.awaitLastStep()
	case repeated:
		tr.repeat()
	default:
		tr.cancel()
		if tr.reachesCommand() {
			tr.await(tr.runner.ended)
		}
		if tr.fault == githubKills {
			tr.killAsGitHub()
			tr.runner.killRemaining()
		}
	}
	tr.unblock()
	tr.await(tr.runner.gone, tr.work.started)
	if !isClosed(tr.work.started) {
		return
	}
	if !tr.fault.harmless() {
		tr.found(startsCancelled)
	}
	tr.checkOverlap()
	tr.work.end(0)
}

func (tr *trial) disturbHolder() {
	code, signalled := 0, false
	switch tr.fault {
	case leaderKilled:
		tr.killLeader()
	case workFails:
		code = 3
	case revoked:
		_, err := tr.site.client.Revoke(tr.t.Context(), tr.lock)
		check(tr.t, err)
		signalled = tr.recipe.stopsWork
	case noSignal:
		tr.runner.abandon(false)
	case repeated:
		tr.repeat()
	case daemonLeft:
		tr.work.leaveDaemon()
	default:
		tr.cancel()
		if signalled = tr.reachesCommand(); signalled {
			code = 128 + int(tr.fault.signal())
		}
	}
	if signalled {
		tr.await(tr.work.signalled, tr.work.stopped)
	}
	switch tr.fault {
	case githubKills:
		tr.killAsGitHub()
	case noSignal:
		tr.awaitLastStep()
	default:
		waitAtMost(tr.pause, tr.runner.ended)
	}
	killsWork := (tr.fault == githubKills || tr.fault == noSignal) && isClosed(tr.runner.ended)
	tr.checkOverlap()
	if killsWork {
		tr.runner.killRemaining()
	} else {
		tr.work.end(code)
	}
}

// repeat starts the job again, and returns when the new attempt waits, or has got past its first step.
func (tr *trial) repeat() {
	before := tr.state()
	tr.runner.abandon(true)
	tr.awaitState(func() bool {
		queued := len(tr.state().GetWaiters()) > len(before.GetWaiters())
		return queued || tr.stepIsQueued() || tr.work.count() > 1 || isClosed(tr.runner.ended)
	})
	if tr.phase != holding {
		return
	}
	held, _, err := tr.site.client.CheckToken(tr.t.Context(), tr.lock, before.GetHolders()[0].GetToken())
	check(tr.t, err)
	if !held && tr.work.runs() {
		tr.found(overlap)
	}
}

// awaitLastStep returns when the step that always runs has ended, or waits for an earlier step.
func (tr *trial) awaitLastStep() {
	tr.awaitState(func() bool { return isClosed(tr.runner.ended) || tr.stepIsQueued() })
}

// stepIsQueued reports whether a step waits for the lock with which the steps of a build take turns.
func (tr *trial) stepIsQueued() bool {
	info, err := tr.site.client.GetLock(tr.t.Context(), tr.lock+"/"+build)
	check(tr.t, err)
	return len(info.GetWaiters()) > 0
}

// killAsGitHub goes on after SIGINT, up to the step that always runs.
func (tr *trial) killAsGitHub() {
	for _, sig := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} {
		waitAtMost(tr.pause, tr.runner.ended)
		tr.runner.cancel(sig, false)
	}
	tr.awaitLastStep()
}

// checkOverlap asks the work only after it has got the lock, so an answer proves that both had it.
func (tr *trial) checkOverlap() {
	if tr.isFree() && tr.work.runs() {
		tr.found(overlap)
	}
}

func (tr *trial) isFree() bool {
	l, err := tr.site.client.TryLock(tr.t.Context(), tr.lock)
	if errors.Is(err, client.ErrNotAcquired) {
		return false
	}
	check(tr.t, err)
	check(tr.t, l.Unlock(tr.t.Context()))
	return true
}

func (tr *trial) judgeEnding() {
	if !tr.await(tr.runner.gone) {
		return
	}
	switch {
	case tr.fault.harmless() && (tr.runner.failed || tr.work.count() == 0):
		tr.found(givesUp)
	case !tr.fault.harmless() && !tr.runner.failed:
		tr.found(hidesFailure)
	}
	if tr.fault.cancels() && tr.work.count() > 1 {
		tr.found(startsCancelled)
	}
	if !tr.isFree() {
		tr.found(leavesLock)
	}
}

func (tr *trial) found(f flaw) { tr.flaws = append(tr.flaws, f) }

// await waits for the first of one or two events.
func (tr *trial) await(events ...chan struct{}) bool {
	happened := waitAtMost(tr.patience, events...)
	if !happened {
		tr.found(hangs)
	}
	return happened
}

func (tr *trial) awaitState(reached func() bool) {
	ctx, cancel := context.WithTimeout(tr.t.Context(), tr.patience)
	defer cancel()
	if !eventually(ctx, reached) {
		tr.found(hangs)
	}
}

func waitAtMost(limit time.Duration, events ...chan struct{}) bool {
	select {
	case <-events[0]:
	case <-events[len(events)-1]:
	case <-time.After(limit):
		return false
	}
	return true
}

func isClosed(event chan struct{}) bool {
	select {
	case <-event:
		return true
	default:
		return false
	}
}
