package frameworks

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"dlm/test/kit/rig"
)

var enabled = flag.Bool("frameworks", false, "run the applications, which needs make build")

const (
	defaultTTL = 4 * time.Second // the cluster's
	waitLimit  = 4 * time.Minute // only ends a test that hangs
)

func skipUnlessEnabled(t *testing.T) {
	if !*enabled {
		t.Skip("run make test SUITE=framework")
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// application is what runs in three copies. See the package's comment.
type application struct {
	jobs    []string
	command func(number int) *exec.Cmd // the harness adds its variables to Env
}

// runUnderFaults applies each fault to each job, in the middle of a run.
func (d *deployment) runUnderFaults() {
	t, app := d.t, d.app
	for _, job := range app.jobs {
		d.awaitRun(job, "at the start", noCopy)
		d.cutOffHolder(job)
	}
	leader := d.leader()
	d.awaitHolder(app.jobs[0])
	check(t, d.cluster.Kill(leader))
	for _, job := range app.jobs {
		d.awaitRun(job, "after the leader's death", noCopy)
	}
	check(t, d.cluster.Start(leader))
	for _, job := range app.jobs {
		d.killHolder(job)
	}
}

const noCopy = -1

type deployment struct {
	t       *testing.T
	app     application
	dir     string
	cluster *rig.Cluster
	copies  [3]*exec.Cmd
	proxies [3][]*rig.Proxy // from each copy to each server
}

func deploy(t *testing.T, app application) *deployment {
	d := &deployment{t: t, app: app, dir: t.TempDir()}
	addresses, err := rig.FreeAddresses(3)
	check(t, err)
	d.cluster = &rig.Cluster{Addresses: addresses, Command: func(member int) *exec.Cmd {
		args := rig.MemberArgs(rig.MemberDir(d.dir, member), addresses, member)
		return exec.Command("../../bin/server", append(args, "--lock-timeout", defaultTTL.String())...)
	}}
	t.Cleanup(d.cluster.Close)
	check(t, d.cluster.StartAll())
	d.leader()
	check(t, os.WriteFile(d.recordFile(), nil, 0o644))
	for number := range d.copies {
		for _, address := range addresses {
			proxy, err := rig.NewProxy(address)
			check(t, err)
			t.Cleanup(proxy.Close)
			d.proxies[number] = append(d.proxies[number], proxy)
		}
		d.start(number)
		t.Cleanup(func() {
			d.kill(number)
			if t.Failed() {
				log, _ := os.ReadFile(d.logFile(number))
				t.Logf("the log of copy %d ends with:\n%s", number, log[max(0, len(log)-6000):])
			}
		})
	}
	return d
}

func (d *deployment) recordFile() string { return filepath.Join(d.dir, "records") }

func (d *deployment) logFile(number int) string {
	return filepath.Join(d.dir, fmt.Sprintf("copy-%d.log", number))
}

func (d *deployment) leader() int {
	ctx, cancel := context.WithTimeout(d.t.Context(), waitLimit)
	defer cancel()
	leader, err := d.cluster.WaitHealthy(ctx)
	check(d.t, err)
	return leader
}

func (d *deployment) start(number int) {
	var servers []string
	for _, proxy := range d.proxies[number] {
		servers = append(servers, proxy.Addr())
	}
	log, err := os.OpenFile(d.logFile(number), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	check(d.t, err)
	defer log.Close()
	cmd := d.app.command(number)
	cmd.Env = append(cmd.Environ(),
		"DLM_SERVER="+strings.Join(servers, ","), "RECORDS="+d.recordFile(), fmt.Sprint("COPY=", number))
	cmd.Stdout, cmd.Stderr = log, log
	if cmd.SysProcAttr = rig.DieWithParent(); cmd.SysProcAttr == nil {
		cmd.SysProcAttr = &syscall.SysProcAttr{}
	}
	cmd.SysProcAttr.Setpgid = true
	check(d.t, cmd.Start())
	d.copies[number] = cmd
}

// kill ends a copy with its child processes.
func (d *deployment) kill(number int) {
	cmd := d.copies[number]
	if cmd.ProcessState != nil {
		return
	}
	_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
	_ = cmd.Wait()
	if cmd.ProcessState.Exited() {
		d.t.Errorf("copy %d had ended by itself: %v", number, cmd.ProcessState)
	}
}

func (d *deployment) silence(number int, silent bool) {
	for _, proxy := range d.proxies[number] {
		proxy.Silence(silent, silent)
	}
}

// records judges all records so far, and returns those of a job.
func (d *deployment) records(job string) []record {
	text, err := os.ReadFile(d.recordFile())
	check(d.t, err)
	jobs, err := judgeRecords(string(text))
	check(d.t, err)
	return jobs[job]
}

// await returns a job's first record from now on that matches.
func (d *deployment) await(job, what string, matches func(record) bool) record {
	seen := len(d.records(job))
	for start := time.Now(); time.Since(start) < waitLimit; time.Sleep(50 * time.Millisecond) {
		check(d.t, d.cluster.Check())
		fresh := d.records(job)[seen:]
		if i := slices.IndexFunc(fresh, matches); i >= 0 {
			return fresh[i]
		}
		seen += len(fresh)
	}
	d.t.Fatalf("%s: no %s", job, what)
	return record{}
}

func (d *deployment) awaitHolder(job string) record {
	return d.await(job, "run begins", func(r record) bool { return r.event == "begin" })
}

// awaitRun waits for a whole new run, by any copy but the excluded one.
func (d *deployment) awaitRun(job, when string, excluded int) {
	start, begun := time.Now(), false
	end := d.await(job, "whole run "+when, func(r record) bool {
		if r.copy == excluded {
			if begun {
				d.t.Fatalf("%s: copy %d still gets the lock %s", job, excluded, when)
			}
			return false
		}
		begun = begun || r.event == "begin"
		return begun && r.event == "end"
	})
	d.t.Logf("%s: a whole run by copy %d %s, within %.1f s", job, end.copy, when, time.Since(start).Seconds())
}

// interruptRun applies a fault to the copy that runs a job, and undoes it once another copy has run
// the job. It tries again if the run had ended before the fault.
func (d *deployment) interruptRun(job, when string, apply, undo func(number int)) {
	for range 10 {
		holder := d.awaitHolder(job)
		apply(holder.copy)
		last := lastRecord(d.records(job))
		if last.sameHold(holder) && last.event != "end" {
			d.awaitRun(job, when, holder.copy)
			undo(holder.copy)
			return
		}
		undo(holder.copy)
	}
	d.t.Fatalf("%s: the runs are too short for a fault to hit one", job)
}

func (d *deployment) killHolder(job string) {
	d.interruptRun(job, "after the holder was killed", d.kill, d.start)
}

func (d *deployment) cutOffHolder(job string) {
	d.interruptRun(job, "after the holder was cut off",
		func(number int) { d.silence(number, true) },
		func(number int) { d.silence(number, false) })
}
