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

// A server whose disk is nearly full refuses what would take more of it. The library asks again until there is room, so the caller hears
// nothing meanwhile. heed looks what the matter is.

// What a disk still has room for, as disk_level of dlm.proto counts: a need is refused from its level on.
const (
	needAppend  = 1
	needSession = 2
	needAny     = 3
)

// errNoRoom ends a request that is refused for want of room.
var errNoRoom = errors.New("the disk is full")

// heed runs a request. If it takes longer than a second it says what it waits for. The bounds of f hold: with --try it ends when the server is
// known to refuse, with --wait also when nobody answers.
func (g *globals) heed(ctx context.Context, f *lockFlags, need uint64, run func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		g.watchRoom(ctx, f, need, cancel)
	}()
	err := run(ctx)
	cancel(nil)
	<-done
	ended := errors.Is(context.Cause(ctx), errNoRoom) || errors.Is(err, context.DeadlineExceeded) && g.refusing.Load()
	if err != nil && ended && !errors.Is(err, client.ErrDiskFull) { // a control socket does not say why it took so long
		err = &client.Error{Reason: dlmv1.Reason_REASON_DISK_FULL, Detail: g.full()}
	}
	return err
}

func (g *globals) watchRoom(ctx context.Context, f *lockFlags, need uint64, end context.CancelCauseFunc) {
	line := &statusLine{}
	defer line.clear()
	var c *client.Client
	began, told := time.Now(), false
	until := f.until(began)
	next := 2 * patience
	if f.try {
		next = patience / 5
	}
	for ; ; next = 2 * patience {
		if !until.IsZero() {
			next = min(next, max(time.Until(until), patience/5))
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
		refuses, err := lacksRoom(ctx, c, need)
		if ctx.Err() != nil {
			return
		}
		over := !until.IsZero() && !time.Now().Before(until)
		why := ""
		switch {
		case refuses && (over || f.try):
			end(errNoRoom)
			return
		case err != nil && over:
			end(context.DeadlineExceeded)
			return
		case refuses:
			why = g.full()
		case err != nil && need != needSession: // showSilence tells of that
			why = "no server responds"
		}
		g.refusing.Store(refuses)
		waited := time.Since(began)
		text := fmt.Sprintf("dlm: waiting %s: %s", human.Span(waited), why)
		switch {
		case why == "" || g.quiet:
			line.clear()
		case line.shown():
			line.set(text)
		case !told && waited >= 2*patience:
			fmt.Fprintln(stderr, text)
			told = true
		}
	}
}

// lacksRoom says whether the server that leads refuses what has this need.
func lacksRoom(ctx context.Context, c *client.Client, need uint64) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	all, err := listMembers(ctx, c)
	if errors.Is(err, client.ErrUnsupported) { // an old server does not tell
		err = nil
	}
	return leaderOf(all).DiskLevel >= need, err
}

func (g *globals) full() string {
	return fmt.Sprintf("the disk of %s is nearly full; the request is rejected until space is freed", g.server)
}
