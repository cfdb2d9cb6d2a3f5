package processtest

import (
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"dlm/grpcserver"
	"dlm/test/kit/ports"
	"dlm/test/kit/rig"
	"dlm/test/kit/testsize"
)

// startWithDefaultTimeout is start without an explicit --connect-timeout.
func startWithDefaultTimeout(t *testing.T, addr, args string) *process {
	t.Helper()
	return startWith(t, environment(addr, defaultTimeout+"=1"), strings.Fields(args)...)
}

// startWaitingJob returns a dlm that has said why it waits. On a starved machine no member may answer
// within the default timeout, or tell the reason in time, so it has several attempts.
func startWaitingJob(t *testing.T, addr, args, why string) (p *process) {
	t.Helper()
	for range 5 {
		p = startWithDefaultTimeout(t, addr, args)
		waitFor(t, "dlm to wait or exit", func() bool { return p.exited() || strings.HasSuffix(p.text(), "\n") })
		if text := p.text(); strings.HasPrefix(text, "dlm: waiting ") && strings.Contains(text, why) {
			return p
		}
		_ = p.Process.Kill()
		_ = p.Wait()
	}
	t.Fatalf("dlm %s does not say that it waits, and %q:\n%s", args, why, p.text())
	return nil
}

// A restored server grants nothing until its clock has passed the wait, and can be administered meanwhile.
func TestRestoreWaitsForOldLeases(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	addr, stop := startServer(t)
	must := func(script string, texts ...string) {
		t.Helper()
		wantOutput(t, addr, "set -e; cd "+dir+"; "+script, texts...)
	}
	must(`dlm append a file --data kept; dlm rights token ci --file ci.token; dlm backup b
		dlm restore b --data restored --wait 10h`, "10h00m after the start")
	stop()
	var ahead atomic.Int64
	began := time.Now()
	addr, _ = startServerOn(t, filepath.Join(dir, "restored"), func(o *grpcserver.Options) {
		o.Clock = func() time.Duration { return time.Since(began) + time.Duration(ahead.Load()) }
	})

	must("dlm status; dlm status -o json; dlm cat file", "when the old cluster's leases have expired", `"quiet_seconds": 3`, "kept")
	shellDiagnosed(t, addr, time.Second, "dlm lock a --try --connect-timeout $timeout -- true", "grants no locks for another")
	must(`dlm --token-file ci.token cat file
		dlm rights withdraw ci --why again
		exits 76 dlm --token-file ci.token cat file
		dlm pools set gpus --size 2; dlm limits set max-lock-delay 2h; dlm backup second`, "was withdrawn: again")

	job := startWaitingJob(t, addr, "lock a --wait 1h --ttl 5m -- echo it runs", "grants no locks for another")
	startWithDefaultTimeout(t, addr, "lock b -- true").end(exitUnreachable, "") // the job is older than this timeout
	if job.exited() {
		t.Fatalf("the job has ended during the wait:\n%s", job.text())
	}
	ahead.Store(int64(10 * time.Hour))
	job.end(0, "it runs")
	must("dlm status -o json >status; exits 1 grep quiet_seconds status")
}

// Jobs with --wait outlast a loss of quorum that is longer than the default timeout, and than their TTL.
func TestWaitCoversALossOfQuorum(t *testing.T) {
	testsize.Slow(t)
	t.Parallel()
	a, _ := startMember(t)
	_, stopC := startMember(t, a)
	ln, err := rig.Listen()
	if err != nil {
		t.Fatal(err)
	}
	b, dirB := ln.Addr().String(), t.TempDir()
	stopB := startMemberOn(t, ln, dirB, a)
	wantOutput(t, a, "dlm members --wait 2m --voters 3", b)
	stopB()
	stopC()

	const patient = " --wait 1h --ttl 15s"
	lock := startWaitingJob(t, a, "lock a"+patient+" -- echo it runs", "")
	acquire := startWaitingJob(t, a, "acquire b --export"+patient, "")
	write := startWaitingJob(t, a, "append c file --data kept"+patient, "")
	// This one starts last, and its timeout exceeds that TTL.
	start(t, a, "lock", "d", "--wait", "1h", "--connect-timeout", "16s", "--", "true").end(exitUnreachable, "")

	if ln, err = ports.ListenAgain(b); err != nil {
		t.Fatal(err)
	}
	startMemberOn(t, ln, dirB, a)
	lock.end(0, "it runs")
	acquire.end(0, "DLM_TOKEN=")
	write.end(0, "4 bytes")
	wantOutput(t, a, `test "$(dlm cat file)" = kept && echo once`, "once")
}

// An explicit --connect-timeout ends the wait for a session, although a member has answered.
func TestConnectTimeoutEndsTheWaitForASession(t *testing.T) {
	t.Parallel()
	addr, _ := startServer(t)
	dir := t.TempDir()
	wantOutput(t, addr, "set -e; dlm backup b; dlm restore b --wait 10h --data "+dir, "restored to")
	addr, _ = startServerOn(t, dir)
	shellDiagnosed(t, addr, 3*time.Second, "timeout 2m dlm lock a --wait 1h --connect-timeout $timeout -- true",
		"dlm: waiting ", "answers, and refuses for now")
}

// --wait does not cover an address at which no member has answered.
func TestWrongAddressFailsDespiteWait(t *testing.T) {
	t.Parallel()
	unused, err := ports.Reserve()
	if err != nil {
		t.Fatal(err)
	}
	job := startWithDefaultTimeout(t, unused.String(), "lock a --wait 1h -- true")
	waitFor(t, "dlm to give up", job.exited)
	job.end(exitUnreachable, "no answer from "+unused.String())
}
