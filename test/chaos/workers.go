//go:build linux

package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"dlm/test/chaos/seen"
	"dlm/test/kit/rig"
)

// workers are the client processes, and what they have seen.
type workers struct {
	mu     sync.Mutex
	events []seen.Event
	// programs has the program of each worker, by its number less one, and lost counts the sessions that each program lost.
	programs []string
	lost     map[string]int
	grants   atomic.Int64
	granted  int64         // the latest, by the clients' clock
	gap      time.Duration // the longest time without a grant since watch
}

// worker is one of them.
type worker struct {
	cmd   *exec.Cmd
	stdin io.Closer
	ended chan error
}

func (w *workers) start(program, servers string) (*worker, error) {
	w.mu.Lock()
	w.programs = append(w.programs, filepath.Base(program))
	cmd := exec.Command(program, "-servers", servers, "-number", fmt.Sprint(len(w.programs)))
	w.mu.Unlock()
	cmd.SysProcAttr = rig.DieWithParent()
	cmd.Stderr = os.Stderr
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	one := &worker{cmd: cmd, stdin: stdin, ended: make(chan error, 1)}
	go func() {
		w.follow(stdout)
		one.ended <- cmd.Wait()
	}()
	return one, nil
}

// follow takes what a worker prints. The last line of a killed one may be half there.
func (w *workers) follow(r io.Reader) {
	lines := bufio.NewReaderSize(r, 1<<20)
	for {
		line, err := lines.ReadBytes('\n')
		if err != nil {
			return
		}
		var e seen.Event
		if err := json.Unmarshal(line, &e); err != nil {
			panic(fmt.Errorf("a worker says %q: %w", line, err))
		}
		w.take(e)
	}
}

func (w *workers) take(e seen.Event) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.events = append(w.events, e)
	switch e.Kind {
	case seen.Granted:
		w.grants.Add(1)
		if w.granted > 0 {
			w.gap = max(w.gap, time.Duration(e.Return-w.granted))
		}
		w.granted = max(w.granted, e.Return)
	case seen.Ended:
		w.lost[w.programs[e.Thread/1000-1]]++
	}
}

// watch begins to look for the longest time without a grant.
func (w *workers) watch() (gap func() time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.gap = 0
	return func() time.Duration {
		w.mu.Lock()
		defer w.mu.Unlock()
		return w.gap
	}
}

// kill ends a client as a crash does.
func (o *worker) kill() {
	_ = o.cmd.Process.Kill()
	<-o.ended
}

// finish lets it end what it has begun.
func (o *worker) finish() error {
	_ = o.stdin.Close()
	select {
	case err := <-o.ended:
		return err
	case <-time.After(serveWithin):
		o.kill()
		return fmt.Errorf("a client does not end: its calls are not answered")
	}
}
