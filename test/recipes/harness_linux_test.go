package recipes

import (
	"flag"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"dlm/test/kit/testsize"
)

var patience = flag.Duration("patience", never, "how long a recipe may take to react")

const (
	pause  = 300 * time.Millisecond
	atOnce = 12 // trials mostly wait, so more run at once than -parallel allows
)

func TestRecipes(t *testing.T) {
	testsize.Slow(t)
	for _, f := range slices.Concat(commonFaults, specialFaults) {
		t.Run(string(f), func(t *testing.T) {
			members := 1
			if f == leaderKilled {
				members = 3
			}
			s := newSite(t, members)
			if config := manualsNginx(t); config != "" && nginxProgram() != "" {
				s.startNginx(t, config)
			}
			if f == leaderKilled {
				runThroughOneFailover(t, s, trialsOf(t, f))
			} else {
				runTrials(t, s, trialsOf(t, f))
			}
		})
	}
}

// The quick suite only checks that the manual still has each recipe, with its lock and its caveats.
func TestManualHasTheRecipes(t *testing.T) {
	for _, r := range recipes {
		if j := r.load(t); !strings.Contains(j.steps[0], r.lock) {
			t.Errorf("%s does not take the lock %s:\n%s", r.name, r.lock, j.steps[0])
		}
	}
}

func trialsOf(t *testing.T, f fault) (all []*trial) {
	for _, r := range recipes {
		j := r.load(t)
		for _, shell := range j.shells() {
			for _, p := range r.phases {
				if r.meets(f) && f.appliesTo(p) {
					all = append(all, &trial{recipe: r, job: j, shell: shell, phase: p, fault: f, patience: *patience, pause: pause})
				}
			}
		}
	}
	return all
}

// judge runs a trial as a subtest.
func judge(t *testing.T, s *site, tr *trial) {
	t.Run(tr.String(), func(t *testing.T) {
		if tr.recipe.viaNginx && s.proxy == "" {
			t.Skip("SKIPPED: nginx is not installed (Debian: apt-get install nginx)")
		}
		for _, f := range tr.run(t, s) {
			if tr.recipe.excuses(f, tr.fault, tr.phase) {
				t.Logf("as the manual says, %s", f)
			} else {
				t.Error(f)
			}
		}
	})
}

func runTrials(t *testing.T, s *site, trials []*trial) {
	var running sync.WaitGroup
	slots := make(chan struct{}, atOnce)
	for _, tr := range trials {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			judge(t, s, tr)
		})
	}
	running.Wait()
}

// runThroughOneFailover brings the trials to their phases one by one, and then kills the leader.
func runThroughOneFailover(t *testing.T, s *site, trials []*trial) {
	var running sync.WaitGroup
	defer running.Wait()
	failedOver := make(chan struct{})
	defer close(failedOver)
	for _, tr := range trials {
		ready := make(chan struct{})
		reportReady := sync.OnceFunc(func() { close(ready) })
		tr.killLeader = func() {
			reportReady()
			<-failedOver
		}
		running.Go(func() {
			defer reportReady() // also if the trial fails early, or is not selected
			judge(t, s, tr)
		})
		<-ready
	}
	s.killLeader(t)
}

// Each part that the manual says to keep is needed, and the harness notices its absence.
func TestHarnessRejectsWeakerRecipes(t *testing.T) {
	testsize.Slow(t)
	s := newSite(t, 1)
	const signalTrap, buildLock = `trap .* HUP INT TERM`, `dlm lock \S+ -- `
	for _, c := range []struct {
		recipe, without, shell string
		phase                  phase
		fault                  fault
		want                   flaw
	}{
		{"script", signalTrap, "bash", holding, termToShell, overlap},
		{"script", signalTrap, "dash", holding, termToGroup, leavesLock},
		{"script", `dlm (renew|append).*| \|\| exit \$\?`, "dash", holding, revoked, hidesFailure},
		{"github", `exec `, "bash", waiting, githubInTime, startsCancelled},
		{"github-0.12", `trap .*`, "bash", signingIn, githubInTime, startsCancelled},
		{"steps", buildLock, "bash", holding, noSignal, overlap},
		{"steps", buildLock, "bash", waiting, noSignal, leavesLock},
		{"steps", buildLock, "dash", holding, repeated, overlap},
		{"steps-script", buildLock, "dash", holding, termToShell, overlap},
		{"steps", `exec `, "bash", waiting, githubKills, leavesLock},
		{"lock.sh", signalTrap, "bash", holding, termToShell, overlap},
	} {
		r := recipeNamed(c.recipe)
		r.onSignal = later // so that nothing waits for a signal that cannot arrive
		part := regexp.MustCompile(c.without)
		weaker := r.load(t).edited(func(script string) string { return part.ReplaceAllString(script, "") })
		tr := &trial{recipe: r, job: weaker, shell: c.shell, phase: c.phase, fault: c.fault, patience: never, pause: pause}
		if c.want == overlap {
			tr.pause = never // it ends with the shell
		}
		t.Run(tr.String()+"/"+string(c.fault), func(t *testing.T) {
			if got := tr.run(t, s); !slices.Contains(got, c.want) {
				t.Errorf("without %s, the flaws are %q, want %q", c.without, got, c.want)
			}
		})
	}
}

// Followers close the connections of waiting requests when their leader dies. nginx must not take
// that for their own failure.
func TestNginxServesAfterAFailover(t *testing.T) {
	testsize.Slow(t)
	if nginxProgram() == "" {
		t.Skip("SKIPPED: nginx is not installed (Debian: apt-get install nginx)")
	}
	// A member that nginx has given up on stays out, however slow the test is.
	config := strings.ReplaceAll(manualsNginx(t), ".example:50051", ".example:50051 fail_timeout=1h")
	if config == "" {
		t.FailNow()
	}
	if status := statusAfterFailover(t, config); status != http.StatusOK {
		t.Errorf("with the manual's configuration, nginx responds with %d", status)
	}
	if status := statusAfterFailover(t, strings.ReplaceAll(config, " max_fails=0", "")); status != http.StatusBadGateway {
		t.Errorf("without max_fails=0, nginx responds with %d: the test no longer shows why it is needed", status)
	}
}

// statusAfterFailover kills the leader while requests wait at every member, and then sends another.
func statusAfterFailover(t *testing.T, config string) int {
	s := newSite(t, 3)
	s.startNginx(t, config)
	_, err := s.client.Lock(t.Context(), "busy")
	check(t, err)
	status := func(path string) int {
		response, err := http.Post("http://"+s.proxy+path, "application/json", strings.NewReader("{}"))
		if err != nil {
			return 0
		}
		_, _ = io.Copy(io.Discard, response.Body)
		_ = response.Body.Close()
		return response.StatusCode
	}
	const waiters = 6
	var waiting sync.WaitGroup
	for range waiters {
		waiting.Go(func() { status("/v1/locks/busy/acquire") })
	}
	answered := make(chan struct{})
	go func() {
		waiting.Wait()
		close(answered)
	}()
	allWait := func() bool {
		info, _ := s.client.GetLock(t.Context(), "busy")
		return len(info.GetWaiters()) >= waiters || isClosed(answered)
	}
	eventually(t.Context(), allWait)
	s.killLeader(t)
	<-answered
	last := 0
	eventually(t.Context(), func() bool { // 503 is a member that does not know the new leader yet
		last = status("/v1/sessions")
		return last != http.StatusServiceUnavailable
	})
	return last
}
