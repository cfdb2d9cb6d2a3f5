package compat

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"dlm/test/kit/rig"
)

// program is a build, and the --compatible-with of its servers, which may be empty.
type program struct{ dir, compatibleWith string }

// rollingUpgrade follows the manual's procedure on three members of a release, while that release's
// dlm holds a lock and another waits for it. The holder appends under its token after each step.
// The first member is the leader at the start, so both versions lead and follow each other.
func rollingUpgrade(t *testing.T, from, to program) {
	old, today := from.dir, to.dir
	free, err := rig.FreeAddresses(6)
	if err != nil {
		t.Fatal(err)
	}
	dir, addresses, admins := t.TempDir(), free[:3], free[3:]
	secret := filepath.Join(dir, "secret")
	if err := os.WriteFile(secret, []byte("the-first-line-of-the-secret\r\nthe-second-line-of-the-secret\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	version := from // of the next member to start
	cluster := &rig.Cluster{Addresses: addresses, Command: func(member int) *exec.Cmd {
		args := rig.MemberArgs(rig.MemberDir(dir, member), addresses, member)
		args = append(args, "--admin", admins[member], "--peer-secret", secret)
		if version.compatibleWith != "" {
			args = append(args, "--compatible-with", version.compatibleWith)
		}
		return exec.Command(filepath.Join(version.dir, "server"), args...)
	}}
	defer func() {
		for i, address := range addresses {
			if s := cluster.Server(i); s != nil && t.Failed() {
				t.Logf("the log of %s:\n%s", address, s.Log())
			}
		}
		cluster.Close()
	}()
	if err := cluster.StartAll(); err != nil {
		t.Fatal(err)
	}
	all := strings.Join(addresses, ",")
	must := func(programs, text string) string {
		t.Helper()
		out := script(t, all, programs, `set -eu; dlm() { "$DLM" --connect-timeout 1m "$@"; }; `+text)
		if t.Failed() {
			t.FailNow()
		}
		return out
	}
	const healthy = "dlm members --wait 2m --voters 3"
	if err := cluster.Bootstrap(t.Context()); err != nil {
		t.Fatal(err)
	}
	must(old, healthy)
	if from.compatibleWith != "" {
		must(old, "dlm members | grep -e '--compatible-with is set'")
	}
	oldMetrics := metrics(t, admins...)

	holder := startJob(t, old, all, appendEachLine)
	token, want := holder.step(t, "start"), "start,"
	waiter := startJob(t, old, all, `echo "$DLM_TOKEN"`)
	must(old, awaitWaiter)

	version = to
	for _, i := range []int{1, 0, 2} {
		if err := cluster.Stop(i); err != nil {
			t.Fatal(err)
		}
		if err := cluster.Start(i); err != nil {
			t.Fatal(err)
		}
		must(old, healthy)
		if i == 0 { // an upgraded member leads one that is not
			must(today, "dlm members transfer "+addresses[1])
		}
		step := fmt.Sprint("member ", i)
		if got := holder.step(t, step); got != token {
			t.Fatalf("after upgrading %s the holder has token %d, want %d", step, got, token)
		}
		want += step + ","
	}
	must(today, healthy)
	noneMissing(t, "a metric of a cluster", oldMetrics, metrics(t, admins...))

	holder.finish(t)
	// The counter jumps if a member that has just restarted helps to elect a leader (G3).
	if got := waiter.token(t); got <= token {
		t.Errorf("the waiter got token %d, want one above %d", got, token)
	}
	waiter.finish(t)
	if got := must(today, "dlm cat journal.log"); got != want {
		t.Errorf("the file is %q, want %q", got, want)
	}
}

const (
	appendEachLine = `while read -r line; do
		"$DLM" --connect-timeout 1m append journal journal.log --data "$line," >/dev/null || exit
		echo "$DLM_TOKEN"
	done`
	awaitWaiter = `for i in $(seq 6000); do dlm locks | grep -q waiting && exit; sleep 0.01; done; exit 1`
)

// job is a program that holds or awaits a lock, such as a shell script under `dlm lock`.
type job struct {
	cmd    *exec.Cmd
	in     io.WriteCloser
	out    *bufio.Reader
	stderr bytes.Buffer
}

func startJob(t *testing.T, programs, servers, text string) *job {
	t.Helper()
	return startJobOn(t, "journal", programs, servers, text)
}

func startJobOn(t *testing.T, lock, programs, servers, text string, flags ...string) *job {
	t.Helper()
	dlm := filepath.Join(programs, "dlm")
	args := append([]string{"lock", lock, "--ttl", "1m", "--connect-timeout", "1m"}, flags...)
	cmd := exec.CommandContext(t.Context(), dlm, append(args, "--", "sh", "-c", text)...)
	cmd.Env = append(os.Environ(), "DLM="+dlm, "DLM_SERVER="+servers)
	return launch(t, cmd)
}

func launch(t *testing.T, cmd *exec.Cmd) *job {
	t.Helper()
	j := &job{cmd: cmd}
	j.cmd.Stderr = &j.stderr
	in, err := j.cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := j.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	j.in, j.out = in, bufio.NewReader(out)
	if err := j.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	return j
}

// step sends the job a line and returns the token with which it replies.
func (j *job) step(t *testing.T, line string) uint64 {
	t.Helper()
	_, _ = fmt.Fprintln(j.in, line) // a job that has ended fails the read
	return j.token(t)
}

func (j *job) token(t *testing.T) (token uint64) {
	t.Helper()
	if _, err := fmt.Fscanln(j.out, &token); err != nil {
		j.finish(t)
		t.Fatal("the job printed no token:", err)
	}
	return token
}

func (j *job) finish(t *testing.T) {
	t.Helper()
	_ = j.in.Close()
	if err := j.cmd.Wait(); err != nil {
		t.Fatalf("%v: %v\n%s", j.cmd, err, &j.stderr)
	}
}
