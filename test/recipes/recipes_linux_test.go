package recipes

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// A recipe is a way to hold a lock that the manual shows.
type recipe struct {
	name          string
	page, heading string
	lock          string // each run replaces it with a name of its own
	read          func(section) job

	onSignal  reaction
	stopsWork bool // a revocation makes it signal its work
	phases    []phase
	special   []fault // those of specialFaults that it meets
	viaNginx  bool
	caveats   []caveat
	caveatsIn string // the heading of an earlier section that states them for this recipe too
}

// A job is the scripts of a recipe. Each runs in a shell of its own.
type job struct {
	steps  []string // until one fails or the job is cancelled
	always string
}

func script(text string) job { return job{steps: []string{text}} }

// reaction is what a recipe does about a signal that only its shell gets.
type reaction int

const (
	forwards reaction = iota // the shell has become the command, which ends a wait and signals the work
	later                    // the current command goes on
)

// A caveat is a flaw that a recipe cannot avoid, with the sentence beside the recipe that says so.
type caveat struct {
	says   string
	flaws  []flaw
	faults []fault // nil for all
	phase  phase   // "" for all
}

var (
	always     = []phase{waiting, holding}
	shellAlone = []fault{termToShell, githubInTime, githubKills}
)

func whenKilled(says string) caveat {
	return caveat{says: says, flaws: []flaw{leavesLock}, faults: []fault{githubKills}}
}

// inContainer excuses a single step that gets no signal, and is killed later.
func inContainer(says string) caveat {
	return caveat{says: says, flaws: []flaw{startsCancelled, leavesLock}, faults: []fault{noSignal}}
}

var stepCaveats = []caveat{
	whenKilled("A dead runner's lock expires after 30 s"),
	inContainer("In a GitHub job with `container:`, which gets no signal, it can even with `exec`"),
}

var recipes = []recipe{
	{
		name: "command", page: "docs/cli.md", heading: "Run a command under a lock", lock: "nightly-report",
		read:     func(s section) job { return script(s.command("./report.sh")) },
		onSignal: later, stopsWork: true, phases: always,
		caveats: []caveat{{
			says:  "A signal to the calling shell alone does not reach `dlm`",
			flaws: []flaw{startsCancelled, hidesFailure, leavesLock}, faults: shellAlone,
		}},
	},
	{
		name: "script", page: "docs/cli.md", heading: "Hold a lock without a process", lock: "nightly",
		read:     func(s section) job { return script(s.block("dlm acquire")) },
		onSignal: later, phases: always,
		caveats: []caveat{
			whenKilled("killed with SIGKILL leaves the lock until its TTL expires"),
			{"So can a signal to its shell alone while it waits", []flaw{leavesLock}, shellAlone, waiting},
		},
	},
	{
		name: "step", page: "docs/pipelines.md", heading: "Lock one step", lock: "deploy/shop",
		read:      func(s section) job { return script(s.command("dlm lock")) },
		stopsWork: true, phases: always, special: []fault{noSignal}, caveats: stepCaveats,
	},
	{
		name: "urgent", page: "docs/pipelines.md", heading: "Let an urgent job pass the queue", lock: "deploy/shop",
		read:      func(s section) job { return script(s.command("dlm lock")) },
		stopsWork: true, phases: always, special: []fault{noSignal}, caveats: stepCaveats, caveatsIn: "Lock one step",
	},
	{
		name: "newest", page: "docs/pipelines.md", heading: "Deploy only the newest build", lock: "deploy/shop",
		read:      func(s section) job { return script(s.block("dlm lock")) },
		stopsWork: true, phases: always, special: []fault{noSignal}, caveats: stepCaveats, caveatsIn: "Lock one step",
	},
	{
		name: "steps", page: "docs/pipelines.md", heading: "Hold a lock across steps", lock: "staging",
		read: stepsRecipe, phases: always, special: specialFaults,
	},
	{
		name: "steps-script", page: "docs/pipelines.md", heading: "Hold a lock across steps", lock: "staging",
		read: func(s section) job {
			return stepsRecipe(s).edited(strings.NewReplacer("./work", "./work.sh").Replace)
		},
		phases: []phase{holding}, special: specialFaults,
	},
	{
		name: "terraform", page: "docs/pipelines.md", heading: "Terraform and OpenTofu", lock: "tf/network",
		read:      func(s section) job { return script(s.command("dlm lock")) },
		stopsWork: true, phases: always, special: []fault{noSignal},
		caveats: []caveat{
			whenKilled("its lock can stay for the TTL"),
			inContainer("It can still start to apply, and is killed with the container"),
		},
	},
	{
		name: "github", page: "docs/workloads.md", heading: "GitHub Actions", lock: "deploy/shop",
		read: githubRecipe, stopsWork: true, phases: always, special: []fault{noSignal}, caveats: githubCaveats,
	},
	{
		name: "github-0.12", page: lastManual, heading: "GitHub Actions", lock: "deploy/shop",
		read: githubRecipe, stopsWork: true, phases: []phase{signingIn}, special: []fault{noSignal}, caveats: githubCaveats,
	},
	{
		name: "gitlab", page: "docs/workloads.md", heading: "GitLab", lock: "deploy/shop",
		read: func(s section) job {
			var jobs map[string]struct {
				Script []string
				After  []string `yaml:"after_script"`
			}
			s.yaml("id_tokens", &jobs)
			deploy := jobs["deploy"]
			return job{steps: []string{strings.Join(deploy.Script, "\n")}, always: strings.Join(deploy.After, "\n")}
		},
		stopsWork: true, phases: always,
		caveats: []caveat{whenKilled("the lock can stay for its TTL")},
	},
	{
		name: "cron", page: "docs/cron.md", lock: "nightly",
		read: func(s section) job {
			command := strings.SplitN(s.command("dlm lock"), " ", 6)[5]
			return script(strings.Replace(command, "/opt/", "./", 1))
		},
		onSignal: later, stopsWork: true, phases: []phase{holding}, // it never waits
		caveats: []caveat{
			{"Keeps the lock for a minute after the start", []flaw{leavesLock}, nil, holding},
			{"To cancel a run, signal `dlm` or its process group", []flaw{hidesFailure}, shellAlone, holding},
		},
	},
	{
		name: "cron-ping", page: "docs/cron.md", heading: "Notice a job that no longer runs", lock: "nightly",
		read: func(s section) job {
			command := strings.SplitN(s.command("dlm lock"), " ", 6)[5]
			// The trial's issuer answers any request, so it stands in for the monitor.
			local := strings.NewReplacer("/opt/", "./", "https://monitor.example/nightly", `"$ACTIONS_ID_TOKEN_REQUEST_URL"`)
			return script(local.Replace(command))
		},
		onSignal: later, stopsWork: true, phases: []phase{holding},
		caveats: []caveat{
			{"the lock is kept for a minute after the start", []flaw{leavesLock}, nil, holding},
			{"a signal to cron's shell alone lets the job finish", []flaw{hidesFailure}, shellAlone, holding},
		},
	},
	{
		name: "pass", page: "docs/http.md", heading: "Pass a lock to another process", lock: "export",
		read: passRecipe, phases: []phase{holding}, // it never waits
		caveats: []caveat{{
			says:  "a failover can make them fail, and leave the lock until its TTL expires",
			flaws: []flaw{givesUp, leavesLock}, faults: []fault{leaderKilled},
		}},
	},
	{
		name: "curl", page: "docs/http.md", heading: "Repeat a request", lock: "reports",
		read: curlRecipe, onSignal: later, phases: always, caveats: []caveat{curlKilled},
	},
	{
		name: "curl-nginx", page: "docs/http.md", heading: "Repeat a request", lock: "reports",
		read: curlRecipe, onSignal: later, phases: always, caveats: []caveat{curlKilled}, viaNginx: true,
	},
	{
		name: "lock.sh", page: "docs/http.md", heading: "Repeat a request", lock: "reports",
		read: func(s section) job {
			return script(strings.Replace(readFile(s.t, "examples/http/lock.sh"), "sleep 0.5", "./work || exit", 1))
		},
		onSignal: later, phases: always, caveats: []caveat{curlKilled},
	},
}

func recipeNamed(name string) recipe {
	return recipes[slices.IndexFunc(recipes, func(r recipe) bool { return r.name == name })]
}

// lastManual has the last release's recipes for pipelines.
const lastManual = "test/recipes/testdata/manual-0.12.txt"

var githubCaveats = []caveat{
	whenKilled("its lock can stay for the TTL"),
	inContainer("It can still start to deploy, and is killed with the container"),
}

// githubJob is the job of the manual's workflow.
type githubJob struct {
	Env   map[string]string
	Steps []struct{ Run string }
}

func readGitHubJob(s section) githubJob {
	var workflow struct{ Jobs map[string]githubJob }
	s.yaml("runs-on", &workflow)
	return workflow.Jobs["deploy"]
}

func githubRecipe(s section) job {
	steps := readGitHubJob(s).Steps
	return script(steps[len(steps)-1].Run)
}

func stepsRecipe(s section) job {
	work := withWork(s.command("# each later step"), "sleep 1", "dlm renew")
	return job{steps: []string{s.command("# the first step"), work}, always: s.command("# a last step")}
}

var curlKilled = whenKilled("killed with SIGKILL can keep its lock, or still be granted it")

func curlRecipe(s section) job {
	return script(withWork(s.block("sequence"), "echo working", "/acquire"))
}

// passRecipe makes each call in a process of its own, and sends them all to the first member.
func passRecipe(s section) job {
	call := strings.Replace(s.command("call()"), ":-127.0.0.1:50051", "%%,*", 1) + "\n"
	receiver := withWork(s.command("call renew"), "sleep 1", "call renew")
	return job{steps: []string{call + s.command("call acquire"), call + receiver}, always: call + s.command("call release")}
}

// load returns the recipe's job, and drops the caveats that the manual does not state.
func (r *recipe) load(t *testing.T) job {
	s := readSection(t, r.page, cmp.Or(r.caveatsIn, r.heading))
	if r.caveatsIn != "" && !s.says("also apply to the next two recipes") {
		t.Errorf("%s does not extend the caveats of %q to the recipe %s", r.page, r.caveatsIn, r.name)
	}
	r.caveats = slices.DeleteFunc(slices.Clone(r.caveats), func(c caveat) bool {
		if !s.says(c.says) {
			t.Errorf("%s, beside the recipe %s, does not say: %s", r.page, r.name, c.says)
		}
		return !s.says(c.says)
	})
	return r.read(readSection(t, r.page, r.heading))
}

func (r recipe) meets(f fault) bool {
	return slices.Contains(commonFaults, f) || slices.Contains(r.special, f)
}

func (r recipe) excuses(f flaw, cause fault, during phase) bool {
	return slices.ContainsFunc(r.caveats, func(c caveat) bool {
		coversFault := c.faults == nil || slices.Contains(c.faults, cause)
		coversPhase := c.phase == "" || c.phase == during
		return coversFault && coversPhase && slices.Contains(c.flaws, f)
	})
}

// edited returns the job with a function applied to each script.
func (j job) edited(edit func(string) string) job {
	edited := job{always: edit(j.always)}
	for _, step := range j.steps {
		edited.steps = append(edited.steps, edit(step))
	}
	return edited
}

// renamed replaces a lock's name, and that of a file which is named after it.
func (j job) renamed(old, name string) job {
	word := regexp.MustCompile(`\b` + regexp.QuoteMeta(old) + `\b`)
	return j.edited(func(script string) string {
		return strings.ReplaceAll(word.ReplaceAllString(script, name), "reports.log", name+".log")
	})
}

func (j job) shells() []string {
	if strings.HasPrefix(j.steps[0], "#!/usr/bin/env bash") {
		return []string{"bash"}
	}
	return []string{"bash", "dash"}
}
