package frameworks

import (
	"os/exec"
	"syscall"
	"time"
)

// rollOut replaces each copy after a graceful shutdown, beginning with one that runs the job.
// Every run must reach its end.
func (d *deployment) rollOut(job string, command func(number int) *exec.Cmd) {
	d.app.command = command
	first := d.awaitHolder(job)
	for i := range d.copies {
		number := (first.copy + i) % len(d.copies)
		d.terminate(number)
		d.start(number)
		d.awaitRun(job, "during a rolling deploy", noCopy)
	}
	d.checkRunsEnded(job, first)
}

// terminate asks a copy to shut down, and waits until it has.
func (d *deployment) terminate(number int) {
	cmd := d.copies[number]
	check(d.t, cmd.Process.Signal(syscall.SIGTERM))
	hung := time.AfterFunc(waitLimit, func() { _ = cmd.Process.Kill() })
	_ = cmd.Wait() // the exit status reports the signal
	if !hung.Stop() {
		d.t.Fatalf("copy %d does not shut down", number)
	}
}

// outlastOutage stops all servers during a run, for three times the default TTL. The run must
// reach its end, and the next one must follow.
func (d *deployment) outlastOutage(job string) {
	holder := d.awaitHolder(job)
	for member := range d.cluster.Addresses {
		check(d.t, d.cluster.Kill(member))
	}
	time.Sleep(3 * defaultTTL)
	check(d.t, d.cluster.StartAll())
	d.awaitRun(job, "after an outage", noCopy)
	d.checkRunsEnded(job, holder)
}

// checkRunsEnded fails if the given run, or a later one, was abandoned.
func (d *deployment) checkRunsEnded(job string, first record) {
	var previous record
	for _, r := range d.records(job) {
		abandoned := r.event == "begin" && previous.event != "end"
		if abandoned && previous.token >= first.token {
			d.t.Fatalf("%s: a run has no end: %v follows %v", job, r, previous)
		}
		previous = r
	}
}
