package acquiring

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/client"
	"dlm/cmd/dlm/internal/cli"
	"dlm/cmd/dlm/internal/cli/stdio"
	"dlm/cmd/dlm/internal/view/explain"
	"dlm/cmd/dlm/internal/view/memberview"
	"dlm/cmd/internal/human"
)

// A server whose disk is nearly full rejects requests that need more space. The client library retries
// them silently, which looks like a hang. This file finds the cause and reports it.

// These are the values of disk_level in dlm.proto from which a server rejects each kind of request.
const (
	DiskRejectsAppends  = 1
	DiskRejectsSessions = 2
	DiskRejectsAll      = 3
)

// DiskNeed describes the space that a request needs.
type DiskNeed struct {
	Level uint64 // the disk level from which servers reject the request
	File  string // the file of an append, which needs a free inode only if the file is new
}

// RunWatchingDisk runs a request that servers may reject for lack of disk space. After a second, it
// tells the user why the request is waiting.
//
// With --try, it cancels the request as soon as the disk is known to be full. When --wait expires, it
// cancels the request if the disk is full or no server answers.
func RunWatchingDisk(
	ctx context.Context, g *cli.Globals, f *Flags, need DiskNeed, run func(context.Context) error,
) error {
	return runWatchingDisk(ctx, g, nil, f, need, run)
}

// runWatchingDisk implements RunWatchingDisk. It reads the members' disk levels through c, or through a
// connection of its own if c is nil.
func runWatchingDisk(
	ctx context.Context, g *cli.Globals, c *client.Client, f *Flags, need DiskNeed, run func(context.Context) error,
) error {
	ctx, cancel := context.WithCancelCause(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		watchDisk(ctx, g, c, f, need, cancel)
	}()
	err := run(ctx)
	cancel(nil)
	<-done
	shortage := g.DiskShortage.Load()
	ended := errors.Is(context.Cause(ctx), explain.ErrDiskFull) || errors.Is(err, context.DeadlineExceeded)
	lacksCause := err != nil && !errors.Is(err, client.ErrDiskFull) // an enclosing dlm does not relay the cause
	if ended && lacksCause && shortage != nil {
		err = &client.Error{Reason: dlmv1.Reason_REASON_DISK_FULL, Detail: *shortage}
	}
	return err
}

// watchDisk polls the members' disk levels for RunWatchingDisk, and calls end to cancel the request.
func watchDisk(ctx context.Context, g *cli.Globals, c *client.Client, f *Flags, need DiskNeed, end context.CancelCauseFunc) {
	line := &stdio.StatusLine{}
	defer line.Clear()
	began, reported := time.Now(), false
	until := f.deadlineAt(began)
	next := 2 * stdio.ProgressDelay
	if f.Try {
		next = stdio.ProgressDelay / 5
	}
	for ; ; next = pollInterval(time.Since(began)) {
		if !until.IsZero() {
			next = min(next, max(time.Until(until), stdio.ProgressDelay/5))
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(next):
		}
		if c == nil {
			var err error
			if c, err = g.Dial(); err != nil {
				return
			}
			defer c.Leave()
		}
		why, err := findShortage(ctx, g, c, need)
		if ctx.Err() != nil {
			return
		}
		full, expired := why != "", !until.IsZero() && !time.Now().Before(until)
		if full {
			g.DiskShortage.Store(new(why))
		} else if err == nil || !expired { // a poll that the deadline has cut short says nothing
			g.DiskShortage.Store(nil)
		}
		switch {
		case full && (expired || f.Try):
			end(explain.ErrDiskFull)
			return
		case err != nil && expired:
			end(context.DeadlineExceeded)
			return
		case err != nil && need.Level != DiskRejectsSessions: // while a session opens, other code reports this
			why = "no server responds"
		}
		waited := time.Since(began)
		text := fmt.Sprintf("dlm: waiting %s: %s", human.Span(waited), why)
		switch {
		case why == "" || g.Quiet:
			line.Clear()
		case line.OnTerminal():
			line.Set(text)
		case !reported && waited >= 2*stdio.ProgressDelay:
			fmt.Fprintln(stdio.Stderr, text)
			reported = true
		}
	}
}

// findShortage names the disks that make the cluster reject a request. It returns "" if none do.
func findShortage(ctx context.Context, g *cli.Globals, c *client.Client, need DiskNeed) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	all, err := memberview.List(ctx, c)
	if errors.Is(err, client.ErrTokenExpired) { // an expired access token may still append
		err = nil
	}
	lacksInodes := func(v memberview.Member) bool { return v.DiskLacksInodes }
	spared := slices.ContainsFunc(all, lacksInodes) && fileExists(ctx, c, need.File)
	var names []string
	for _, v := range blockingMembers(all, need.Level, spared) {
		name := v.DisplayName()
		if len(all) == 1 {
			name = g.Server
		}
		if v.DiskLacksInodes {
			name += " (too few inodes)"
		}
		names = append(names, name)
	}
	if len(names) == 0 {
		return "", err
	}
	const format = "the disk of %s is nearly full; the request is rejected until space is freed"
	return fmt.Sprintf(format, strings.Join(names, " and ")), nil
}

// blockingMembers returns the members whose full disks make the cluster reject a request. level is the
// disk level from which the request is rejected. The result is the leader if its disk is that full.
// Otherwise, for an append, it is the voters with full disks, if the healthy remainder is no quorum.
func blockingMembers(all []memberview.Member, level uint64, needsNoInode bool) (blocking []memberview.Member) {
	voters, withRoom := 0, 0
	for _, v := range all {
		spared := needsNoInode && v.DiskLacksInodes && v.DiskLevel == DiskRejectsAppends
		short := v.DiskLevel >= level && !spared
		switch {
		case v.Role == "learner":
			continue
		case short && v.Role == "leader":
			return []memberview.Member{v}
		case short:
			blocking = append(blocking, v)
		case v.Works:
			withRoom++
		}
		voters++
	}
	if level != DiskRejectsAppends || withRoom > voters/2 {
		return nil
	}
	return blocking
}

func fileExists(ctx context.Context, c *client.Client, name string) bool {
	if name == "" {
		return false
	}
	for first, err := range c.Files(ctx, name) {
		return err == nil && first.GetFile() == name
	}
	return false
}
