package compat

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"dlm/test/kit/gobuild"
	"dlm/test/kit/rig"
)

var libraries = flag.Bool("libraries", false, "build the last release's libraries, and run their jobs through an upgrade")

// A cluster of the last release with TLS, access tokens and a named pool is upgraded member by member,
// goes back, and is upgraded for good. Jobs of that release's dlm and libraries keep their holds, and
// a fleet of those libraries' workers keeps its partitions.
func TestSecuredUpgrade(t *testing.T) {
	if !*libraries {
		t.Skip("this builds the libraries of the last release: make test SUITE=install")
	}
	last, commit := lastRelease(t)
	tree := checkout(t, commit)
	old, today := build(t, tree), build(t, "../..")
	commands, workers := libraryPrograms(t, tree)
	commands["shell"] = shellJob(old)

	c := newLab(t, old)
	for _, name := range slices.Sorted(maps.Keys(commands)) {
		c.startJob(name, commands[name])
	}
	waiter := c.launch(filepath.Join(old, "dlm"), "lock", "phones", "--select", "name=broken", "--connect-timeout", "1m",
		"--", "printenv", "DLM_TOKEN")
	c.operate(old, awaitWaiter)
	c.fleet = c.startFleet(old, workers)

	c.moveTo(today, "--compatible-with", last)
	// What today's programs write now must be readable on the way back.
	c.startJob("newcomer", shellJob(today))
	c.operate(today, `dlm pools disable phones --select host=rack3 --why "new hub"`)
	c.operate(today, nextSnapshot)
	c.requireDisabled(today, "broken", "spare")

	c.moveTo(old)
	c.operate(old, `dlm pools enable phones --select host=rack3 --why "new hub"`)
	c.requireDisabled(old, "broken")

	c.moveTo(today)
	// The release's dlm knows one reason for a slot, and must not end a drain by removing both.
	c.operate(today, `dlm pools disable phones --select host=rack3 --why "new hub"
		dlm pools | grep -c "^phones *broken" | grep -x 2`)
	c.operate(old, `dlm pools enable phones --select host=rack3 --why "new hub"`)
	c.requireDisabled(old, "broken")

	c.fleet.dissolve(today)
	c.operate(today, "dlm pools enable phones broken --all")
	waiter.token(t)
	waiter.finish(t)
	for _, j := range c.jobs {
		j.finish(t)
		if got := c.operate(today, "dlm cat "+j.name+".log"); got != j.appended {
			t.Errorf("the file of the job %s is %q, want %q", j.name, got, j.appended)
		}
	}
}

// libraryPrograms returns the commands of libraries/job and libraries/worker, by language, with the
// libraries of a source tree.
func libraryPrograms(t *testing.T, tree string) (jobs, workers map[string][]string) {
	dir := filepath.Join(tree, "upgrade")
	for _, name := range []string{"job", "worker"} {
		source := filepath.Join(dir, name)
		if err := os.CopyFS(source, os.DirFS("libraries/"+name)); err != nil {
			t.Fatal(err)
		}
		gobuild.Command{Dir: source, Flags: []string{"-trimpath"}}.Build(t, filepath.Join(source, name), ".")
	}
	cmd := exec.CommandContext(t.Context(), "bash", "-ec", `
		(cd ../sdk/typescript; npm ci --no-audit --no-fund; npm run build)
		mkdir node_modules; ln -s ../../sdk/typescript node_modules/dlm-client
		mvn -f ../sdk/java --batch-mode --quiet --projects :dlm-client --also-make -Dmaven.test.skip package
		cp ../sdk/java/dlm-client/target/dlm-client-*[0-9].jar client.jar`)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("cannot build the libraries, which needs Node and Maven: %v\n%s", err, out)
	}
	commands := func(name, class string) map[string][]string {
		source := filepath.Join(dir, name)
		program := filepath.Join(source, name)
		return map[string][]string{
			"go":         {program},
			"python":     {"env", "PYTHONPATH=" + tree + "/sdk/python/src", "python3", "-S", program + ".py"},
			"typescript": {"node", program + ".mjs"},
			"java":       {"java", "-cp", dir + "/client.jar", filepath.Join(source, class+".java")},
		}
	}
	return commands("job", "Job"), commands("worker", "Worker")
}

// shellJob returns the command of the same job under a build's dlm.
func shellJob(programs string) []string {
	const loop = `while read -r line; do
		"$0" --connect-timeout 1m append "jobs/$1" "$1.log" --data "$line," >/dev/null || exit
		echo "$DLM_TOKEN"
	done`
	const nested = `exec "$1" --connect-timeout 1m lock "jobs/$2" -- \
		"$1" --connect-timeout 1m lock phones --select "name=$2" -- sh -c "$0" "$1" "$2"`
	return []string{"sh", "-c", nested, loop, filepath.Join(programs, "dlm")}
}

// lab is three members under TLS. Its operator has a certificate, and its jobs have an access token.
type lab struct {
	*changingCluster
	tls         *rig.MutualTLS
	permissions string // as the release has set them
	jobs        []*labJob
	fleet       *fleet
}

type labJob struct {
	*job
	name     string
	slot     uint64 // the token of its hold in the pool
	appended string
}

const setUpLab = `dlm rights token ci --file ci.token
	dlm rights token gone --file gone.token
	printf '%s\n' 'client operate' 'client acquire,append,pools *' 'ci acquire jobs/* orders/* phones' 'ci append *' >rules
	dlm rights set rules --keep-tokens --yes
	dlm rights withdraw gone
	{
		echo 'pool: phones'; echo 'slots:'
		for name in go python typescript java shell newcomer; do echo "  - {name: $name, host: rack1}"; done
		for name in broken spare; do echo "  - {name: $name, host: rack3}"; done
	} | dlm pools apply -
	dlm pools disable phones broken --why "swollen battery"`

// tokensAreLimited expects the exit codes of a missing permission and of a withdrawn token.
const tokensAreLimited = `unset DLM_CERT DLM_KEY
	exits() { local want=$1 code=0; shift; "$@" || code=$?; [ "$code" = "$want" ]; }
	exits 76 dlm --token-file ci.token lock other --try -- true
	exits 76 dlm --token-file ci.token backup "$SCRATCH/backup"
	exits 76 dlm --token-file gone.token locks`

func newLab(t *testing.T, programs string) *lab {
	c := &lab{changingCluster: prepareChangingCluster(t, 3, programs)}
	c.tls = rig.MutualTLSIn(c.dir)
	c.ok(c.tls.Issue())
	c.flags = c.tls.ServerArgs()
	c.ok(c.StartAll())
	c.ok(c.Bootstrap(t.Context(), c.tls.ClientOptions()...))
	c.operate(programs, "dlm members --wait 2m --voters 3; "+setUpLab)
	c.permissions = c.operate(programs, "dlm rights")
	return c
}

func (c *lab) operate(programs, text string) string {
	c.t.Helper()
	files := c.tls.Client
	const format = "cd %q; export DLM_CA=%q DLM_CERT=%q DLM_KEY=%q\n%s"
	return c.run(programs, fmt.Sprintf(format, c.dir, files.CA, files.Cert, files.Key, text))
}

// launch starts a program that authenticates with the access token.
func (c *lab) launch(command ...string) *job {
	cmd := exec.CommandContext(c.t.Context(), command[0], command[1:]...)
	cmd.Env = append(os.Environ(),
		"DLM_SERVER="+c.servers(), "DLM_CA="+c.tls.Client.CA, "DLM_TOKEN_FILE="+filepath.Join(c.dir, "ci.token"))
	return launch(c.t, cmd)
}

func (c *lab) startJob(name string, command []string) {
	j := &labJob{job: c.launch(append(command, name)...), name: name, appended: "start,"}
	j.slot = j.step(c.t, "start")
	c.jobs = append(c.jobs, j)
}

// moveTo restarts the members one by one. Each then leads, so that clients see its copy of the state.
func (c *lab) moveTo(programs string, flags ...string) {
	c.t.Helper()
	c.programs, c.flags = programs, append(c.tls.ServerArgs(), flags...)
	for member, address := range c.Addresses {
		c.ok(c.Stop(member))
		c.ok(c.Start(member))
		c.operate(programs, "dlm members --wait 2m --voters 3; dlm members transfer "+address)
		for _, j := range c.jobs {
			line := fmt.Sprint(len(j.appended))
			j.step(c.t, line)
			j.appended += line + ","
			c.operate(programs, fmt.Sprint("dlm check phones ", j.slot))
		}
		c.fleet.requireUnmoved(programs)
		if got := c.operate(programs, "dlm rights"); got != c.permissions {
			c.t.Fatalf("the permissions are\n%s\nwant\n%s", got, c.permissions)
		}
		c.operate(programs, tokensAreLimited)
		c.operate(programs, `dlm pools | grep "broken .*swollen battery"; dlm locks phones | grep waiting`)
	}
}

func (c *lab) requireDisabled(programs string, want ...string) {
	c.t.Helper()
	got := strings.Fields(c.operate(programs, `dlm pools phones -o json | jq -r '.[0].disabled[].name'`))
	if !slices.Equal(got, want) {
		c.t.Fatalf("the disabled slots are %v, want %v", got, want)
	}
}
