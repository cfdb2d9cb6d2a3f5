package conformance

import (
	"fmt"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"dlm/test/conformance/protocol"
)

// process is one run's use of a driver.
type process struct {
	*driver
	run *run
	// stalled is set while the runner must not ask it anything in passing.
	stalled atomic.Bool
	// retryFor is when the calls of its clients time out, if it is not 0.
	retryFor time.Duration
}

// join uses the library's shared driver, because starting interpreters is most of the suite's cost.
func (r *run) join(l *library) *process {
	if l.shared == nil {
		return r.start(l)
	}
	d, err := l.shared()
	r.must(harness, err)
	return r.use(d)
}

// start starts a driver for this run alone, which may therefore stop, block or fork it.
func (r *run) start(l *library, env ...string) *process {
	d, err := startDriver(l, env...)
	r.must(harness, err)
	r.onExit(d.kill)
	return r.use(d)
}

func (r *run) use(d *driver) *process {
	p := &process{driver: d, run: r}
	r.onExit(func() {
		lines := d.warnings()
		for _, line := range lines[max(0, len(lines)-*traceLines/4):] {
			r.logf("%v had written: %s", d, line)
		}
	})
	p.send(protocol.Command{Op: "ping"}).ok()
	return p
}

func (p *process) send(command protocol.Command) *call {
	missing := featuresOf(command) &^ p.library.capability
	if missing != 0 {
		panic(failed(harness, "the scenario uses %s, which %v has not declared", missing.names(), p.driver))
	}
	return p.driver.send(p.run, command)
}

// pause stops the process, and returns when all of its threads stand still.
func (p *process) pause() {
	p.stalled.Store(true)
	p.run.must(harness, p.signal(syscall.SIGSTOP))
	var status syscall.WaitStatus
	_, err := syscall.Wait4(p.cmd.Process.Pid, &status, syscall.WUNTRACED, nil)
	p.run.must(harness, err)
}

func (p *process) resume() {
	p.run.must(harness, p.signal(syscall.SIGCONT))
	p.stalled.Store(false)
}

func (p *process) threads() int {
	tasks, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", p.cmd.Process.Pid))
	p.run.must(harness, err)
	return len(tasks)
}
