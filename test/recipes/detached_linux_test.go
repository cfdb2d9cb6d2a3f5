package recipes

import (
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"dlm/client"
	"dlm/test/kit/testsize"
)

var detachedRounds = flag.Int("detached-rounds", 1, "how many plans each detached recipe meets for each fault")

// A form is a recipe whose hold is detached.
type form string

const (
	inScript form = "script"
	inGitLab form = "gitlab"
	inAction form = "action"
)

// These faults are only for detached holds.
const (
	noFault        fault = "none"
	ownerKilled    fault = "owner-killed"
	holderKilled   fault = "detached-dlm-killed"
	watchdogKilled fault = "watchdog-killed"
	callerKilled   fault = "calling-dlm-killed"
	shortOutage    fault = "short-outage"
	longOutage     fault = "long-outage"
	tokensExpire   fault = "tokens-expire"
)

// detachedFaults has the phases in which each fault can come.
var detachedFaults = []struct {
	fault  fault
	phases []phase
}{
	{noFault, always},
	{workFails, []phase{holding}},
	{revoked, []phase{holding}},
	{revoked, []phase{waiting}},
	{termToShell, always},
	{termToGroup, always},
	{intToGroup, always},
	{childrenFirstSlow, always},
	{ownerKilled, always},
	{holderKilled, []phase{holding}},
	{holderKilled, []phase{waiting}},
	{watchdogKilled, []phase{holding}},
	{callerKilled, []phase{waiting}},
	{shortOutage, always},
	{longOutage, []phase{holding}},
	{tokensExpire, []phase{holding}},
}

// A detachedPlan runs one recipe into one fault. Every plan first waits for its lock.
type detachedPlan struct {
	form        form
	fault       fault
	phase       phase
	shell       string
	wrapper     string // the command line of the first work
	ttl         time.Duration
	olderGitLab bool
}

func drawDetachedPlan(f form, kind int, seed uint64) detachedPlan {
	r := rand.New(rand.NewPCG(seed, 0))
	wrappers := []string{"./work", "{ ./work & wait $!; }", "./work.sh", "timeout 3600 ./work"}
	if _, err := exec.LookPath("runuser"); err == nil && os.Getuid() == 0 {
		wrappers = append(wrappers, "runuser -m -u root -- ./work", "su -m root -c ./work")
	}
	if f == inGitLab { // its shell survives SIGTERM, so other process groups would get theirs only much later
		wrappers = wrappers[:3]
	}
	phases := detachedFaults[kind].phases
	p := detachedPlan{
		form: f, fault: detachedFaults[kind].fault, phase: phases[r.IntN(len(phases))],
		shell: []string{"bash", "dash"}[r.IntN(2)], wrapper: wrappers[r.IntN(len(wrappers))], ttl: time.Hour,
		olderGitLab: r.IntN(2) == 0,
	}
	if p.fault == longOutage {
		p.ttl = 8 * time.Second
	}
	return p
}

func (p detachedPlan) harmless() bool {
	return slices.Contains([]fault{noFault, watchdogKilled, shortOutage, tokensExpire}, p.fault)
}

// endsWithContainer reports whether all processes are killed as soon as the job's shell has exited.
func (p detachedPlan) endsWithContainer() bool {
	return p.form == inGitLab && p.phase == holding && p.fault != ownerKilled && p.fault != holderKilled
}

func TestDetachedRecipes(t *testing.T) {
	testsize.Slow(t)
	shared := newSite(t, 1)
	var running sync.WaitGroup
	defer running.Wait()
	slots := make(chan struct{}, atOnce/2)
	seed := uint64(0)
	for range *detachedRounds {
		for _, f := range []form{inScript, inGitLab, inAction} {
			for kind := range detachedFaults {
				seed++
				plan, name := drawDetachedPlan(f, kind, seed), fmt.Sprint(f, "/", detachedFaults[kind].fault, "/", seed)
				slots <- struct{}{}
				running.Go(func() {
					defer func() { <-slots }()
					t.Run(name, func(t *testing.T) { plan.run(t, shared) })
				})
			}
		}
	}
}

// detachedTrial is the run of a detachedPlan.
type detachedTrial struct {
	pipeline
	plan detachedPlan
}

func (p detachedPlan) run(t *testing.T, shared *site) {
	t.Logf("%+v", p)
	if _, err := exec.LookPath("node"); err != nil && p.form == inAction {
		t.Skip("SKIPPED: the action needs Node.js")
	}
	tr := p.start(t, shared)
	for !tr.reachPhase() { // only a short lease can end that early, on a slow machine
		if p.ttl *= 2; p.ttl > never {
			t.Fatalf("the job has ended before it was %s", p.phase)
		}
		tr = p.start(t, shared)
	}
	tr.disturb()
	tr.judge()
	for _, f := range tr.flaws {
		t.Error(f)
	}
}

func (p detachedPlan) start(t *testing.T, shared *site) detachedTrial {
	tr := detachedTrial{plan: p}
	tr.trial = &trial{t: t, site: shared, work: listenForWork(t), patience: never, pause: pause}
	var env []string
	switch p.fault {
	case shortOutage, longOutage:
		tr.site = newSite(t, 1)
	case tokensExpire:
		tr.github = newGitHubSite(t, 2*time.Second)
		tr.site, env = tr.github.site, tr.github.env
	}
	tr.lock = fmt.Sprint("lock", locks.Add(1))
	if p.form == inAction {
		phone := client.SlotSpec{Name: "pixel", Attributes: map[string]string{"os": "android"}}
		_, err := tr.site.client.ApplyInventory(t.Context(), tr.lock, []client.SlotSpec{phone})
		check(t, err)
	}
	blocker, err := tr.site.client.Lock(t.Context(), tr.lock)
	check(t, err)
	tr.unblock = sync.OnceFunc(func() { check(t, blocker.Unlock(t.Context())) })
	dir := tr.workspace()
	text, more := tr.script(dir)
	isJenkins := func(v string) bool { return strings.HasPrefix(v, "JENKINS_URL=") }
	env = slices.Concat(slices.DeleteFunc(tr.environment(dir, ""), isJenkins), env, more)
	tr.runner = &runner{shell: p.shell, dir: dir, env: env}
	tr.runner.start(t, script(text))
	t.Cleanup(func() {
		tr.runner.killRemaining()
		tr.cleanUp()
	})
	return tr
}

// script returns the manual's recipe with two works in the place of its own. The second needs a new lock.
func (tr detachedTrial) script(dir string) (text string, env []string) {
	t, p := tr.t, tr.plan
	const second = `dlm lock "$DLM_LOCK/inner" -- ./work`
	flags := fmt.Sprintf("%s --detach --ttl %v", tr.lock, p.ttl)
	if tr.github != nil {
		flags += " --audience " + audience
	}
	switch p.form {
	case inScript:
		block := readSection(t, "docs/cli.md", "Hold a lock in a script").block("--detach")
		text = strings.NewReplacer("nightly --detach", flags, "./report.sh", p.wrapper+" && "+second).Replace(block)
		if tr.github != nil { // a step may only call such a script
			return p.shell + ` -c "$SCRIPT" || exit`, []string{"SCRIPT=" + text}
		}
		return text, nil
	case inGitLab:
		var job struct {
			Before []string `yaml:"before_script"`
		}
		readSection(t, "docs/pipelines.md", "Hold a lock in a GitLab job").yaml("--detach", &job)
		lines := strings.Replace(strings.Join(append(job.Before, p.wrapper, second), "\n"), "staging --detach", flags, 1)
		start := `(trap 'exit 1' TERM; eval "$GITLAB_SCRIPT") </dev/null`
		if p.olderGitLab {
			start = `: | eval "$GITLAB_SCRIPT"`
		}
		return "trap 'exit 1' TERM\nset -e\n" + start + "\nexit 0", []string{"GITLAB_SCRIPT=export GITLAB_CI=true\n" + lines}
	}
	step := manualsAction(t, tr.lock)
	step.With["ttl"] = p.ttl.String()
	if tr.github == nil {
		delete(step.With, "audience")
	}
	steps, err := json.Marshal([]workflowStep{step, {Run: `test "$DLM_SLOT_NAME" = pixel; ` + p.wrapper}, {Run: second}})
	check(t, err)
	self, err := os.Executable()
	check(t, err)
	check(t, os.Symlink(self, filepath.Join(dir, workerName)))
	return "exec ./" + workerName, []string{envWorkflow + "=" + string(steps), "GITHUB_WORKSPACE=" + dir + "/shop/shop"}
}

// manualsAction returns the manual's step, for a lock and with the action's directory.
func manualsAction(t *testing.T, lock string) workflowStep {
	var job struct{ Steps []workflowStep }
	readSection(t, "docs/pipelines.md", "Hold a lock in a GitHub job").yaml("dlm/action", &job)
	step := job.Steps[slices.IndexFunc(job.Steps, func(s workflowStep) bool { return strings.Contains(s.Uses, "dlm/action") })]
	dir, err := filepath.Abs(filepath.Join(*manual, "action"))
	check(t, err)
	step.Uses, step.With["lock"] = dir, lock
	return step
}

func (tr detachedTrial) reachPhase() bool {
	reaches := func(condition func() bool) bool {
		eventually(tr.t.Context(), func() bool { return condition() || isClosed(tr.runner.ended) })
		return condition()
	}
	if !reaches(func() bool { return len(tr.state().GetWaiters()) > 0 }) {
		return false
	}
	if tr.plan.fault == tokensExpire {
		tr.expireTokens(nil, "")
	}
	if tr.plan.phase == waiting {
		return true
	}
	tr.unblock()
	return reaches(func() bool { return isClosed(tr.work.started) })
}

func (tr detachedTrial) disturb() {
	p := tr.plan
	code, stopsWork := tr.inject()
	if p.phase == waiting {
		ignoresSignal := p.form == inGitLab && p.fault == termToShell // as with any command in a subshell
		if !p.harmless() && !ignoresSignal {
			tr.await(tr.runner.ended)
		}
		tr.unblock()
		if tr.await(tr.runner.gone, tr.work.started); !isClosed(tr.work.started) {
			return
		}
		if !p.harmless() && !ignoresSignal {
			tr.found(startsCancelled)
		}
	}
	if stopsWork && p.phase == holding {
		tr.await(tr.work.signalled, tr.work.stopped)
	}
	waitAtMost(pause, tr.work.stopped)
	if p.fault != longOutage {
		tr.checkOverlap()
	}
	tr.work.end(code)
}

// inject brings the fault about. It returns the code with which the work ends, and whether dlm must signal it.
func (tr detachedTrial) inject() (code int, stopsWork bool) {
	t, p := tr.t, tr.plan
	const terminated = 128 + int(syscall.SIGTERM)
	isHolder := func(args []string) bool { return args[0] == "dlm-detached" }
	switch {
	case p.fault == workFails:
		return 3, false
	case p.fault == revoked && p.phase == waiting:
		check(t, tr.site.client.RevokeSession(t.Context(), tr.state().GetWaiters()[0].GetSession()))
	case p.fault == revoked:
		_, err := tr.site.client.Revoke(t.Context(), tr.lock)
		check(t, err)
		return 0, true // even a work that succeeds must not hide the loss
	case p.fault == ownerKilled:
		check(t, syscall.Kill(tr.owner(), syscall.SIGKILL))
	case p.fault == holderKilled:
		tr.kill(func(args []string) bool { return isHolder(args) && slices.Contains(args, "lock") })
		return terminated, true
	case p.fault == watchdogKilled:
		tr.kill(func(args []string) bool { return isHolder(args) && !slices.Contains(args, "lock") })
	case p.fault == callerKilled:
		tr.kill(func(args []string) bool { return filepath.Base(args[0]) == "dlm" })
	case p.fault == shortOutage:
		check(t, tr.site.cluster.Kill(0))
		check(t, tr.site.cluster.Start(0))
	case p.fault == longOutage:
		check(t, tr.site.cluster.Kill(0))
		return terminated, true
	case p.fault == tokensExpire:
		tr.expireTokens(nil, "")
	case p.fault.cancels() && p.form == inAction:
		tr.runner.cancel(syscall.SIGINT, false)
		return terminated, true
	case p.fault.cancels():
		tr.trial.fault, tr.trial.phase = p.fault, p.phase
		tr.cancel()
		return 128 + int(p.fault.signal()), false
	}
	return 0, false
}

// owner returns the process that the lock's label names.
func (tr detachedTrial) owner() int {
	label := ""
	if waiters := tr.state().GetWaiters(); len(waiters) > 0 {
		label = waiters[0].GetLabel()
	} else {
		label = tr.state().GetHolders()[0].GetLabel()
	}
	pid, err := strconv.Atoi(label[strings.LastIndexByte(label, '/')+1:])
	check(tr.t, err)
	return pid
}

// kill kills the job's process whose arguments match.
func (tr detachedTrial) kill(matches func(args []string) bool) {
	dirs, _ := filepath.Glob("/proc/[0-9]*")
	for _, dir := range dirs {
		env, _ := os.ReadFile(dir + "/environ")
		args, _ := os.ReadFile(dir + "/cmdline")
		if strings.Contains(string(env), tr.runner.tracking+"\x00") && matches(strings.Split(string(args), "\x00")) {
			pid, _ := strconv.Atoi(filepath.Base(dir))
			check(tr.t, syscall.Kill(pid, syscall.SIGKILL))
			return
		}
	}
	tr.t.Fatal("the job has no such process")
}

func (tr detachedTrial) judge() {
	p := tr.plan
	if !tr.await(tr.runner.ended) {
		return
	}
	if p.endsWithContainer() {
		tr.runner.killRemaining()
	}
	goesOn := p.form == inGitLab && p.fault == termToShell && (p.phase == waiting || tr.work.count() > 1)
	switch {
	case p.harmless() && (tr.runner.failed || tr.work.count() != 2):
		tr.found(givesUp)
	case p.harmless(), goesOn:
	case !tr.runner.failed:
		tr.found(hidesFailure)
	case tr.work.count() > 1 && p.fault != revoked: // until its release, a revoked hold still keeps others out
		tr.found(startsCancelled)
	}
	// A waiter that is killed stays in the queue for its TTL, and an outage keeps the release from the server.
	mayStay := p.fault == longOutage || p.fault == holderKilled && p.phase == waiting
	if !mayStay && !eventually(tr.t.Context(), tr.isFree) {
		tr.found(leavesLock)
	}
}
