package docs

import (
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"dlm/test/kit/gobuild"
	"dlm/test/kit/testsize"
)

// guide is a page with console blocks, and a terminal with a server of its own.
type guide struct {
	*terminal
	page, dir   string
	transcripts []string
}

// guides has the pages that need more than their console blocks run.
var guides = map[string]func(guide){
	"docs/cli.md":        guide.cli,
	"docs/http.md":       guide.http,
	"docs/cron.md":       guide.cron,
	"docs/election.md":   guide.election,
	"docs/fencing.md":    guide.fencing,
	"docs/monitoring.md": guide.monitoring,
	"docs/operations.md": guide.operations,
	"docs/pipelines.md":  guide.pipelines,
	"docs/recovery.md":   guide.recovery,
	"docs/security.md":   guide.teams,
	"docs/stuck.md":      guide.stuck,
}

// Every console block of docs/ shows what the programs print.
func TestGuides(t *testing.T) {
	t.Parallel()
	pages, err := fs.Glob(os.DirFS(root), "docs/*.md")
	check(t, err)
	for _, page := range pages {
		transcripts, run := blocks(t, page, "console"), guides[page]
		if run == nil && len(transcripts) == 0 {
			continue
		}
		if page == "docs/tutorial.md" { // it continues the README, so TestReadme runs it
			continue
		}
		if run == nil {
			run = guide.all
		}
		t.Run(filepath.Base(page), func(t *testing.T) {
			if page == "docs/security.md" || page == "docs/operations.md" {
				testsize.Slow(t)
			}
			t.Parallel()
			dir := binaries(t)
			p := startProcess(t, filepath.Join(dir, "bin"), filepath.Join(t.TempDir(), "data"), freePort(t))
			run(guide{newTerminal(t, dir, p.addr), page, dir, transcripts})
		})
	}
}

func (g guide) all() { g.follow(g.page, g.transcripts) }

// allNeeding runs the blocks before the first use of a program even if that is not installed.
func (g guide) allNeeding(program string) {
	first := slices.IndexFunc(g.transcripts, func(s string) bool { return strings.Contains(s, "$ "+program) })
	g.follow(g.page, g.transcripts[:first])
	needsPrograms(g.t, program)
	g.follow(g.page, g.transcripts[first:])
}

func (g guide) write(name, text string) {
	check(g.t, os.WriteFile(filepath.Join(g.dir, name), []byte(text), 0o644))
}

// cronCommand is what cron would pass to the shell for the last line of one of the page's crontabs.
func (g guide) cronCommand(crontab int) string {
	lines := strings.Split(strings.TrimSpace(blocks(g.t, g.page, "crontab")[crontab]), "\n")
	command := strings.SplitN(lines[len(lines)-1], " ", 6)[5]
	if strings.Count(command, "%") != strings.Count(command, `\%`) {
		g.t.Errorf("cron ends the command at a bare %%: %s", command)
	}
	return strings.ReplaceAll(command, `\%`, "%")
}

func (g guide) stuck() {
	needsPrograms(g.t, "jq")
	g.all()
}

func (g guide) cron() {
	needsPrograms(g.t, "jq")
	g.all()
	command := strings.NewReplacer("/opt/report.sh", "echo ran", "1m", "1h").Replace(g.cronCommand(0))
	if got := g.run(command) + g.run(command); got != "ran\n" {
		g.t.Errorf("two runs of the crontab print %q", got)
	}
	g.cronPings()
}

// Only a run that has succeeded pings the monitor.
func (g guide) cronPings() {
	needsPrograms(g.t, "curl")
	var pings atomic.Int32
	monitor := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { pings.Add(1) }))
	defer monitor.Close()
	run := func(lock, job string) string {
		return strings.NewReplacer(
			"https://monitor.example", monitor.URL, "nightly", lock, "/opt/report.sh", job, "1m", "1h",
		).Replace(g.cronCommand(1))
	}
	g.run(run("fails", "false") + " # exit code 1")
	g.run(run("succeeds", "true"))
	g.run(run("succeeds", "true"))
	if got := pings.Load(); got != 1 {
		g.t.Errorf("a failed, a successful and a skipped run send %d pings, want 1", got)
	}
}

func (g guide) cli() {
	needsPrograms(g.t, "jq")
	g.all()
	if got := g.run("DLM_SERVER= holders backup 2>/dev/null # exit code 2"); got != "" {
		g.t.Errorf("after dlm has failed, holders prints %q", got)
	}
}

// A receiver that comes a second time neither works nor frees the next holder's lock.
func (g guide) http() {
	needsPrograms(g.t, "curl", "jq")
	g.all()
	g.run("dlm acquire export --try --ttl 1h")
	commands := steps(g.transcripts[0])
	renew, release := commands[2].command, commands[3].command
	if got := g.run(renew + ", exit code 22"); !strings.Contains(got, "410") {
		g.t.Errorf("a second renewal prints %q, want status 410", got)
	}
	g.run(release)
	g.run("dlm lock export --try -- true # exit code 71")
}

func (g guide) election() {
	needsPrograms(g.t, "jq")
	gobuild.Command{Dir: filepath.Join(root, "examples")}.Build(g.t, g.dir+"/bin/", "./election")
	g.all()
}

func (g guide) fencing() {
	needsPrograms(g.t, "sqlite3", "jq")
	g.all()
}

func (g guide) pipelines() {
	check(g.t, os.CopyFS(g.dir, os.DirFS(filepath.Join(root, "examples/terraform"))))

	// Behind own-group, a cancelled command can still stop its child in order.
	g.write("parent", `sh -c 'until [ -e stop ]; do sleep 0.05; done' &
		trap 'touch stop; wait $!; echo "child: $?"; exit 3' TERM
		touch ready; wait`)
	got := g.run(`dlm lock tf --kill-after 4m -- bash own-group bash parent &
		until [ -e ready ]; do sleep 0.05; done; kill $!; wait $! # exit code 3`)
	if got != "child: 0\n" {
		g.t.Errorf("the cancelled command prints %q", got)
	}

	g.run("export TF_CLI_CONFIG_FILE=/dev/null")
	g.allNeeding("tofu")
}

func (g guide) operations() {
	s := newSite(g.t, false)
	g.run("DLM_SERVER=" + strings.Join(s.Addresses, ","))
	g.all()
}

func (g guide) recovery() {
	backup := strings.ReplaceAll(g.cronCommand(0), "/var/backups/dlm", ".")
	if got := g.run(backup) + g.run(backup); got != "" {
		g.t.Errorf("cron would mail %q", got)
	}
	g.run(`set -- *.backup; dlm restore "$1" --check`)
}

func (g guide) monitoring() {
	g.write("prometheus.yml", blocks(g.t, g.page, "yaml")[0])
	g.write("alerts.yml", read(g.t, "deploy/alerts.yml"))
	needsPrograms(g.t, "promtool")
	g.all()
}
