package side

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"

	"dlm/loadgen"
	"dlm/test/kit/fleet"
)

// jvm is the load generator of sdk/bench/java, with one library. Main.java lists its commands.
type jvm struct {
	library  string
	server   *Running
	cmd      *exec.Cmd
	commands io.Writer
	replies  *bufio.Reader
}

func startJVM(ctx context.Context, classpath, library string, server *Running) (*jvm, error) {
	cmd := exec.CommandContext(ctx, "java", "-Xms512m", "-Xmx512m", "-cp", classpath, "dlm.bench.Main", library, server.Addr)
	cmd.Stderr = os.Stderr
	commands, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	replies, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	return &jvm{library, server, cmd, commands, bufio.NewReader(replies)}, cmd.Start()
}

func (j *jvm) kill() { _ = j.cmd.Process.Kill() } // it may have ended already

func (j *jvm) stop() {
	j.kill()
	_ = j.cmd.Wait() // it reports the kill
}

// totals are what a JVM and its server have done since they started.
type totals struct {
	at                   time.Time
	pairs, ownerChanges  uint64
	compileMillis        uint64
	clientCPU, serverCPU time.Duration
}

// send runs a command after a delay.
func (j *jvm) send(delay time.Duration, command string) (t totals, err error) {
	time.Sleep(delay)
	hung := time.AfterFunc(patience, j.kill)
	defer hung.Stop()
	_, err = fmt.Fprintln(j.commands, command)
	if err == nil {
		_, err = fmt.Fscanln(j.replies, &t.pairs, &t.ownerChanges, &t.compileMillis)
	}
	if err != nil {
		return t, fmt.Errorf("the JVM of %s did not answer %q: %w", j.library, command, err)
	}
	t.at = time.Now()
	var serverErr error
	t.clientCPU, err = fleet.CPUTime(j.cmd.Process.Pid)
	t.serverCPU, serverErr = j.server.CPU()
	return t, errors.Join(err, serverErr)
}

// measure counts in a window during which all threads run.
func (j *jvm) measure(w javaWorkload, warmup, window time.Duration) (Cell, error) {
	c := Cell{Workload: w.Name, Peer: j.library}
	if _, err := j.send(0, w.command); err != nil {
		return c, err
	}
	before, err := j.send(warmup, "count")
	if err != nil {
		return c, err
	}
	after, err := j.send(window, "count")
	if err != nil {
		return c, err
	}
	if after.pairs == before.pairs {
		c.Failed = "no pair was completed"
	} else {
		c.Run = after.since(before)
		c.Compiling = float64(after.compileMillis-before.compileMillis) / 1000 / c.Run.Seconds
	}
	_, err = j.send(0, "stop")
	return c, err
}

func (t totals) since(before totals) loadgen.Run {
	seconds := t.at.Sub(before.at).Seconds()
	pairs := t.pairs - before.pairs
	return loadgen.Run{
		Seconds:      seconds,
		Operations:   pairs,
		Rate:         float64(pairs) / seconds,
		OwnerChanges: float64(t.ownerChanges-before.ownerChanges) / seconds,
		ClientCPU:    float64((t.clientCPU - before.clientCPU).Microseconds()) / float64(pairs),
		ServerCPU:    float64((t.serverCPU - before.serverCPU).Microseconds()) / float64(pairs),
	}
}
