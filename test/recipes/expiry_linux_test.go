package recipes

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"dlm/test/kit/testsize"
)

var expirySeeds = flag.Uint64("expiry-seeds", 2, "how many plans of expiring tokens each recipe meets")

// pipelineRecipes has the recipes that run with GitHub's tokens. A test makes each wait for its first lock,
// whose name is the recipe's lock with this suffix.
var pipelineRecipes = map[string]string{"github": "", "step": "", "urgent": "/normal", "newest": "", "steps": ""}

// An expiryPlan says when a job's tokens expire. They always do while it waits.
type expiryPlan struct {
	life time.Duration
	// These are the statuses with which GitHub fails at the job's start, and after each expiry.
	atStart, whileWaiting, whileWorking []int
	expiresInWork                       bool
	// abandoned makes the step that always runs wait for the work, as in a cancelled container job.
	abandoned bool
}

func drawExpiryPlan(seed uint64) expiryPlan {
	r := rand.New(rand.NewPCG(seed, 0))
	failures := func() (statuses []int) {
		for range r.IntN(3) {
			statuses = append(statuses, []int{http.StatusTooManyRequests, 500, 503}[r.IntN(3)])
		}
		return statuses
	}
	return expiryPlan{
		life:    time.Duration(2+r.IntN(4)) * time.Second,
		atStart: failures(), whileWaiting: failures(), whileWorking: failures(),
		expiresInWork: seed%2 == 1 || r.IntN(2) == 0,
		abandoned:     seed%2 == 1,
	}
}

// A pipeline is a recipe's job on GitHub.
type pipeline struct {
	*trial
	github *githubSite
}

// lastStep is the stepParameter of the step that always runs.
const lastStep = "last"

// startPipeline returns once the job waits for a lock, which unblock releases.
func startPipeline(t *testing.T, s *githubSite, name string, j job, env ...string) pipeline {
	tr := &trial{recipe: recipeNamed(name), t: t, site: s.site, work: listenForWork(t)}
	tr.lock = fmt.Sprint("lock", locks.Add(1))
	blocked := tr.lock + pipelineRecipes[name]
	blocker, err := s.client.Lock(t.Context(), blocked)
	check(t, err)
	tr.unblock = func() { check(t, blocker.Unlock(t.Context())) }
	if j.always != "" {
		j.always = `ACTIONS_ID_TOKEN_REQUEST_URL="$ACTIONS_ID_TOKEN_REQUEST_URL&` + stepParameter + "=" + lastStep + "\"\n" + j.always
	}
	dir := tr.workspace()
	tr.runner = &runner{shell: "bash", dir: dir, env: slices.Concat(tr.environment(dir, ""), s.env, env)}
	tr.runner.start(t, j.renamed(tr.recipe.lock, tr.lock).edited(withLongTTL))
	t.Cleanup(tr.cleanUp)
	p := pipeline{tr, s}
	p.require("it waits", func() bool {
		info, err := s.client.GetLock(t.Context(), blocked)
		check(t, err)
		return len(info.GetWaiters()) > 0
	})
	return p
}

// require waits for something that must happen before the job ends.
func (p pipeline) require(what string, reached func() bool) {
	p.t.Helper()
	done := false
	eventually(p.t.Context(), func() bool {
		done = reached()
		return done || isClosed(p.runner.gone)
	})
	if !done {
		p.t.Fatalf("the job has ended or hangs before %s", what)
	}
}

func (p pipeline) tokenFiles() []string {
	files, err := filepath.Glob(runnerTemp(p.runner.dir) + "/dlm-token-*/token")
	check(p.t, err)
	return files
}

// expireTokens returns when the steps have new tokens, also in their files.
func (p pipeline) expireTokens(failures []int, steps ...string) {
	p.t.Helper()
	p.github.expireTokens(failures...)
	for _, step := range steps {
		p.require("it renews its token", func() bool { return p.github.hasRenewed(step) })
	}
	for _, file := range p.tokenFiles() {
		p.require("its token file is fresh", func() bool { return p.github.admits(file) })
	}
}

// completes lets the job do its work, and reports whether it then succeeds and frees the lock.
func (p pipeline) completes() bool {
	waitAtMost(never, p.work.started, p.runner.gone)
	if !isClosed(p.work.started) {
		return false
	}
	p.work.end(0)
	return waitAtMost(never, p.runner.gone) && !p.runner.failed && p.isFree()
}

func TestPipelinesOutlastTheirTokens(t *testing.T) {
	testsize.Slow(t)
	manualsAudience := readGitHubJob(readSection(t, "docs/workloads.md", "GitHub Actions")).Env["DLM_AUDIENCE"]
	for name := range pipelineRecipes {
		for seed := uint64(1); seed <= *expirySeeds; seed++ {
			t.Run(fmt.Sprint(name, "/", seed), func(t *testing.T) {
				t.Parallel()
				plan, r := drawExpiryPlan(seed), recipeNamed(name)
				t.Logf("%+v", plan)
				s := newGitHubSite(t, plan.life)
				s.expireTokens(plan.atStart...)
				j := r.load(t)
				plan.abandoned = plan.abandoned && j.always != ""
				startPipeline(t, s, name, j, "DLM_AUDIENCE="+manualsAudience).follow(plan)
			})
		}
	}
}

func (p pipeline) follow(plan expiryPlan) {
	t := p.t
	p.expireTokens(plan.whileWaiting, "")
	p.unblock()
	p.require("it works", func() bool { return isClosed(p.work.started) })
	const url = "https://ci.example/acme/shop/actions/runs/" + build + " "
	if label := p.state().GetHolders()[0].GetLabel(); !strings.HasPrefix(label, url) {
		t.Errorf("the label %q does not name the build", label)
	}
	if len(p.tokenFiles()) == 0 {
		t.Error("the work has no token file")
	}
	steps := []string{""}
	if plan.abandoned {
		p.runner.abandon(false)
		p.require("its last step waits", p.stepIsQueued)
		steps = append(steps, lastStep)
	}
	if plan.expiresInWork {
		p.expireTokens(plan.whileWorking, steps...)
	}
	p.checkOverlap()
	p.work.end(0)
	if !waitAtMost(never, p.runner.gone) {
		t.Fatal(hangs)
	}
	if p.runner.failed && !plan.abandoned {
		p.found(givesUp)
	}
	if !p.isFree() {
		p.found(leavesLock)
	}
	for _, f := range p.flaws {
		t.Error(f)
	}
	if left, _ := filepath.Glob(runnerTemp(p.runner.dir) + "/dlm-token-*"); len(left) > 0 {
		t.Errorf("the job has left %v", left)
	}
	if output := p.runner.output.String(); strings.Contains(output, "eyJ") || strings.Contains(output, "secret") {
		t.Error("the job has printed a token")
	}
}

// lastReleasesJob returns a recipe of the last release. On GitHub, its first step fetches the token with
// curl, as that release's manual shows.
func lastReleasesJob(t *testing.T, name string) job {
	r := recipeNamed(name)
	j := r.read(readSection(t, lastManual, r.heading))
	if name == "github" || name == "gitlab" {
		return j
	}
	fetch, _, _ := strings.Cut(lastReleasesJob(t, "github").steps[0], "exec dlm lock")
	j.steps[0] = fetch + j.steps[0]
	return j.edited(func(script string) string {
		if script == "" {
			return ""
		}
		return `export DLM_TOKEN_FILE="$RUNNER_TEMP/dlm.token"` + "\n" + script
	})
}

func TestRecipesOfTheLastReleaseWork(t *testing.T) {
	testsize.Slow(t)
	needPrograms(t)
	s := newGitHubSite(t, time.Hour)
	token := s.job.Issuer.Token(s.job.Subject, audience, s.date(), s.date().Add(time.Hour))
	for _, name := range []string{"step", "urgent", "newest", "steps", "github", "gitlab"} {
		t.Run(name, func(t *testing.T) {
			p := startPipeline(t, s, name, lastReleasesJob(t, name), "ID_TOKEN="+token)
			p.unblock()
			if !p.completes() {
				t.Error(givesUp)
			}
		})
	}
}

// Without an audience, the recipes that start new work after their wait fail, and the harness notices.
func TestHarnessRejectsATokenThatNobodyRenews(t *testing.T) {
	testsize.Slow(t)
	needPrograms(t)
	for _, name := range []string{"urgent", "newest", "steps"} {
		t.Run(name, func(t *testing.T) {
			s := newGitHubSite(t, time.Hour)
			p := startPipeline(t, s, name, lastReleasesJob(t, name))
			s.expireTokens()
			p.unblock()
			if p.completes() {
				t.Error("the job has completed with an expired token")
			}
			if !isClosed(p.runner.gone) || !strings.Contains(p.runner.output.String(), "expired") {
				t.Error("the job has not failed because of its token")
			}
		})
	}
}
