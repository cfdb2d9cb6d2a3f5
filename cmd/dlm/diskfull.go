package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/internal/human"
)

// A server whose disk is nearly full rejects requests that need more space. The client library retries
// them silently, which looks like a hang. This file finds the cause and reports it.

// These are the values of disk_level in dlm.proto from which a server rejects each kind of request.
const (
	diskRejectsAppends  = 1
	diskRejectsSessions = 2
	diskRejectsAll      = 3
)

// errDiskFull cancels a request that the server rejects for lack of disk space.
var errDiskFull = errors.New("the disk is full")

// runWatchingDisk runs a request that servers reject from the given disk level on. After a second, it
// tells the user why the request is waiting.
//
// With --try, it cancels the request as soon as the disk is known to be full. When --wait expires, it
// cancels the request if the disk is full or no server answers.
func (g *globals) runWatchingDisk(
	ctx context.Context, f *lockFlags, level uint64, run func(context.Context) error,
) error {
	ctx, cancel := context.WithCancelCause(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		g.watchDisk(ctx, f, level, cancel)
	}()
	err := run(ctx)
	cancel(nil)
	<-done
	ended := errors.Is(context.Cause(ctx), errDiskFull) || errors.Is(err, context.DeadlineExceeded) && g.diskFull.Load()
	if err != nil && ended && !errors.Is(err, client.ErrDiskFull) { // a control socket does not report the cause
		err = &client.Error{Reason: dlmv1.Reason_REASON_DISK_FULL, Detail: g.diskFullText()}
	}
	return err
}

// watchDisk polls the leader's disk level for runWatchingDisk, and calls end to cancel the request.
func (g *globals) watchDisk(ctx context.Context, f *lockFlags, level uint64, end context.CancelCauseFunc) {
	line := &statusLine{}
	defer line.clear()
	var c *client.Client
	began, reported := time.Now(), false
	until := f.deadlineAt(began)
	next := 2 * progressDelay
	if f.try {
		next = progressDelay / 5
	}
	for ; ; next = 2 * progressDelay {
		if !until.IsZero() {
			next = min(next, max(time.Until(until), progressDelay/5))
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(next):
		}
		if c == nil {
			var err error
			if c, err = g.dial(); err != nil {
				return
			}
			defer c.Leave()
		}
		full, err := leaderDiskFull(ctx, c, level)
		if ctx.Err() != nil {
			return
		}
		expired := !until.IsZero() && !time.Now().Before(until)
		why := ""
		switch {
		case full && (expired || f.try):
			end(errDiskFull)
			return
		case err != nil && expired:
			end(context.DeadlineExceeded)
			return
		case full:
			why = g.diskFullText()
		case err != nil && level != diskRejectsSessions: // while a session opens, showNoResponse reports this
			why = "no server responds"
		}
		g.diskFull.Store(full)
		waited := time.Since(began)
		text := fmt.Sprintf("dlm: waiting %s: %s", human.Span(waited), why)
		switch {
		case why == "" || g.quiet:
			line.clear()
		case line.onTerminal():
			line.set(text)
		case !reported && waited >= 2*progressDelay:
			fmt.Fprintln(stderr, text)
			reported = true
		}
	}
}

// leaderDiskFull reports whether the leader's disk has reached the given level.
func leaderDiskFull(ctx context.Context, c *client.Client, level uint64) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	all, err := listMembers(ctx, c)
	if errors.Is(err, client.ErrUnsupported) { // an old server does not report its disk
		err = nil
	}
	return leaderOf(all).DiskLevel >= level, err
}

func (g *globals) diskFullText() string {
	return fmt.Sprintf("the disk of %s is nearly full; the request is rejected until space is freed", g.server)
}
