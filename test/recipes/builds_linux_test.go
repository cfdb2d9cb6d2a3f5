package recipes

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"dlm/client"
	"dlm/test/kit/testsize"
)

// A contest is several jobs that run one recipe on the same lock.
type contest struct {
	t      *testing.T
	site   *site
	recipe recipe
	job    job
	lock   string
	jobs   map[string]*trial
}

func newContest(t *testing.T, s *site, recipeName string) *contest {
	c := &contest{t: t, site: s, recipe: recipeNamed(recipeName), jobs: map[string]*trial{}}
	c.job, c.lock = c.recipe.load(t), fmt.Sprint("lock", locks.Add(1))
	return c
}

// start runs a job with further variables. Its name is its label.
func (c *contest) start(name string, env ...string) *trial {
	tr := &trial{recipe: c.recipe, t: c.t, site: c.site, lock: c.lock, work: listenForWork(c.t)}
	dir := tr.workspace()
	tr.runner = &runner{shell: "bash", dir: dir, env: slices.Concat(tr.environment(dir, ""), env, []string{"BUILD_URL=" + name})}
	tr.runner.start(c.t, c.job.renamed(c.recipe.lock, c.lock))
	c.t.Cleanup(tr.cleanUp)
	c.jobs[name] = tr
	return tr
}

func (c *contest) await(what string, reached func() bool) {
	c.t.Helper()
	if !eventually(c.t.Context(), reached) {
		c.t.Fatalf("still waiting until %s", what)
	}
}

// queued returns the number of a lock's holders and waiters.
func (c *contest) queued(lock string) int {
	info, err := c.site.client.GetLock(c.t.Context(), lock)
	check(c.t, err)
	return len(info.GetHolders()) + len(info.GetWaiters())
}

func (c *contest) awaitQueue(lock string, length int) {
	c.t.Helper()
	c.await(fmt.Sprintf("%d jobs hold or await %s", length, lock), func() bool { return c.queued(lock) == length })
}

// working returns the jobs whose work has begun and not ended.
func (c *contest) working() (names []string) {
	for name, tr := range c.jobs {
		if isClosed(tr.work.started) && tr.work.runs() {
			names = append(names, name)
		}
	}
	return names
}

// wantTurn waits for the next work, which must be that job's alone.
func (c *contest) wantTurn(name string) *trial {
	c.t.Helper()
	c.await(name+" works", func() bool { return len(c.working()) > 0 })
	if got := c.working(); !slices.Equal(got, []string{name}) {
		c.t.Fatalf("the jobs %v work, want %s", got, name)
	}
	return c.jobs[name]
}

func (c *contest) awaitEnd(tr *trial) {
	c.t.Helper()
	c.await("the job has ended", func() bool { return isClosed(tr.runner.gone) })
}

func (c *contest) finish(tr *trial, code int) {
	tr.work.end(code)
	c.awaitEnd(tr)
}

// wantNoWork waits for the end of a job that must not work.
func (c *contest) wantNoWork(name string, fails bool) {
	c.t.Helper()
	tr := c.jobs[name]
	waitAtMost(never, tr.runner.gone, tr.work.started)
	if isClosed(tr.work.started) || !isClosed(tr.runner.gone) {
		c.t.Fatalf("%s has not ended without its work", name)
	}
	if tr.runner.failed != fails {
		c.t.Errorf("%s has failed: %t, want %t", name, tr.runner.failed, fails)
	}
}

// endings are the ways in which the work of a job that holds the lock can end, while others wait.
var endings = map[string]func(*contest, *trial){
	"success": func(c *contest, tr *trial) { c.finish(tr, 0) },
	"failure": func(c *contest, tr *trial) { c.finish(tr, 3) },
	"cancelled": func(c *contest, tr *trial) {
		c.stopSlowly(tr, syscall.SIGTERM)
	},
	"dlm-killed": func(c *contest, tr *trial) {
		c.stopSlowly(tr, syscall.SIGKILL)
	},
	"runner-dies": func(c *contest, tr *trial) {
		tr.runner.killRemaining()
		c.awaitEnd(tr)
		c.expire(c.lock)
		c.expire(c.lock + "/normal")
	},
	"leader-killed": func(c *contest, tr *trial) {
		c.site.killLeader(c.t)
		c.finish(tr, 0)
	},
}

// expire stands in for the end of a dead holder's lease, which lasts an hour here.
func (c *contest) expire(lock string) {
	if c.queued(lock) > 0 {
		_, err := c.site.client.Revoke(c.t.Context(), lock, client.RevokeNow())
		check(c.t, err)
	}
}

// stopSlowly signals a job's dlm, and gives another job the time to start wrongly before the work ends.
func (c *contest) stopSlowly(tr *trial, sig syscall.Signal) {
	tr.runner.cancel(sig, false)
	c.await("the work gets a signal", func() bool { return isClosed(tr.work.signalled) })
	waitAtMost(pause, tr.work.stopped)
	if got := c.working(); len(got) > 1 {
		c.t.Fatalf("the jobs %v work at once", got)
	}
	c.finish(tr, 128+int(syscall.SIGTERM))
}

func forEachEnding(t *testing.T, recipeName string, run func(c *contest, end func(*contest, *trial))) {
	t.Parallel()
	for name, end := range endings {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			members := 1
			if name == "leader-killed" {
				members = 3
			}
			run(newContest(t, newSite(t, members), recipeName), end)
		})
	}
}

func TestUrgentJobsPassAndNobodyStarves(t *testing.T) {
	testsize.Slow(t)
	forEachEnding(t, "urgent", func(c *contest, end func(*contest, *trial)) {
		for _, class := range []string{"normal", "urgent"} {
			for i := 1; i <= 3; i++ {
				c.start(fmt.Sprint(class, i), "CLASS="+class)
				c.awaitQueue(c.lock+"/"+class, i)
				c.wantTurn("normal1")
			}
		}
		c.awaitQueue(c.lock, 2)
		c.jobs["urgent2"].runner.cancel(syscall.SIGTERM, false)
		c.wantNoWork("urgent2", true)

		end(c, c.jobs["normal1"])
		for _, name := range []string{"urgent1", "normal2", "urgent3"} {
			tr := c.wantTurn(name)
			c.awaitQueue(c.lock, 2) // the next of the other class has moved up
			c.finish(tr, 0)
		}
		c.finish(c.wantTurn("normal3"), 0)
		c.awaitQueue(c.lock, 0)
	})
}

func TestJobWithoutAClassDoesNotDeploy(t *testing.T) {
	testsize.Slow(t)
	c := newContest(t, newSite(t, 1), "urgent")
	c.start("job", "CLASS=")
	c.wantNoWork("job", true)
}

// queueBuild starts a build, and waits until it holds or awaits the lock.
func (c *contest) queueBuild(number string) *trial {
	before := c.queued(c.lock)
	tr := c.start(number, "BUILD="+number)
	c.awaitQueue(c.lock, before+1)
	return tr
}

func TestOnlyTheNewestBuildDeploys(t *testing.T) {
	testsize.Slow(t)
	forEachEnding(t, "newest", func(c *contest, end func(*contest, *trial)) {
		c.queueBuild("7")
		first := c.wantTurn("7")
		for _, number := range []string{"9", "8", "11", "10"} { // as text, 9 would be the highest
			c.queueBuild(number)
		}
		end(c, first)
		c.finish(c.wantTurn("11"), 0)
		c.start("10 again", "BUILD=10")
		for _, name := range []string{"9", "8", "10", "10 again"} {
			c.wantNoWork(name, false)
		}
	})
}

func TestNoOlderBuildReplacesACancelledOne(t *testing.T) {
	testsize.Slow(t)
	c := newContest(t, newSite(t, 1), "newest")
	if s := readSection(t, c.recipe.page, c.recipe.heading); !s.says("is cancelled, no older one deploys instead") {
		t.Error("the manual does not say that a cancelled build supersedes the older ones")
	}
	c.queueBuild("1")
	first := c.wantTurn("1")
	c.queueBuild("2")
	c.queueBuild("3").runner.cancel(syscall.SIGTERM, false)
	c.wantNoWork("3", true)
	c.finish(first, 0)
	c.wantNoWork("2", false)
	c.start("3 again", "BUILD=3")
	c.finish(c.wantTurn("3 again"), 0)
}

// A build that cannot record its number, or read those of the others, must fail.
func TestBuildDoesNotDeployBlindly(t *testing.T) {
	testsize.Slow(t)
	c := newContest(t, newSite(t, 1), "newest")
	for _, number := range []string{"", "jenkins-shop-7"} {
		c.start(number, "BUILD="+number)
		c.wantNoWork(number, true)
	}
	blocker := c.block(c.lock)
	c.queueBuild("1")
	file := c.block(c.lock + ".builds")
	check(t, file.Delete(t.Context(), c.lock+".builds"))
	check(t, blocker.Unlock(t.Context()))
	c.wantNoWork("1", true)
}

func (c *contest) block(lock string) *client.Lock {
	l, err := c.site.client.Lock(c.t.Context(), lock)
	check(c.t, err)
	return l
}

// bash goes on after SIGINT if the command that it waits for succeeds.
func TestBuildThatIsCancelledDuringItsAppendDoesNotDeploy(t *testing.T) {
	testsize.Slow(t)
	s := newSite(t, 1)
	cancelled := func(edit func(string) string) *contest {
		c := newContest(t, s, "newest")
		c.job = c.job.edited(edit)
		blocker := c.block(c.lock + ".builds")
		tr := c.start("1")
		c.awaitQueue(c.lock+".builds", 2)
		c.await("the shell waits", tr.runner.stepSleeps)
		tr.runner.cancel(syscall.SIGINT, false)
		check(t, blocker.Unlock(t.Context()))
		return c
	}
	cancelled(strings.Clone).wantNoWork("1", true)
	trap := regexp.MustCompile(`trap .*`)
	cancelled(func(script string) string { return trap.ReplaceAllString(script, "") }).wantTurn("1")
}
